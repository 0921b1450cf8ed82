package store

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/store/journal"
)

// Store manages the data directory of one shard or of the metadata log. It is a single-threaded state machine that
// appends its file operations to an event.Buf. The package documentation lists its components.
type Store struct {
	env
	refusal Refusal

	journal  *journal.Journal
	disk     diskIO
	parts    partitionSet
	hard     hardStateWriter
	cache    tailCache
	writer   logWriter
	direct   directWriter
	segments segmentWriter
	indexes  indexer
	ckpt     checkpointer
	reader   logReader
	scrub    scrubber
	patcher  patcher
	rewriter Rewriter
	retain   retainer
	mover    consolidator
	refused  appendRefusal
	probe    diskProbe
	recovery *recovery // nil before Open and once recovery has ended
}

// New returns a store that does no I/O until Open.
func New(cfg Config) *Store {
	alloc := cfg.Alloc
	cfg.Alloc = func(size int) *event.Buffer {
		b := alloc(size)
		b.Owner = cfg.Machine
		return b
	}
	s := &Store{env: env{cfg: cfg}}
	s.journal = journal.New(journal.Config{
		Store: cfg.Machine, ChunkSize: cfg.ChunkSize, MaxChunks: cfg.MaxChunks, MaxFrame: cfg.MaxFrame,
		InFlight: cfg.InFlight, Writing: cfg.Writing, Reserve: cfg.Reserve, SealAfter: cfg.SealAfter, Alloc: cfg.Alloc,
		PackFrames: cfg.PackFrames, FillBytes: cfg.FillBytes, NextIO: s.disk.nextID,
	})
	s.wire()
	return s
}

// State returns the lifecycle state.
func (s *Store) State() State { return s.state }

// Refusal returns why the store is Refused, Failed or ReadOnly, with the halt code for the broker.
func (s *Store) Refusal() Refusal { return s.refusal }

// OnIO handles the completion of one of the store's file operations.
func (s *Store) OnIO(ev *event.Event, out *event.Buf) {
	s.now = ev.Now
	if !s.holdFailedRead(ev) {
		s.complete(ev, out)
	}
}

// complete passes the result of an operation to the component that has started it.
func (s *Store) complete(ev *event.Event, out *event.Buf) {
	if then, ok := s.disk.takeCompletion(ev); ok {
		if s.state != Failed && s.state != Refused {
			then(ev, out)
		}
	} else if s.state != Failed && s.state != Refused && !s.journal.OnIO(ev, out) {
		invariant.Violated("S-9: completion for unknown operation %x", uint64(ev.IO))
	}
	s.advance(out)
}

// OnTick runs the timers that are due at now.
func (s *Store) OnTick(now event.Time, out *event.Buf) {
	s.now = now
	s.releaseFailedReads(out)
	if s.ckpt.isCapturing() {
		s.ckpt.captureNext(s.cfg.ImageStep)
	}
	if (s.state == Ready || s.state == Stopping) && !s.ckpt.final || s.isStartingIncarnation() {
		s.journal.OnTick(now, out)
	}
	if now >= s.ckpt.eraser.nextDeadline() {
		s.ckpt.eraser.advance(out)
	}
	if now >= s.highWaterDeadline() {
		s.writer.stageHighWatermarks()
		s.writer.hwDirtyAt = now
	}
	s.advance(out)
}

// isStartingIncarnation reports whether recovery is starting the new journal, which needs ticks to retry on a full
// disk (DISK7).
func (s *Store) isStartingIncarnation() bool {
	return s.state == Opening && s.recovery != nil && s.recovery.phase == recoveryStartingJournal
}

// EndTurn ends an event-loop iteration with a group commit. The staged entries are submitted as one journal frame,
// now or as soon as the limit on frames in flight allows.
func (s *Store) EndTurn(now event.Time, out *event.Buf) {
	s.now = now
	s.writer.stampInFlight()
	if s.state == Ready || s.state == Stopping {
		appended := s.writer.staged || len(s.direct.runs.open) > 0
		if appended && s.journal.CanSubmit() {
			s.direct.closeRuns(out)
			if s.writer.staged && s.state == Ready && s.AppendCapacity() > 0 {
				s.writer.stageHighWatermarks()
			}
			s.writer.staged = false
		}
		s.journal.EndTurn(now, out)
		if appended && s.state == Ready && s.AppendCapacity() <= 0 {
			out.Hit("store/throttled")
		}
	}
	s.advance(out)
}

// NextDeadline returns when OnTick must next be called.
func (s *Store) NextDeadline() event.Time {
	due := min(s.nextWriteDeadline(), s.disk.nextDeadline(), s.scrub.nextDeadline(), s.mover.nextDeadline(),
		s.patcher.recheck.nextDeadline())
	if s.state == Ready || s.state == ReadOnly || s.state == Stopping {
		// Windows of chunks expire, and followers read after the store's turn has ended.
		due = min(due, max(s.reader.cache.nextEviction(), s.now))
	}
	return due
}

func (s *Store) nextWriteDeadline() event.Time {
	if s.isStartingIncarnation() {
		return s.journal.NextDeadline()
	}
	if s.state != Ready && s.state != Stopping || s.ckpt.final {
		return event.Never // only I/O completions make progress
	}
	// An entry can be staged after the turn's frame was submitted, as when a checkpoint begins at the end of the turn.
	if s.ckpt.isCapturing() || s.writer.staged && s.journal.CanSubmit() {
		return s.now
	}
	return min(s.journal.NextDeadline(), s.hard.nextDeadline(), s.ckpt.nextDeadline(), s.ckpt.eraser.nextDeadline(),
		s.highWaterDeadline())
}

// appendOverhead is the journal space kept for entries that may accompany a batch: a block prefix and a roll.
const appendOverhead = 2 * event.BlockSize

// AppendCapacity returns how many bytes of batches may be appended now. While it is not positive, the caller must
// delay produce requests.
func (s *Store) AppendCapacity() int64 {
	return s.writer.capacity()
}

// AppendCapacityAfterReset is AppendCapacity for a batch whose partition is first deleted and recreated in the same
// step. Any batch up to MaxBatch eventually fits.
func (s *Store) AppendCapacityAfterReset() int64 { return s.writer.capacityAfter(3) } // delete, create, epoch start

// InheritCapacity returns how many bytes of derived state fit in one frame with such a reset and a batch of the given
// size.
func (s *Store) InheritCapacity(batch int) int { return int(s.writer.capacityAfter(4)) - batch }

// AppendCapacityFor is AppendCapacity for the total size of the given number of batches.
func (s *Store) AppendCapacityFor(batches int64) int64 {
	return s.AppendCapacity() - (batches-1)*(appendOverhead+journal.EntryOverhead)
}

// MaxBatch returns the size in bytes of the largest batch that fits in a journal frame. Larger batches need
// PrepareAppend.
func (s *Store) MaxBatch() int64 {
	return s.writer.maxBatch()
}

// NeedsEndTurn reports whether the store may have work or results that NextDeadline does not show. If it has none, the
// caller may call SkipEndTurn instead of EndTurn.
func (s *Store) NeedsEndTurn() bool {
	queued := len(s.direct.runs.open) + len(s.segments.queue) + len(s.reader.queued) + s.disk.queuedRetries()
	results := len(s.writer.flushed) + len(s.reader.completed) + len(s.patcher.completed)
	return s.state == Opening || s.stopRequested || s.writer.staged || queued+results > 0 ||
		s.journal.NeedsEndTurn() || s.ckpt.mayHaveWork() || s.indexes.cache.exceedsLimit() ||
		s.mustReleasePreallocated()
}

// SkipEndTurn ends a turn that has left no work. It only advances the store's clock, which appends and reads use, and
// records the time of the turn's appends, so that it leaves the store in the same state as EndTurn would.
func (s *Store) SkipEndTurn(now event.Time) {
	s.now = now
	s.writer.stampInFlight()
}

// advance lets each component make progress after an event. The order of the calls determines the order of effects.
func (s *Store) advance(out *event.Buf) {
	if s.state == Refused || s.state == Failed || s.state == Stopped {
		return
	}
	if len(s.reader.queued) > 0 {
		s.reader.resumeQueued(out)
	}
	if s.state != ReadOnly {
		s.advanceWrites(out)
	} else {
		s.disk.check.run(&s.disk, out)
	}
	if s.now >= s.reader.cache.nextEviction() || s.state == Stopped {
		s.reader.cache.evict(out)
	}
	if s.indexes.cache.exceedsLimit() {
		s.indexes.cache.evict(out)
	}
	if s.refused.valid {
		s.expireRefusal()
	}
	if s.recovery != nil {
		s.recovery.checkEffects(out)
	}
}

// advanceWrites is the part of advance that a read-only store skips. It runs several times in each turn and usually
// finds nothing to do, so it calls only the components that have work.
func (s *Store) advanceWrites(out *event.Buf) {
	if failed, reason := s.journal.Failed(); failed {
		s.fail("journal: "+reason, out)
		return
	}
	if s.stopRequested && s.isStartingIncarnation() && s.journal.Starved() {
		s.abortStop(s.dir(event.DirJournal))
		return
	}
	s.disk.retryAfterNoSpace(out)
	if s.segments.hasSpares && s.disk.isShortOfSpace() {
		s.segments.releaseSpares(out)
	}
	if s.mustReleasePreallocated() {
		s.segments.releasePreallocated(out)
	}
	if s.recovery != nil {
		s.recovery.run(out)
	}
	if s.state == Ready || s.state == Stopping {
		if len(s.writer.inFlight)+len(s.writer.unproven) > 0 {
			s.writer.advanceFlushed(out)
		}
		if len(s.writer.trims) > 0 {
			s.writer.advanceTrims(out)
		}
		if len(s.parts.deleted) > 0 {
			s.segments.advanceDeletions(out)
		}
		if !s.ckpt.final { // the final checkpoint saves all of these
			s.hard.maybeSaveBound(out)
			s.hard.maybeSaveChunkCount(out)
			if seq, ok := s.journal.Unsealable(); ok {
				s.hard.proveNow(seq, out)
			}
		}
		s.mover.advance(out)
		if s.disk.reserve.wrongSize || s.disk.needsReserve() {
			s.disk.maintainReserve(out)
		}
		if s.ckpt.mayBegin() {
			s.ckpt.maybeBegin(out)
		}
		if s.stopRequested || s.state == Stopping {
			s.advanceStop(out)
		}
	}
	if s.ckpt.phase == checkpointWriting {
		s.ckpt.advance(out)
	}
	if len(s.segments.queue) > 0 {
		s.segments.advance(out)
	}
	if s.cfg.ScrubPeriod != 0 && s.now >= s.scrub.dueAt {
		s.scrub.advance(out)
	}
	if s.parts.damageChanges > 0 {
		s.patcher.recheck.advance(out)
	}
	if s.ckpt.finalDone {
		s.maybeFinishStop(out)
	}
	if invariant.Expensive {
		s.parts.checkInvariants()
	}
}
