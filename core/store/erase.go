package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store/journal"
)

// maxEraseDelay limits the time from a removal to a round of the eraser. A round writes at most the journal's ring,
// so waiting longer would save little, and the wait starts again with each restart.
const maxEraseDelay = 600 * event.Second

// eraser destroys the copies of removed records that are not part of any log: those in the journal's ring, and those
// that a truncation or a crash has left after the end of a segment. A round follows each removal and each start.
type eraser struct {
	*env
	journal  *journal.Journal
	disk     *diskIO
	parts    *partitionSet
	segments *segmentWriter
	ckpt     *checkpointer

	dueAt     event.Time // of the next round; 0 if nothing was removed since the last one began
	pollAt    event.Time // of the next step of a round; 0 between rounds
	removedIn uint64     // the last frame that may hold a removed record
}

// EraseAfter returns Config.EraseAfter.
func (s *Store) EraseAfter() event.Time { return s.cfg.EraseAfter }

// noteRemoval schedules a round that covers the entries staged so far.
func (e *eraser) noteRemoval() {
	e.removedIn = e.ckpt.writer.lastSeq
	e.schedule()
}

// schedule makes sure that another round follows.
func (e *eraser) schedule() {
	if mutant.Enabled(mutant.JournalNeverErased) {
		return
	}
	if e.dueAt == 0 && e.cfg.EraseAfter > 0 {
		e.dueAt = e.now + min(e.cfg.EraseAfter, maxEraseDelay)
	}
}

func (e *eraser) nextDeadline() event.Time {
	switch {
	case e.state != Ready || e.stopRequested:
		return event.Never
	case e.pollAt != 0:
		return e.pollAt
	case e.dueAt != 0:
		return e.dueAt
	}
	return event.Never
}

// advance begins or continues a round. It must be called at nextDeadline.
func (e *eraser) advance(out *event.Buf) {
	if e.pollAt == 0 {
		e.beginRound(out)
	}
	e.pollAt = e.now + max(e.cfg.CheckpointAge/16, 10*event.Millisecond)
	switch {
	case !e.journal.HasExpired():
		e.pollAt = 0
	case e.disk.isFull(): // The journal's space is needed for the entries that free the disk.
	default:
		needsCheckpoint := e.journal.Erase(e.now, out)
		if needsCheckpoint {
			e.ckpt.markDirty()
		}
	}
}

func (e *eraser) beginRound(out *event.Buf) {
	e.dueAt = 0
	if e.removedIn >= e.journal.Submitted() { // This round cannot cover a frame that is still in memory.
		e.noteRemoval()
	}
	e.journal.Expire()
	for _, p := range e.parts.live {
		e.eraseAfterEnd(p, out)
		sparesRemain := e.segments.expireSpares(p, e.now)
		if sparesRemain {
			e.noteRemoval()
		}
	}
}

// eraseAfterEnd schedules the erasure of what the files of p may hold after their last batches.
func (e *eraser) eraseAfterEnd(p *Partition, out *event.Buf) {
	f := p.active()
	hasExcess := f.Length() > f.UsedLength()
	if len(p.damage) > 0 { // Those bytes may help to repair it.
		if f.unexamined && hasExcess {
			e.noteRemoval()
		}
		return
	}
	if p.hasUnresolvedTruncation() { // The journal may have no space for its last block when the position is known.
		e.noteRemoval()
	}
	if slices.ContainsFunc(p.busy, e.segments.needsExactTruncate) { // The journal had no space for that before.
		e.segments.enqueue(p)
		e.noteRemoval()
	}
	if (f.unexamined || f.Resets() > 0) && hasExcess {
		f.excessBlocks = true
		e.segments.enqueue(p)
	}
	f.unexamined = false
	switch {
	case !f.HasGarbage() || int64(len(f.Partial())) != f.Size()%event.BlockSize:
	case !f.isFullyWritten() || e.segments.writer.capacity() <= 0:
		e.noteRemoval()
	default:
		e.segments.writer.stagePartialBlock(p, f, out)
		f.SuspectPartial()
	}
}

// removeExcessBlocks truncates f to UsedLength. The truncation is durable before any direct write can follow it.
func (sw *segmentWriter) removeExcessBlocks(p *Partition, f *segmentFile, out *event.Buf) {
	out.Hit("store/excess-blocks-removed")
	end := sw.beginOp(p, f)
	file, size := sw.path(p, event.FileSegment, f.base), min(f.Length(), f.UsedLength())
	sw.disk.truncate(file, size, func(out *event.Buf) {
		f.SetLength(size)
		sw.disk.syncFile(file, func(out *event.Buf) {
			f.excessBlocks = false
			end(out)
		}, out)
	}, out)
}
