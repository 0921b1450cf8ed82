package shard

import (
	"fmt"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/compact"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
)

// CleanerConfig configures log compaction on one shard.
type CleanerConfig struct {
	Backoff  event.Time // pause when no log needs compaction; 0 disables compaction
	MapBytes int64      // limit on the key map
	Rate     int64      // limit on bytes read and written per second; 0 means unlimited
	Codec    compact.Codec
	// HasDeletions reports whether a topic is an internal one from which users delete records. It may be nil.
	HasDeletions func(topic string) bool
}

// deletionLagMs replaces an unlimited max.compaction.lag.ms in the topics of CleanerConfig.HasDeletions, so that what
// users delete is erased however little is written afterwards.
const deletionLagMs = 24 * 3600 * 1000

// CleanerStats counts the work of log compaction since startup.
type CleanerStats struct {
	Passes                  uint64 // completed passes
	BytesRead, BytesWritten uint64
	RecordsRemoved          uint64 // by completed passes
	Failures                uint64 // passes ended by a full disk or an unusable batch
	LastFailure             string
}

// Limits on one step of the cleaner, which shares the event loop with requests.
const (
	cleanerStepBytes    = 128 << 10 // uncompressed bytes to process; a batch is never split
	cleanerStepSegments = 2048      // segments to consider when looking for work
)

// cleaner compacts the shard's logs, one at a time and in partition order. Each replica compacts its own log. It also
// erases deleted batches (cleaner_erase.go).
type cleaner struct {
	cfg        CleanerConfig
	store      *store.Store
	partitions map[event.TP]*partition
	readBytes  int64
	eraseAfter event.Time // store.Config.EraseAfter
	// read starts a store read whose result goes to onRead.
	read func(r store.Read, out *event.Buf)
	// isEssential reports whether p is written even on a full disk.
	isEssential func(p *partition) bool

	enabled  bool       // a partition that may need a pass has been assigned
	stopped  bool       // for the rest of this incarnation
	at       event.Time // earliest time of the next step
	from     event.TP   // where the search for work resumes
	progress bool       // a pass was completed in this round
	reading  bool       // a read is in flight
	writing  bool       // waiting for the rewriter
	job      *cleaning  // nil between passes
	stats    CleanerStats
	// needsReserves is set while a pass is repeated that has run out of space on a full disk. All shards of the disk
	// then keep only their minimum reserves.
	needsReserves bool
	// spentSpace is set once the cleaner has started work on a full disk, and owesTurn if the store has then lost its
	// recovery space. See yieldToWrites.
	spentSpace, owesTurn bool
}

// cleaning is a pass in progress.
type cleaning struct {
	p          *partition
	log        *store.Partition
	generation int64
	pass       *compact.Pass
	scanned    bool           // the key map is complete
	next       int64          // next offset to process
	copyTo     int64          // the end of the segment that an erasure copies; 0 for a compaction
	base, end  int64          // offsets of the segment being written; end is 0 if there is none
	input      store.ReadDone // batches from next on
}

func newCleaner(s *Shard) *cleaner {
	c := &cleaner{
		cfg: s.cfg.Cleaner, store: s.store, partitions: s.partitions, readBytes: s.cfg.Store.MaxReadBytes,
		eraseAfter:  s.cfg.Store.EraseAfter,
		isEssential: func(p *partition) bool { return s.replicas.IsEssential(p.Partition) },
	}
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
	enabled := c.enabled && !c.stopped && c.cfg.Backoff != 0
	waiting := c.reading || c.writing || c.store.State() != store.Ready
	if !enabled || waiting {
		return event.Never
	}
	return c.at
}

// stop ends compaction for the rest of this incarnation.
func (c *cleaner) stop(out *event.Buf) {
	c.endPass(out)
	c.stopped = true
}

// setLimits applies a change of the broker's configs. It ends the current pause, which the old values have set. A pass
// in progress keeps its key map.
func (c *cleaner) setLimits(now event.Time, limits *event.ShardLimits) {
	c.cfg.Backoff = limits.CleanerBackoff
	c.cfg.Rate = limits.CleanerRate
	c.cfg.MapBytes = limits.CleanerMapBytes
	c.at = min(c.at, now)
	c.needsReserves = c.needsReserves && c.cfg.Backoff != 0
}

// step runs after every event of the shard. It processes records only on ticks, so that a turn with many events
// does not repeat that cost.
func (c *cleaner) step(ev *event.Event, out *event.Buf) {
	if c.job != nil {
		c.validate(out)
	}
	c.yieldToWrites(ev.Now, out)
	if c.writing {
		c.write(ev, out)
		return
	}
	if ev.Kind != event.KindTick || ev.Now < c.deadline() {
		return
	}

	switch {
	case c.job == nil:
		c.findWork(ev, out)
		c.needsReserves = c.needsReserves && c.job != nil
	case len(c.job.input.Batches) == 0:
		c.startRead(out)
	default:
		before := c.stats.BytesRead + c.stats.BytesWritten
		c.at = ev.Now
		c.process(ev, out)
		bytes := c.stats.BytesRead + c.stats.BytesWritten - before
		if c.cfg.Rate > 0 {
			c.at += event.Time(bytes) * event.Second / event.Time(c.cfg.Rate)
		}
	}
}

// writesTurn is how long essential writes have a full disk to themselves. It outlasts the backoffs of a coordinator and
// of its clients.
const writesTurn = event.Second

// yieldToWrites pauses the cleaner if its work on a full disk has made the store give up its reserve. Essential writes
// are rejected until the store has allocated that again. If the first of them started the next pass, every later
// one would be rejected too, and no client would see a success. The pause follows only the cleaner's own work, so
// writes that use up the space cannot keep it from running.
func (c *cleaner) yieldToWrites(now event.Time, out *event.Buf) {
	if mutant.Enabled(mutant.CleanerNeverYields) {
		return
	}
	switch {
	case !c.store.Full():
		c.spentSpace, c.owesTurn = false, false
	case !c.store.HasRecoverySpace():
		c.owesTurn = c.spentSpace
	case c.owesTurn:
		out.Hit("shard/compaction-yields")
		c.spentSpace, c.owesTurn = false, false
		c.at = max(c.at, now+writesTurn)
	}
}

// isCleanable reports whether the log of p, which may be nil, can be rewritten now.
func isCleanable(p *partition) bool {
	return p != nil && len(p.Stored().Damaged()) == 0 && !p.Stored().Rebuilding()
}

// hasSpaceFor reports whether the state of the disk allows compacting p. Essential logs grow into the released reserves
// of a full disk, and only compaction gives that space back.
func (c *cleaner) hasSpaceFor(p *partition) bool {
	if mutant.Enabled(mutant.FullDiskNotCompacted) {
		return !c.store.Full()
	}
	return !c.store.Full() || c.store.HasRecoverySpace() && c.isEssential(p)
}

// findWork starts a pass over the next log that needs one.
func (c *cleaner) findWork(ev *event.Event, out *event.Buf) {
	now := ev.Now
	logs := c.store.Partitions()
	first, _ := slices.BinarySearchFunc(logs, c.from, func(p *store.Partition, tp event.TP) int {
		return p.TP().Compare(tp)
	})
	c.at = now

	segments := 0
	for _, stored := range logs[first:] {
		if c.store.Full() && !c.store.HasRecoverySpace() {
			break
		}
		c.from = stored.TP()
		if segments > cleanerStepSegments {
			return // the next step continues here
		}
		segments += len(stored.Log().Segments())

		p := c.partitions[c.from]
		if !isCleanable(p) || !c.hasSpaceFor(p) {
			continue
		}
		// A future replica copies what its leader has compacted, and starts its own passes after the switch.
		began := p.Replica().Assignment().Limits.Compacted && !p.isFuture() && c.beginPass(p, now, ev.Reached(), out)
		if !began && !c.store.Full() {
			began = c.beginErasure(p, now, ev.Wall, out)
		}
		if began {
			c.from.Partition++
			return
		}
	}

	// The round is over. The next one starts at once if this one completed a pass.
	if !c.progress {
		c.at += c.cfg.Backoff
	}
	c.from = event.TP{}
	c.progress = false
}

// beginPass starts a pass over the log of p, and reports whether one was due.
func (c *cleaner) beginPass(p *partition, now event.Time, reached int64, out *event.Buf) bool {
	l := p.Log()
	policy := p.Replica().Assignment().Limits.Compaction
	if policy.MaxLagMs == math.MaxInt64 && c.cfg.HasDeletions != nil &&
		c.cfg.HasDeletions(p.Replica().Assignment().Name) {
		policy.MaxLagMs = deletionLagMs
	}
	if c.store.Full() {
		policy.MaxLagMs = 0 // The disk may have no room for the active segment to fill.
	}
	overdue := now >= p.rollAt && compact.NeedsRoll(l, policy, reached)
	if overdue && c.store.AppendCapacity() > 0 && l.ClaimTimedRoll(policy.MaxLagMs, now) {
		out.Hit("shard/compaction-rolled")
		c.store.Rewriter().Roll(p.Stored(), out)
		p.rollAt = now + c.cfg.Backoff
		c.spentSpace = c.store.Full()
	}

	committed := min(p.Replica().HighWatermark(), l.Flushed())
	stable := p.lastStable(committed)
	if mutant.Enabled(mutant.TxnCompactsUnstable) {
		stable = committed
	}

	r, due := compact.Plan(l, policy, stable, reached, p.MayPurgeTombstones(now))
	if !due {
		return false
	}

	pass := compact.NewPass(compact.Config{
		Codec: c.cfg.Codec, MapBytes: c.cfg.MapBytes, MaxBatch: c.store.LargestBatch(),
		Window:      func(id int64) (int64, bool) { return p.Producers().WindowStart(id, committed) },
		NeedsMarker: func(id, offset int64) bool { return p.Producers().NeedsMarker(id, offset) },
	}, r)
	c.job = &cleaning{p: p, log: p.Stored(), generation: l.Generation(), pass: pass, next: max(r.Dirty, l.Start())}
	c.spentSpace = c.store.Full()
	return true
}

// validate ends the pass if its log has changed, other than by appends or by trims that leave its input in place.
func (c *cleaner) validate(out *event.Buf) {
	job := c.job
	l := job.log.Log()
	sameLog := c.partitions[job.p.TP()] == job.p && job.p.Stored() == job.log && l.Generation() == job.generation
	trimmed := sameLog && (l.Start() > job.next || job.end > 0 && l.Segments()[0].Base > job.base)
	wanted := job.erases() || job.p.Replica().Assignment().Limits.Compacted
	switch {
	case c.store.State() != store.Ready || !sameLog || !isCleanable(job.p) || !wanted || trimmed:
		out.Hit("shard/compaction-interrupted")
		c.endPass(out)
	case !c.hasSpaceFor(job.p):
		c.fail(reasonNoSpace, out)
	}
}

const reasonNoSpace = "the disk is full; free enough space for one segment"

// reserveShrinkTime is how long the cleaner waits for the shards of its disk to shrink their reserves.
const reserveShrinkTime = event.Second

// onNoSpace ends a pass whose new segment does not fit. On a full disk it schedules one more attempt, because the
// reserves of some shards may have taken all the space that a deletion has freed.
func (c *cleaner) onNoSpace(now event.Time, out *event.Buf) {
	tp, repeat := c.job.p.TP(), c.store.Full() && !c.needsReserves
	c.fail(reasonNoSpace, out)
	if repeat {
		c.needsReserves = true
		c.from = tp
		c.at = now + reserveShrinkTime
	}
}

// fail ends the pass, and records why for the metrics.
func (c *cleaner) fail(reason string, out *event.Buf) {
	out.Hit("shard/compaction-failed")
	c.stats.Failures++
	c.stats.LastFailure = fmt.Sprintf("cannot compact %s-%d at offset %d: %s",
		c.job.p.Name(), c.job.p.TP().Partition, c.job.next, reason)
	c.endPass(out)
}

// endPass releases the current pass, if there is one. Segments that it has already replaced stay.
func (c *cleaner) endPass(out *event.Buf) {
	c.needsReserves = false
	if c.job != nil {
		c.job.input.Drop(out)
		c.store.Rewriter().Abandon()
		c.job = nil
		c.writing = false
	}
}

// startRead reads the next batches, from the log start offset if the scan has just ended.
func (c *cleaner) startRead(out *event.Buf) {
	job := c.job
	l := job.log.Log()
	if !job.scanned && job.next >= job.pass.End {
		job.scanned = true
		job.next = l.Start()
		if l.Segments()[l.Find(job.next)].Base >= job.pass.End {
			c.endPass(out)
			return
		}
	}

	c.reading = true
	c.read(store.Read{
		TP: job.p.TP(), From: job.next, To: l.Segments()[l.Find(job.next)].End, Bytes: c.readBytes,
		Whole: true, Beyond: true, Cached: true, Background: true,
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

	job := c.job
	job.input = *done
	c.reading = true
	findAborted(s, job.p, done, func(aborted producer.Aborted, code event.Code, out *event.Buf) {
		if mutant.Enabled(mutant.TxnAbortedDisplaces) {
			aborted = nil
		}
		job.pass.Aborted = aborted
		c.reading = false
		if code != event.CodeNone {
			c.endPass(out)
		}
	}, out)
}

// process scans or filters one step's worth of input.
func (c *cleaner) process(ev *event.Event, out *event.Buf) {
	job := c.job
	in := &job.input
	if job.scanned && job.end == 0 && firstBatch(in.Batches).BaseOffset() >= job.limit() {
		c.endPass(out) // A trim has deleted every batch of the range.
		return
	}
	if job.erases() && job.end == 0 && firstBatch(in.Batches).BaseOffset() == job.log.Log().Segments()[0].Base {
		c.endErasure(out) // The log starts inside its first batch.
		return
	}

	for limit := job.pass.Work + cleanerStepBytes; len(in.Batches) > 0 && job.pass.Work < limit; {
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
		job.next = b.NextOffset()
		if !job.scanned && job.next >= job.pass.End {
			in.Batches = nil
		}
	}

	if len(in.Batches) == 0 {
		in.Drop(out)
	}
	if job.scanned {
		c.write(ev, out)
	}
}

// processBatch adds b to the key map during the scan. Afterwards it filters b into the segment being written, which
// it begins if necessary.
func (c *cleaner) processBatch(b record.Batch) error {
	job := c.job
	if !job.scanned {
		return job.pass.Scan(b)
	}
	if job.end == 0 {
		job.base = b.BaseOffset()
		job.end = compact.GroupEnd(job.log.Log(), &job.p.Replica().Assignment().Limits, job.base, job.limit())
		c.store.Rewriter().Begin(job.log, job.base)
	}
	return job.pass.Filter(b, c.emit)
}

// emit receives the batches that the pass keeps.
func (c *cleaner) emit(b record.Batch) {
	c.stats.BytesWritten += uint64(len(b))
	c.store.Rewriter().Add(b)
}

// write writes the filtered batches, and replaces the group of segments once all of it is filtered.
func (c *cleaner) write(ev *event.Event, out *event.Buf) {
	job := c.job
	l := job.log.Log()
	var status store.RewriteStatus
	if job.next < job.end {
		status = c.store.Rewriter().Write(out)
	} else {
		job.pass.Flush(c.emit)
		status = c.store.Rewriter().Commit(job.pass.State(l.Compaction(), job.end, ev.Date()), job.needsDeadline(), out)
	}

	c.writing = status == store.RewritePending
	switch {
	case status == store.RewriteNoSpace:
		c.onNoSpace(ev.Now, out)
	case c.writing || job.next < job.end:
		// The group of segments is not finished yet.
	case job.erases():
		out.Hit("shard/deleted-batches-erased")
		c.endErasure(out)
	case job.end < job.pass.End:
		// The next batch begins another group.
		job.generation = l.Generation()
		job.end = 0
	default:
		out.Hit("shard/compacted")
		c.stats.Passes++
		c.stats.RecordsRemoved += uint64(job.pass.Removed)
		c.progress = true
		c.endPass(out)
	}
}
