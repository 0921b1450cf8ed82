package check

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/core/store/journal"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/pretty"
)

// storeTrial recovers copies of a running shard's store, first intact and then with one bad block each
// (store-recovery). Damage injected into the run itself must be rare, because it waives the violations of other
// checkers, and it seldom hits a frame that recovery needs.
type storeTrial struct {
	*fault.Seq
	disk         *disk.Disk // cloned, never modified
	cfg          store.Config
	expires      bool // producers expire, which is not journaled
	replica      func(event.TP) *ledger.Replica
	cl           *cluster.Cluster
	hit          func(probe string)
	mispredicted func(text string) // reports a violation of recovery-decision
	intact       *trialStore
	frames       []journal.ScannedFrame // that recovery replays
	from         uint64                 // first frame to replay; the checkpoint may cover part of it
}

const damagedCopies = 2

func newStoreTrial(cl *cluster.Cluster, node int, m event.Machine, h *fault.Header) *storeTrial {
	t := &storeTrial{
		Seq: fault.NewRand(h.Seed, fault.StreamJournalDamage, cl.Event()).Seq(), disk: cl.Disk(node).Clone(),
		cfg: cl.TrialConfig(node, h.Seed).Shards[m.Index], expires: h.ProducerExpiryMs > 0, hit: cl.Hit,
		cl: cl,
	}
	t.mispredicted = func(text string) {
		report(cl, violated(property.RecoveryDecision, "broker %d, copy of %s: %s", node, m, text), changedFiles(node))
	}
	t.replica = func(tp event.TP) *ledger.Replica { return cl.Ledger().Declare(tp, "").On(event.NodeID(node)) }
	t.cfg.Machine, t.cfg.NewDerived = m, func(event.TP) store.Derived { return producer.New(1 << 20) }
	t.cfg.KeepUnread = t.cfg.KeepUnread || h.Seed%2 == 0
	t.disk.SetCapacity(0)
	t.disk.ClearReadErrors()
	return t
}

// trialStore drives a store on its own disk. Operations take no time and complete in random order.
type trialStore struct {
	*store.Store
	disk  *disk.Disk
	order *fault.Seq
	out   event.Buf
	now   event.Time
}

// open recovers the store on d.
func (t *storeTrial) open(d *disk.Disk) *trialStore { return openTrialStore(&t.cfg, d, t.Seq) }

func openTrialStore(cfg *store.Config, d *disk.Disk, order *fault.Seq) *trialStore {
	s := &trialStore{Store: store.New(*cfg), disk: d, order: order, now: event.Second}
	s.Open(s.now, &s.out)
	s.runUntil(func() bool { return s.State() != store.Opening })
	return s
}

// runUntil reports whether done became true before the store had nothing left to wait for.
func (s *trialStore) runUntil(done func() bool) bool {
	var ev event.Event
	for steps := 0; !done() && steps < maxTrialSteps && s.now != event.Never; steps++ {
		s.EndTurn(s.now, &s.out)
		for i, effects := 0, s.out.Effects(); i < len(effects); i++ {
			if effects[i].Op != event.OpRelease {
				s.disk.Submit(&effects[i])
			}
		}
		s.out.Reset()
		if s.disk.Pending() > 0 {
			io, _ := s.disk.PendingIO(s.order.Below(s.disk.Pending()))
			s.disk.Complete(io, &ev)
			ev.Now = s.now
			s.OnIO(&ev, &s.out)
		} else {
			s.now = max(s.now, s.NextDeadline())
			if s.now != event.Never {
				s.OnTick(s.now, &s.out)
			}
		}
	}
	return done()
}

// run describes the first violation, or returns "".
func (t *storeTrial) run(live *store.Store) string {
	d := t.disk.Clone()
	t.intact = t.open(d)
	if t.intact.State() != store.Ready {
		return fmt.Sprintf("recovery ended in state %s: %s", t.intact.State(), t.intact.Refusal().Text)
	}
	for _, got := range t.intact.Partitions() {
		text := t.checkSegments(d, got)
		if want := live.Get(got.TP()); want != nil && want.Settled() && !want.Rebuilding() &&
			live.IsDurable(want) {
			text = cmp.Or(text, t.diffLive(got, want))
		}
		if text != "" {
			return fmt.Sprintf("partition %v: %s", got.TP(), text)
		}
	}
	frames, durable := t.neededFrames()
	t.frames = frames
	for range min(damagedCopies, len(frames)) {
		d = t.disk.Clone()
		bad := t.damage(d, frames[t.Below(len(frames)):], durable)
		if text := t.checkDamaged(d, &bad); text != "" {
			return fmt.Sprintf("with %s (frames below %d are durable): %s", bad.text, durable, text)
		}
	}
	return cmp.Or(t.checkAdjacentHeaders(durable), t.checkTruncation())
}

// checkAdjacentHeaders destroys the headers of two or three adjacent frames that are known to have been durable.
// Recovery may refuse the store, but must not shorten a log without reporting damage.
func (t *storeTrial) checkAdjacentHeaders(durable uint64) string {
	n, proven := fault.Pick(t.Seq, 2, 2, 3), 0
	for proven < len(t.frames)-1 && t.frames[proven].Seq < durable {
		proven++
	}
	if proven < n {
		return ""
	}
	// Nothing but the journal itself shows that the last appends of a partition are missing, so these frames are late.
	d, first := t.disk.Clone(), proven-n-t.Below(min(3, proven-n+1))
	for _, f := range t.frames[first : first+n] {
		d.Zero(event.File{Kind: event.FileChunk, Store: t.cfg.Machine, Base: f.Chunk}, f.Offset)
	}
	t.hit("check/adjacent-frames-destroyed")
	s := t.open(d)
	if s.State() != store.Ready {
		return ""
	}
	for _, want := range t.intact.Partitions() {
		if got := s.Get(want.TP()); got == nil || len(got.Damaged()) == 0 && got.Log().End() < want.Log().End() {
			return fmt.Sprintf("without the headers of %d frames from %d on, partition %v has lost records below "+
				"offset %d, and recovery reports no damage", n, t.frames[first].Seq, want.TP(), want.Log().End())
		}
	}
	return ""
}

// diffLive describes how the recovered partition got differs from the running one, or returns "".
func (t *storeTrial) diffLive(got, live *store.Partition) string {
	if text := diffPartitions(got, live, false); text != "" || t.expires {
		return text
	}
	recovered, running := producerBatches(got), producerBatches(live)
	if slices.Equal(recovered, running) {
		return ""
	}
	if r := t.replica(live.TP()); slices.Equal(required(r, recovered), required(r, running)) {
		t.hit("check/displaced-batch-forgotten")
		return ""
	}
	return pretty.Sprintf("recovered producer state %+v, expected %+v", recovered, running)
}

// neededFrames returns the consecutive frames that recovery replays, and the bound below which they are known to have
// been durable. It returns none if a frame is missing because writes completed out of order.
func (t *storeTrial) neededFrames() (frames []journal.ScannedFrame, durable uint64) {
	x := cluster.Examine(t.disk, t.cfg.Machine)
	var chunks []journal.ChunkImage
	for n := range x.Hard.Super.Chunks {
		if !x.Ring.Contains(n) {
			continue
		}
		data := t.disk.View(event.File{Kind: event.FileChunk, Store: t.cfg.Machine, Base: n})
		chunks = append(chunks, journal.ChunkImage{Number: n, Data: data})
	}
	t.from, durable = max(x.ReplayFrom, x.Hard.Super.First), x.Hard.Super.Durable
	for _, f := range journal.Scan(x.Hard.Super.Secret, chunks) {
		if f.Incarnation != x.Hard.Super.Incarnation || f.Seq < t.from {
			continue
		}
		if f.Seq != t.from+uint64(len(frames)) {
			return nil, 0
		}
		frames, durable = append(frames, f), max(durable, f.Durable)
	}
	return frames, durable
}

// badBlock is injected damage and what recovery may make of it.
type badBlock struct {
	text    string
	entries []journal.Entry // whose payload is lost
	torn    bool            // they may never have been durable, so recovery drops them silently
	header  bool            // the block is part of a frame's header
	refuse  bool            // the last frame may start in the block, so any log may have lost its end
	unread  bool            // the block is intact, but every read of it fails
}

// damage damages one block of the first of frames, or of one of its direct writes.
func (t *storeTrial) damage(d *disk.Disk, frames []journal.ScannedFrame, durable uint64) (bad badBlock) {
	f := &frames[0]
	file := event.File{Kind: event.FileChunk, Store: t.cfg.Machine, Base: f.Chunk}
	at, from := f.Offset+int64(t.Below(f.Size()/event.BlockSize))*event.BlockSize, f.Offset+int64(f.HeaderLen)
	header := at < from
	bad.header = header
	bad.refuse = header && len(frames) == 1
	for _, e := range f.Entries {
		if segment, pos, ok := t.directBlock(&e); ok && f.Seq > t.from && t.OneIn(2) {
			file, at, bad = segment, pos, badBlock{entries: []journal.Entry{e}}
			break
		}
		if e.Kind.HasPayload() && (header || from < at+event.BlockSize && at < from+int64(e.Len)) {
			bad.entries = append(bad.entries, e)
		}
		from += int64(e.Len)
	}
	switch kind := t.Below(5); {
	case kind == 0:
		d.FailReads(file, at, 2)
		bad = badBlock{text: "two failed reads"}
	case kind < 3 && (f.Seq < durable && !bad.refuse || file.Kind == event.FileSegment):
		d.FlipBit(file, at, 0)
		bad.text, bad.torn = "a flipped bit", f.Seq >= durable
	default:
		d.FailReads(file, at, -1)
		bad.text = "an unreadable block"
		bad.unread = true
		// A later frame may have reused the chunk. A header can have several blocks.
		bad.refuse = bad.refuse || file.Kind == event.FileChunk && f.Offset == 0 && header
	}
	bad.text += pretty.Sprintf(" at byte %d of %s, in frame %d with %+v", at, file.Path(), f.Seq, f.Entries)
	return bad
}

// directBlock returns the first whole block of a direct write that is still in the log. A write has none if its only
// block starts with earlier batches: the next block holds its journaled tail and belongs to a later write.
func (t *storeTrial) directBlock(e *journal.Entry) (file event.File, at int64, ok bool) {
	p := t.intact.Get(e.TP)
	if e.Kind != journal.EntryDirect || p == nil || e.Base < p.Log().Start() || e.End > p.Log().End() ||
		p.Log().Generation() > 0 {
		return file, 0, false
	}
	g := &p.Log().Segments()[p.Log().Find(e.Base)]
	file, at = t.segmentFile(e.TP, g.Base), (e.Pos+event.BlockSize-1)&^(event.BlockSize-1)
	data := t.intact.disk.View(file)
	return file, at, g.Revision == 0 && t.disk.Written(file, at) && at+event.BlockSize <= entryEnd(data, e)
}

// entryEnd returns the position in segment after the batches of the direct entry e.
func entryEnd(segment []byte, e *journal.Entry) int64 {
	end := e.Pos
	for end < int64(len(segment)) {
		b, _, err := record.Parse(segment[end:])
		if err != nil || b.BaseOffset() >= e.End {
			break
		}
		end += int64(len(b))
	}
	return end
}

func (t *storeTrial) segmentFile(tp event.TP, base int64) event.File {
	return event.File{
		Kind: event.FileSegment, Store: t.cfg.Machine, Topic: tp.Topic, Partition: tp.Partition, Base: base,
	}
}

// lowestOffset returns the lowest base offset among the entries of tp in the block. That is not the first entry's if
// the log was truncated or replaced within the frame. Inherited producer state stands for all deleted offsets.
func (b *badBlock) lowestOffset(tp event.TP) int64 {
	lowest := int64(math.MaxInt64)
	for i := range b.entries {
		switch e := &b.entries[i]; {
		case e.TP != tp:
		case e.Kind == journal.EntryProducerSnapshot:
			return 0
		default:
			lowest = min(lowest, e.Base)
		}
	}
	return lowest
}

// checkDamaged recovers d and compares the result with that of the intact copy.
func (t *storeTrial) checkDamaged(d *disk.Disk, bad *badBlock) string {
	s := t.open(d)
	refused := s.State() != store.Ready
	keeps := t.cfg.KeepUnread && bad.unread && len(bad.entries) > 0
	if keeps && refused { // Everything must be there once the error has passed.
		d.Kill(disk.Crash{})
		d.ClearReadErrors()
		return t.checkDamaged(d, &badBlock{})
	}
	if bad.header || bad.torn {
		t.cl.Count(property.RecoveryDecision)
	}
	if refused != bad.refuse {
		text := fmt.Sprintf("recovery ended in state %s (%s), expected a refusal: %t",
			s.State(), s.Refusal().Text, bad.refuse)
		if !bad.header {
			return text
		}
		// A refusal loses nothing, and a recovery that was not refused is compared below.
		t.mispredicted(fmt.Sprintf("with %s: %s", bad.text, text))
	}
	if refused {
		return ""
	}
	for _, want := range t.intact.Partitions() {
		got, text := s.Get(want.TP()), ""
		hit := slices.IndexFunc(bad.entries, func(e journal.Entry) bool { return e.TP == want.TP() })
		switch {
		case got == nil:
			text = "it is missing"
		case hit >= 0 && bad.torn:
			text = t.checkSegments(d, got)
			if end, base := got.Log().End(), bad.entries[hit].Base; end < base {
				text = fmt.Sprintf("log ends at %d, expected it to reach the torn write at %d", end, base)
			} else if end > base {
				t.mispredicted(fmt.Sprintf("with %s: partition %v ends at %d, expected it to end before the torn write",
					bad.text, want.TP(), end))
			}
		case hit >= 0 && len(got.Damaged()) > 0 && !keeps:
			from := min(bad.lowestOffset(want.TP()), want.Log().End()) // an earlier write may be torn in both copies
			if got.Log().End() < want.Log().End() || got.Damaged()[0].From < from {
				text = pretty.Sprintf("log ends at %d with damage %+v, expected end %d and no damage below %d",
					got.Log().End(), got.Damaged(), want.Log().End(), from)
			}
		default:
			// A recovery that reports no damage must also have the producers of the batches in the block, even if those
			// are deleted. After a truncation, lost batches cannot have displaced what they did in the intact copy.
			producers := hit < 0 || !t.truncates(want.TP())
			text = cmp.Or(diffPartitions(got, want, producers), t.checkSegments(d, got))
		}
		if text != "" {
			return fmt.Sprintf("partition %v: %s", want.TP(), text)
		}
	}
	return ""
}

// truncates reports whether recovery replays a truncation of tp.
func (t *storeTrial) truncates(tp event.TP) bool {
	return slices.ContainsFunc(t.frames, func(f journal.ScannedFrame) bool {
		return slices.ContainsFunc(f.Entries, func(e journal.Entry) bool {
			return e.TP == tp && e.Kind == journal.EntryTruncate
		})
	})
}

// checkSegments checks that a recovered partition has no damage, and that its last segments hold valid, consecutive
// batches.
func (t *storeTrial) checkSegments(d *disk.Disk, p *store.Partition) string {
	if len(p.Damaged()) > 0 {
		return pretty.Sprintf("recovery reports %+v, expected no damage", p.Damaged())
	}
	segments := p.Log().Segments()
	for i := max(0, len(segments)-2); i < len(segments); i++ {
		g := &segments[i]
		data := cluster.SegmentImage(d, t.segmentFile(p.TP(), g.Base))
		for next := g.Base; next < g.End && g.Revision == 0; {
			b, rest, err := record.Parse(data)
			if err != nil || b.BaseOffset() != next || b.ComputeCRC() != b.CRC() {
				return fmt.Sprintf("segment [%d, %d) has no valid batch at offset %d", g.Base, g.End, next)
			}
			next, data = b.NextOffset(), rest
		}
	}
	return ""
}

// diffPartitions describes how the recovered partition got differs from want, or returns "".
func diffPartitions(got, want *store.Partition, producers bool) string {
	a, b := got.Log(), want.Log()
	if a.Start() != b.Start() || a.End() != b.End() || !slices.Equal(a.Epochs(), b.Epochs()) {
		return fmt.Sprintf("recovered [%d, %d) with epochs %v, expected [%d, %d) with %v",
			a.Start(), a.End(), a.Epochs(), b.Start(), b.End(), b.Epochs())
	}
	if x, y := producerBatches(got), producerBatches(want); producers && !slices.Equal(x, y) {
		return pretty.Sprintf("recovered producer state %+v, expected %+v", x, y)
	}
	return ""
}

// producerBatches returns the batches in the producer windows of p, by offset.
func producerBatches(p *store.Partition) []producer.Batch {
	return slices.SortedFunc(p.Derived().(*producer.Table).Batches(), func(x, y producer.Batch) int {
		return cmp.Compare(x.Base, y.Base)
	})
}
