package shard

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/tier"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replication"
	"github.com/highwater-log/highwater/core/store"
)

// fetchMaxWait is the longest pause between the requests of a follower.
const fetchMaxWait = 500 * event.Millisecond

// fataler is the subset of testing.TB and rapid.T that the harness needs.
type fataler interface {
	Fatal(args ...any)
	Fatalf(format string, args ...any)
}

// harness runs a shard with a real store on an in-memory disk. Disk completions are queued until the test delivers
// them.
type harness struct {
	replication      replication.Config
	principal        string // of the next produce requests
	t                fataler
	node             event.NodeID
	cfg              store.Config
	producers        ProducerConfig
	cleaner          CleanerConfig
	tier             tier.Config
	s                *Shard
	disk             *fakeDisk
	out              event.Buf
	now              event.Time
	done             []event.Event
	sent             []event.Effect // messages and halts that the test has not taken yet
	broker           int64          // broker epoch
	epoch            int32          // leader epoch of every partition
	partitionEpoch   int32          // partition epoch
	more             bool           // more events follow in this turn
	near             []event.NodeID // brokers in the client's rack, if it has one
	lastFetchedEpoch int32          // the client's last fetched epoch, or -1
	stalled          bool           // cluster tests only: the disk is stalled
	segmentsHang     bool           // operations on segments never complete, while the journal still works
	hungOperations   []event.Effect // those operations
	rebuildable      bool           // Config.Rebuildable
	probes           map[string]bool
	requestIDs       []event.RequestID            // all requests so far
	limits           event.TopicLimits            // applies to every topic
	longest          map[event.Kind]time.Duration // longest step by event kind; nil disables measurement
	maxCost          map[event.Kind]int           // likewise, by event.Buf.Cost
}

func newHarness(t fataler) *harness {
	r := &harness{
		t: t, node: 1, disk: newFakeDisk(), now: event.Second, epoch: -1, partitionEpoch: -1, lastFetchedEpoch: -1,
		probes: map[string]bool{}, replication: replication.Config{Lag: 2 * event.Second},
	}
	r.out.Probing = true
	r.limits = event.TopicLimits{
		MaxMessageBytes: 32 << 10, SegmentBytes: 1 << 20, MinInsyncReplicas: 1,
		TimestampBefore: math.MaxInt64, TimestampAfter: math.MaxInt64, Deleted: true, RetentionBytes: -1,
		RetentionMs: -1,
	}
	r.cfg = store.Config{
		Machine: event.Shard0, Directory: event.UUID{1}, Secret: [16]byte{2},
		ChunkSize: 256 << 10, MaxChunks: 4, MaxFrame: 64 << 10, InFlight: 1, Writing: 1, Reserve: 32 << 10,
		SealAfter: event.Millisecond, WriteBehind: 16 << 10, CheckpointAge: event.Second, CheckpointAt: 50,
		TailBytes: 64 << 10, SegmentBytes: 1 << 20, IndexInterval: 4096, MaxReadBytes: 64 << 10,
		Alloc: func(n int) *event.Buffer { return event.NewBuffer(make([]byte, n), event.Machine{}) },
	}
	return r
}

// boot starts a new incarnation on the existing disk contents.
func (r *harness) boot() {
	r.start()
	r.drainIO()
}

// start is boot without the disk completions, so the store is still opening.
func (r *harness) start() {
	r.done, r.sent = nil, nil
	r.broker++
	r.epoch++
	r.s = New(Config{
		Node: r.node, Store: r.cfg, RetentionCheck: event.Second, Producers: r.producers,
		Cleaner: r.cleaner, Rebuildable: r.rebuildable, Tier: r.tier, Replication: r.replication,
	})
	r.step(event.Event{Kind: event.KindStart})
}

// step delivers one event to the shard and collects its effects.
func (r *harness) step(ev event.Event) {
	ev.Now, ev.Wall, ev.More = r.now, 1_000_000+int64(r.now/event.Millisecond), r.more
	r.out.Reset()
	begun := time.Now()
	r.s.Step(&ev, &r.out)
	if r.longest != nil {
		r.longest[ev.Kind] = max(r.longest[ev.Kind], time.Since(begun))
	}
	if r.maxCost != nil {
		r.maxCost[ev.Kind] = max(r.maxCost[ev.Kind], r.out.Cost())
	}
	for _, p := range r.out.Probes() {
		r.probes[p] = true
	}
	for i := range r.out.Effects() {
		e := &r.out.Effects()[i]
		if e.Op == event.OpRelease {
			poison(e.Memory)
			continue
		}
		if r.segmentsHang && e.File.Kind == event.FileSegment {
			r.hungOperations = append(r.hungOperations, *e)
			continue
		}
		if done, ok := r.disk.apply(e); ok {
			r.done = append(r.done, done)
		} else {
			r.sent = append(r.sent, *e)
		}
	}
}

// drainIO delivers disk completions until none remain.
func (r *harness) drainIO() {
	for n := 0; len(r.done) > 0; n++ {
		if n > 100_000 {
			r.t.Fatal("disk did not become idle")
		}
		ev := r.done[0]
		r.done = r.done[1:]
		r.step(ev)
	}
}

// drainAndSeal also waits for the last journal frame to be sealed. A new log start offset takes effect only then.
func (r *harness) drainAndSeal() {
	r.drainIO()
	r.wait(2 * r.cfg.SealAfter)
	r.drainIO()
}

// wait advances the clock by d, with a tick at every deadline and one at the end.
func (r *harness) wait(d event.Time) {
	end := r.now + d
	for at := r.s.NextDeadline(); at <= end; at = r.s.NextDeadline() {
		r.now = max(r.now, at)
		r.step(event.Event{Kind: event.KindTick})
		if r.s.NextDeadline() <= at {
			break
		}
	}
	r.now = end
	r.step(event.Event{Kind: event.KindTick})
}

// message delivers a router message for request seq of connection conn.
func (r *harness) message(conn event.ConnID, seq uint64, body event.Body) {
	t := event.RequestID{Conn: conn, Seq: seq}
	if !slices.Contains(r.requestIDs, t) {
		r.requestIDs = append(r.requestIDs, t)
	}
	r.step(event.Event{Kind: event.KindMessage, From: event.Router0, RequestID: t, Body: body})
}

// close sends the messages that the router sends when a connection closes.
func (r *harness) close(conn event.ConnID) {
	for _, t := range slices.Clone(r.requestIDs) {
		if t.Conn == conn {
			r.message(conn, t.Seq, &event.ShardUnwatch{})
			r.message(conn, t.Seq, &event.CancelRequest{})
		}
	}
}

// take returns the effects sent since the last call.
func (r *harness) take() []event.Effect {
	sent := r.sent
	r.sent = nil
	return sent
}

// partitionOf returns partition 0 of topic n.
func partitionOf(n int) event.TP { return event.TP{Topic: event.UUID{byte(n), byte(n >> 8)}} }

// assign makes the shard leader of topics in a new partition epoch. full marks the list as complete.
func (r *harness) assign(full bool, topics ...int) {
	r.partitionEpoch++
	m := &event.ShardAssign{Full: full, BrokerEpoch: r.broker}
	for _, n := range topics {
		m.Assign = append(m.Assign, r.assignment(n))
	}
	r.step(event.Event{Kind: event.KindMessage, From: event.MetadataManager, Body: m})
}

// configure changes a topic limit and sends it to the given topics, without changing any epoch.
func (r *harness) configure(key string, value int64, topics ...int) {
	switch key {
	case "max.message.bytes":
		r.limits.MaxMessageBytes = int32(value)
	case "segment.bytes":
		r.limits.SegmentBytes = value
	case "min.insync.replicas":
		r.limits.MinInsyncReplicas = int32(value)
	case "timestamp.before":
		r.limits.TimestampBefore = value
	case "timestamp.after":
		r.limits.TimestampAfter = value
	case "log.append.time":
		r.limits.LogAppendTime = value > 0
	default:
		r.t.Fatalf("unknown limit %q", key)
	}
	m := &event.ShardAssign{BrokerEpoch: r.broker}
	for _, n := range topics {
		m.Assign = append(m.Assign, r.assignment(n))
	}
	r.step(event.Event{Kind: event.KindMessage, From: event.MetadataManager, Body: m})
}

// setLimits sends the shard a change of the broker's dynamic configs.
func (r *harness) setLimits(limits event.ShardLimits) {
	m := &event.ShardAssign{BrokerEpoch: r.broker, Limits: &limits}
	r.step(event.Event{Kind: event.KindMessage, From: event.MetadataManager, Body: m})
}

func (r *harness) assignment(n int) event.Assignment {
	return event.Assignment{
		TP: partitionOf(n), Name: fmt.Sprintf("topic-%d", n), Leader: 1, LeaderEpoch: r.epoch,
		LeaderBrokerEpoch: r.broker,
		PartitionEpoch:    r.partitionEpoch, Replicas: []event.NodeID{1}, ISR: []event.NodeID{1},
		Limits: r.limits,
	}
}

// batch builds a batch of n records of size bytes each. A negative pid makes it non-idempotent.
func batch(n, size int, pid int64, seq int32) record.Batch {
	b := record.NewBuilder()
	if pid >= 0 {
		b.ProducerID, b.ProducerEpoch, b.BaseSequence = pid, 0, seq
	}
	for range n {
		b.Add(1000, nil, []byte(strings.Repeat("x", size)))
	}
	return b.Build()
}

// produce sends one batch to each topic.
func (r *harness) produce(conn event.ConnID, seq uint64, acks int16, b record.Batch, topics ...int) {
	m := &event.ShardProduce{Acks: acks, Deadline: r.now + 10*event.Second, Principal: r.principal, SharePercent: 75}
	for i, n := range topics {
		m.Items = append(m.Items, event.ShardProduceItem{
			Index: i, TP: partitionOf(n), Batch: append([]byte(nil), b...), Earliest: b.BaseTimestamp(),
		})
	}
	r.message(conn, seq, m)
}

// render formats a message or halt as one line.
func render(e *event.Effect) string {
	if e.Op == event.OpHalt {
		return fmt.Sprintf("halt %d: %s", e.Halt, e.Text)
	}
	var s strings.Builder
	fmt.Fprintf(&s, "c%d/%d ", e.RequestID.Conn, e.RequestID.Seq)
	switch m := e.Body.(type) {
	case *event.ShardProduced:
		s.WriteString("produced")
		for i, p := range m.Results {
			fmt.Fprintf(&s, " %d:%s", m.Items[i].Index, outcome(p.Code, p.BaseOffset))
		}
	case *event.ShardState:
		s.WriteString("state")
		for _, p := range m.Items {
			more := ""
			if p.Bytes > 0 {
				more = "+"
			}
			fmt.Fprintf(&s, " %d:%s%s%s%s", p.Index, outcome(p.Code, p.HighWatermark), more,
				renderDivergence(p.Diverging, p.DivergingEpoch, p.DivergingEnd),
				renderRedirect(p.HasPreferred, p.Preferred))
		}
	case *event.ShardData:
		s.WriteString("data")
		for i, p := range m.Results {
			fmt.Fprintf(&s, " %d:%s%s%s%s", m.Index[i], outcome(p.Code, p.HighWatermark), renderBatches(p.Records),
				renderDivergence(p.Diverging, p.DivergingEpoch, p.DivergingEnd),
				renderRedirect(p.HasPreferred, p.Preferred))
		}
	case *event.ShardListedOffsets:
		s.WriteString("listed")
		for i, p := range m.Results {
			fmt.Fprintf(&s, " %d:%s", m.Index[i], outcome(p.Code, p.Offset))
			if p.Batch != nil {
				s.WriteString(renderBatches([][]byte{p.Batch}))
			}
		}
	case *event.ShardFoundEpochEnds:
		s.WriteString("epochs")
		for i, p := range m.Results {
			fmt.Fprintf(&s, " %d:%s", m.Index[i], outcome(p.Code, p.End))
			if p.Code == event.CodeNone {
				fmt.Fprintf(&s, "e%d", p.Epoch)
			}
		}
	case *event.ShardDeletedRecords:
		s.WriteString("deleted")
		for i, p := range m.Results {
			fmt.Fprintf(&s, " %d:%s", m.Index[i], outcome(p.Code, p.LowWatermark))
		}
	case *event.ShardReady:
		fmt.Fprintf(&s, "ready, found %d", len(m.Found))
	case *event.ShardStopped:
		s.WriteString("stopped")
	case *event.ShardAssigned:
		s.WriteString("assigned")
	default:
		fmt.Fprintf(&s, "%T", m)
	}
	return s.String()
}

// renderRedirect formats the preferred read replica, if any.
func renderRedirect(yes bool, at event.NodeID) string {
	if !yes {
		return ""
	}
	return fmt.Sprintf(" redirect to %d", at)
}

// renderDivergence formats the diverging epoch, if any.
func renderDivergence(diverging bool, epoch int32, end int64) string {
	if !diverging {
		return ""
	}
	return fmt.Sprintf(" diverges at %de%d", end, epoch)
}

func outcome(code event.Code, offset int64) string {
	if code != event.CodeNone {
		return fmt.Sprintf("error %d", code)
	}
	return fmt.Sprint(offset)
}

// renderBatches verifies the batches and formats their offset ranges.
func renderBatches(pieces [][]byte) string {
	var s strings.Builder
	for _, rest := range pieces {
		for len(rest) > 0 {
			b, next, err := record.Parse(rest)
			if err == nil {
				err = record.Verify(b)
			}
			if err != nil {
				return fmt.Sprintf(" BROKEN: %v", err)
			}
			fmt.Fprintf(&s, " [%d,%d)e%d", b.BaseOffset(), b.NextOffset(), b.LeaderEpoch())
			rest = next
		}
	}
	return s.String()
}
