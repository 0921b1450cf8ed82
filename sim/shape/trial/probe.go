package trial

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/world"
)

// The timing of a probe.
const (
	writeInterval  = 700 * event.Millisecond
	retryBackoff   = 200 * event.Millisecond
	requestTimeout = 2 * event.Second
)

// maxEntries limits the lines that one probe adds to a timeline before its result.
const maxEntries = 40

// probe is a client that keeps writing to one partition. Before each request it learns the leader from the newest
// metadata of any broker.
type probe struct {
	t      *trial
	topics []string // for which it stands
	name   string   // of the partition in the file
	topic  string
	tp     event.TP
	acks   string
	writer writer
	before metadata.Partition // its state when the failure began
	minISR int

	allowsUnclean bool // by the configs of the file

	request  kmsg.Request // nil between attempts
	exchange *world.Exchange
	to       int
	sentAt   event.Time
	nextAt   event.Time
	writes   int64

	acked          []write
	ackedAt        event.Time // when the last acknowledged write was sent
	waitingSince   event.Time // when the first attempt since then was sent; 0 if none was
	stall          event.Time
	lastingWithout []int // the nodes whose failure it did not get over; nil if there were none
	lastError      string

	state    string // its leader and in-sync replicas, as last noted
	unclean  bool   // It has had an unclean election.
	timeline []Entry
}

func (t *trial) addProbe(of *topic, number int32, acks string, topics []string) {
	created, inFile := t.image.TopicNamed(of.simulated.Name), int(number)
	if of.numbers != nil {
		inFile = of.numbers[number]
	}
	t.probes = append(t.probes, &probe{
		t: t, topics: topics, name: fmt.Sprintf("%s-%d", of.name, inFile), topic: of.name, tp: created.TP(number),
		acks: acks, writer: newWriter(created, number, acks),
		allowsUnclean: slices.Contains(t.unclean, created.Name),
	})
}

func (p *probe) partition() *metadata.Partition {
	_, partition := p.t.image.StoredPartition(p.tp)
	return partition
}

// begin is called when the failure begins, which the next write then meets.
func (p *probe) begin() {
	topic, partition := p.t.image.StoredPartition(p.tp)
	p.before, p.minISR = *partition, p.t.image.MinISR().Of(topic, partition)
	p.nextAt, p.state = p.t.world.Now(), p.describe()
	p.resetStall()
	p.notef("%s has replicas %v, needs %d in sync, and has %s", p.name, p.ids(partition.Replicas), p.minISR, p.state)
}

func (p *probe) resetStall() {
	p.stall = 0
	if p.waitingSince != 0 {
		p.waitingSince = p.t.world.Now()
	}
}

// waited returns for how long the present write has been failing.
func (p *probe) waited() event.Time {
	if p.waitingSince == 0 {
		return 0
	}
	return p.t.world.Now() - p.waitingSince
}

// poll handles the end of the attempt in progress, or begins the next.
func (p *probe) poll() {
	x := p.t.world
	if p.request == nil {
		if x.Now() >= p.nextAt {
			p.send()
		}
		return
	}
	done, expired := p.exchange.Done(), x.Now() >= p.sentAt+requestTimeout
	switch resp := p.exchange.Response(p.request); {
	case resp != nil:
		p.onResponse(resp)
	case expired:
		p.retry("no response from " + nameNodes(p.t.file, p.to))
	case done && !p.t.silent[p.to]:
		p.retry("no connection to " + nameNodes(p.t.file, p.to))
	default:
		return
	}
	p.exchange.Close()
	p.request = nil
}

func (p *probe) send() {
	x, leader := p.t.world, p.partition().Leader
	p.waitingSince = cmp.Or(p.waitingSince, x.Now())
	if leader == metadata.NoLeader {
		p.retry("the partition has no leader")
		return
	}
	p.writes++
	p.request = p.writer.request(p.writes, x.Plan().Header.WallMs+int64(x.Now()/event.Millisecond))
	p.to, p.sentAt = int(leader), x.Now()
	p.exchange = x.Begin(p.to, "probe", p.request)
}

func (p *probe) onResponse(resp kmsg.Response) {
	w, code := p.writer.parse(p.writes, resp)
	if code != event.CodeNone {
		p.retry(fmt.Sprintf("%s from %s", code, nameNodes(p.t.file, p.to)))
		return
	}
	if held, ok := p.t.world.Replica(event.NodeID(p.to), p.tp); ok && metadata.IsCoordinatorTopic(p.topic) {
		w.offset = held.Replica.HighWatermark() - 1 // A coordinator does not tell the offset.
	}
	if p.lastError != "" || p.waited() > writeInterval {
		p.notef("a write succeeds after %s", Seconds(time.Duration(p.waited())))
	}
	p.acked, p.ackedAt = append(p.acked, w), p.sentAt
	p.stall = max(p.stall, p.waited())
	p.waitingSince, p.lastError, p.nextAt = 0, "", p.t.world.Now()+writeInterval
}

func (p *probe) retry(reason string) {
	if reason != p.lastError {
		p.notef("a write fails: %s", reason)
	}
	p.lastError, p.nextAt = reason, p.t.world.Now()+retryBackoff
}

// Seconds formats a stall.
func Seconds(d time.Duration) string { return fmt.Sprintf("%.1f s", d.Seconds()) }

func (p *probe) notef(format string, args ...any) {
	if p.t.began != 0 && len(p.timeline) < maxEntries {
		p.timeline = append(p.timeline, p.t.entry(format, args...))
	}
}

// ids returns the file's IDs of nodes.
func (p *probe) ids(nodes []event.NodeID) (ids []int32) {
	for _, node := range nodes {
		ids = append(ids, p.t.file.Nodes[node].ID)
	}
	return ids
}

func (p *probe) describe() string {
	partition := p.partition()
	if partition.Leader == metadata.NoLeader {
		return "no leader"
	}
	return fmt.Sprintf("leader %d with %v in sync", p.t.file.Nodes[partition.Leader].ID, p.ids(partition.ISR))
}

// observe notes a change of the partition's metadata.
func (p *probe) observe() {
	state := p.describe()
	if !p.unclean && p.partition().UncleanEpoch > 0 {
		p.unclean = true
		p.notef("%s has %s after an unclean election", p.name, state)
	} else if state != p.state {
		p.notef("%s has %s", p.name, state)
	}
	p.state = state
}

// collect ends the probes, and returns what they have observed.
func (t *trial) collect() (effects []Effect) {
	for _, p := range t.probes {
		p.stall = max(p.stall, p.waited())
		if p.request != nil {
			p.exchange.Close()
		}
	}
	for _, p := range t.probes {
		e := Effect{
			Topics: p.topics, Partition: p.name, Acked: len(p.acked), Lost: p.countLost(),
			Stall: time.Duration(p.stall),
		}
		if p.partition().Leader == metadata.NoLeader && p.lastingWithout == nil {
			p.lastingWithout = t.c.nodes
		}
		e.Lasting, e.StallCauses = p.lastingWithout != nil, p.explainStall()
		if e.Lost > 0 {
			e.LossCauses = p.explainLoss()
			p.timeline = append(p.timeline,
				t.entry("%d of %d writes acknowledged with acks=%s are gone", e.Lost, e.Acked, p.acks))
		}
		e.Timeline = slices.Concat(t.timeline, p.timeline)
		slices.SortStableFunc(e.Timeline, func(a, b Entry) int { return cmp.Compare(a.At, b.At) })
		effects = append(effects, e)
	}
	return effects
}

// readAttempts limits the final reads of a probe. A new leader or coordinator rejects them for a moment.
const readAttempts = 100

// countLost returns how many acknowledged writes the leader does not return. Without a leader that can serve them, it
// counts those that no running replica has.
func (p *probe) countLost() (lost int) {
	x := p.t.world
	if p.t.halted || p.partition().Leader == metadata.NoLeader {
		end := int64(0)
		for _, node := range p.partition().Replicas {
			if held, ok := x.Replica(node, p.tp); ok {
				end = max(end, held.Log.End())
			}
		}
		return countWrites(p.acked, func(w write) bool { return w.offset >= end })
	}
	for range readAttempts {
		if !p.t.isRunning() {
			return 0
		}
		if leader := p.partition().Leader; leader != metadata.NoLeader {
			call := func(req kmsg.Request) kmsg.Response { return x.Request(int(leader), req) }
			if isLost := p.writer.readBack(call); isLost != nil {
				return countWrites(p.acked, isLost)
			}
		}
		x.AdvanceTo(x.Now() + retryBackoff)
		p.t.observe()
	}
	p.t.unknown = p.name + " could not be read after the repair"
	return 0
}

func countWrites(writes []write, match func(write) bool) (n int) {
	for _, w := range writes {
		if match(w) {
			n++
		}
	}
	return n
}
