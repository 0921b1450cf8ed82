package shard

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/compact"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/producer"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
)

// CleanerConfig configures log compaction on one shard.
type CleanerConfig struct {
	Backoff  event.Time // pause when no log needs compaction; 0 disables compaction
	MapBytes int64      // limit on the key map
	Rate     int64      // limit on bytes read and written per second; 0 means unlimited
	Codec    compact.Codec
}

// CleanerStats counts the work of log compaction since startup.
type CleanerStats struct {
	Passes                  uint64 // completed passes
	BytesRead, BytesWritten uint64
	RecordsRemoved          uint64 // by completed passes
	Failures                uint64 // passes ended by a full disk or an unusable batch
	LastFailure             string
	Resets                  uint64 // follower logs discarded because the leader had removed tombstones they lacked
}

// Limits on one step of the cleaner, which shares the event loop with requests.
const (
	cleanerStepBytes    = 128 << 10 // uncompressed bytes to process; a batch is never split
	cleanerStepSegments = 2048      // segments to consider when looking for work
)

// cleaner compacts the shard's logs, one at a time and in partition order. Each replica compacts its own log.
type cleaner struct {
	cfg        CleanerConfig
	store      *store.Store
	partitions map[event.TP]*partition
	readBytes  int64
	// read starts a store read whose result goes to onRead.
	read func(r store.Read, out *event.Buf)

	enabled  bool       // a compacted partition has been assigned
	at       event.Time // earliest time of the next step
	from     event.TP   // where the search for work resumes
	progress bool       // a pass was completed in this round
	reading  bool       // a read is in flight
	writing  bool       // waiting for the rewriter
	job      *cleaning  // nil between passes
	stats    CleanerStats
}

// cleaning is a pass in progress.
type cleaning struct {
	p          *partition
	log        *store.Partition
	generation int64
	pass       *compact.Pass
	scanned    bool           // the key map is complete
	next       int64          // next offset to process
	base, end  int64          // offsets of the segment being written; end is 0 if there is none
	input      store.ReadDone // batches from next on
	ahead      *readAhead     // the batches after input; may be nil
}

func newCleaner(s *Shard) *cleaner {
	c := &cleaner{cfg: s.cfg.Cleaner, store: s.store, partitions: s.partitions, readBytes: s.cfg.Store.MaxReadBytes}
	c.read = func(r store.Read, out *event.Buf) {
		done, now := s.readLog(r, c, 0, out)
		if now {
			c.onRead(s, 0, &done, out)
		}
	}
	return c
}

// deadline returns when the cleaner next needs a tick.
func (c *cleaner) deadline() event.Time {
	if !c.enabled || c.cfg.Backoff == 0 || c.reading || c.writing || c.store.State() != store.Ready {
		return event.Never
	}
	return c.at
}

// stop ends compaction for the rest of this incarnation.
func (c *cleaner) stop(out *event.Buf) {
	c.endPass(out)
	c.cfg.Backoff = 0
}

// step runs after every event of the shard. It processes records only on ticks, so that a turn with many events
// does not repeat that cost.
func (c *cleaner) step(ev *event.Event, out *event.Buf) {
	if c.job != nil {
		c.validate(out)
	}
	switch {
	case c.writing:
		c.write(ev.Wall, out)
	case ev.Kind != event.KindTick || ev.Now < c.deadline():
	case c.job == nil:
		c.findWork(ev.Now, ev.Wall, out)
	case len(c.job.input.Batches) == 0:
		c.startRead(out)
	default:
		before := c.stats.BytesRead + c.stats.BytesWritten
		c.process(ev.Wall, out)
		c.at = ev.Now
		if c.cfg.Rate > 0 {
			c.at += event.Time(c.stats.BytesRead+c.stats.BytesWritten-before) * event.Second / event.Time(c.cfg.Rate)
		}
	}
}

// isCleanable reports whether the log of p, which may be nil, can be compacted now.
func isCleanable(p *partition) bool {
	return p != nil && p.replica.Assignment().Limits.Compacted && len(p.log.Damaged()) == 0 && !p.log.Rebuilding()
}

// findWork starts a pass over the next log that needs one.
func (c *cleaner) findWork(now event.Time, wall int64, out *event.Buf) {
	list := c.store.Partitions()
	at, _ := slices.BinarySearchFunc(list, c.from, func(p *store.Partition, tp event.TP) int {
		return p.TP().Compare(tp)
	})
	c.at = now
	for cost := 0; at < len(list) && !c.store.Full(); at++ {
		c.from = list[at].TP()
		if cost > cleanerStepSegments {
			return
		}
		cost += len(list[at].Log().Segments())
		if p := c.partitions[c.from]; isCleanable(p) && c.beginPass(p, now, wall, out) {
			c.from.Partition++
			return
		}
	}
	if !c.progress {
		c.at += c.cfg.Backoff
	}
	c.from, c.progress = event.TP{}, false
}

// beginPass starts a pass over the log of p, and reports whether one was due.
func (c *cleaner) beginPass(p *partition, now event.Time, wall int64, out *event.Buf) bool {
	l, policy := p.log.Log(), p.replica.Assignment().Limits.Compaction
	if now >= p.rollAt && compact.NeedsRoll(l, policy, wall) && c.store.AppendCapacity() > 0 {
		out.Hit("shard/compaction-rolled")
		c.store.Rewriter().Roll(p.log, out)
		p.rollAt = now + c.cfg.Backoff
	}
	committed := min(p.replica.HighWatermark(), l.Flushed())
	stable := p.lastStable(committed)
	if mutant.Enabled(mutant.TxnCompactsUnstable) {
		stable = committed
	}
	r, due := compact.Plan(l, policy, stable, wall, now >= p.purgeAt)
	if !due {
		return false
	}
	largest := c.store.MaxBatch()
	if p.replica.Assignment().Level >= event.Level2 {
		largest = c.store.LargestBatch()
	}
	pass := compact.NewPass(compact.Config{
		Codec: c.cfg.Codec, MapBytes: c.cfg.MapBytes, MaxBatch: largest,
		Window:      func(id int64) (int64, bool) { return p.producers().WindowStart(id, committed) },
		NeedsMarker: func(id, offset int64) bool { return p.producers().NeedsMarker(id, offset) },
	}, r)
	c.job = &cleaning{p: p, log: p.log, generation: l.Generation(), pass: pass, next: r.Dirty}
	return true
}

// validate ends the pass if its log has changed, other than by appends or by trims that leave its input in place.
func (c *cleaner) validate(out *event.Buf) {
	x, l := c.job, c.job.log.Log()
	switch {
	case c.store.State() != store.Ready || c.partitions[x.p.tp] != x.p || x.p.log != x.log || !isCleanable(x.p) ||
		l.Generation() != x.generation || l.Start() > x.next || x.end > 0 && l.Segments()[0].Base > x.base:
		out.Hit("shard/compaction-interrupted")
		c.endPass(out)
	case c.store.Full():
		c.fail(reasonNoSpace, out)
	}
}

const reasonNoSpace = "the disk is full; free enough space for one segment"

func (c *cleaner) fail(reason string, out *event.Buf) {
	out.Hit("shard/compaction-failed")
	c.stats.Failures++
	c.stats.LastFailure = fmt.Sprintf("cannot compact %s-%d at offset %d: %s",
		c.job.p.name, c.job.p.tp.Partition, c.job.next, reason)
	c.endPass(out)
}

// endPass releases the current pass, if there is one. Segments that it has already replaced stay.
func (c *cleaner) endPass(out *event.Buf) {
	if c.job != nil {
		c.job.input.Drop(out)
		c.job.ahead.discard(out)
		c.store.Rewriter().Abandon()
		c.job, c.writing = nil, false
	}
}

// startRead reads the next batches, from the log start offset if the scan has just ended.
func (c *cleaner) startRead(out *event.Buf) {
	x, l := c.job, c.job.log.Log()
	if !x.scanned && x.next >= x.pass.End {
		x.scanned, x.next = true, l.Start()
		if x.next >= x.pass.End {
			c.endPass(out)
			return
		}
	}
	ahead := x.ahead
	c.reading, x.ahead = true, nil
	if ahead != nil && ahead.from == x.next {
		ahead.claim(c, out)
		return
	}
	ahead.discard(out)
	c.read(store.Read{
		TP: x.p.tp, From: x.next, To: l.Segments()[l.Find(x.next)].End, Bytes: c.readBytes, Whole: true, Beyond: true,
	}, out)
}

// onRead implements readReceiver. The store has recorded any damage that the read found.
func (c *cleaner) onRead(s *Shard, _ int, done *store.ReadDone, out *event.Buf) {
	c.reading = false
	if c.job == nil || done.Code != event.CodeNone || len(done.Batches) == 0 {
		done.Drop(out)
		c.endPass(out)
		return
	}
	x := c.job
	x.input, x.ahead, c.reading = *done, startReadAhead(s, done, out), true
	findAborted(s, x.p, done, func(aborted producer.Aborted, code event.Code, out *event.Buf) {
		if mutant.Enabled(mutant.TxnAbortedDisplaces) {
			aborted = nil
		}
		x.pass.Aborted, c.reading = aborted, false
		if code != event.CodeNone {
			c.endPass(out)
		}
	}, out)
}

// process scans or filters one step's worth of input.
func (c *cleaner) process(wall int64, out *event.Buf) {
	x := c.job
	in := &x.input
	for limit := x.pass.Work + cleanerStepBytes; len(in.Batches) > 0 && x.pass.Work < limit; {
		b := firstBatch(in.Batches)
		in.Batches[0] = in.Batches[0][len(b):]
		if len(in.Batches[0]) == 0 {
			in.Batches = in.Batches[1:]
		}
		if err := c.processBatch(b); err != nil {
			c.fail(err.Error(), out)
			return
		}
		c.stats.BytesRead += uint64(len(b))
		x.next = b.NextOffset()
		if !x.scanned && x.next >= x.pass.End {
			in.Batches = nil
		}
	}
	if len(in.Batches) == 0 {
		in.Drop(out)
	}
	if x.scanned {
		c.write(wall, out)
	}
}

func (c *cleaner) processBatch(b record.Batch) error {
	x := c.job
	if !x.scanned {
		return x.pass.Scan(b)
	}
	if x.end == 0 {
		x.base = b.BaseOffset()
		x.end = compact.GroupEnd(x.log.Log(), &x.p.replica.Assignment().Limits, x.base, x.pass.End)
		c.store.Rewriter().Begin(x.log, x.base)
	}
	return x.pass.Filter(b, c.emit)
}

func (c *cleaner) emit(b record.Batch) {
	c.stats.BytesWritten += uint64(len(b))
	c.store.Rewriter().Add(b)
}

// write writes the filtered batches, and replaces the group of segments once all of it is filtered.
func (c *cleaner) write(wall int64, out *event.Buf) {
	x, l := c.job, c.job.log.Log()
	var status store.RewriteStatus
	if x.next < x.end {
		status = c.store.Rewriter().Write(out)
	} else {
		x.pass.Flush(c.emit)
		status = c.store.Rewriter().Commit(x.pass.State(l.Compaction(), x.end, wall), out)
	}
	c.writing = status == store.RewritePending
	switch {
	case status == store.RewriteNoSpace:
		c.fail(reasonNoSpace, out)
	case c.writing || x.next < x.end:
	case x.end < x.pass.End:
		x.generation, x.end = l.Generation(), 0
	default:
		out.Hit("shard/compacted")
		c.stats.Passes++
		c.stats.RecordsRemoved += uint64(x.pass.Removed)
		c.progress = true
		c.endPass(out)
	}
}
