package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store/journal"
)

// checkpointPhase is the progress of the current checkpoint. The phases are strictly sequential:
//
//	writing   capture the image, and write all bytes that it covers to their segments, including partial blocks
//	syncing   SyncFs makes those bytes durable, along with earlier file creations and truncations
//	saving    write and sync the image over the older copy, then record its generation in the identity file and
//	          the hard state; only then may the journal reuse the covered frames (S-5)
type checkpointPhase uint8

const (
	checkpointIdle checkpointPhase = iota
	checkpointWriting
	checkpointSyncing
	checkpointSaving
)

// checkpointer periodically saves an image of all partitions' log state, so that the journal can reuse its space. The
// image describes the moment at which the checkpoint began, and only the bytes appended by then are awaited.
// Continuous load therefore cannot keep a checkpoint from finishing.
type checkpointer struct {
	*env
	journal  *journal.Journal
	disk     *diskIO
	parts    *partitionSet
	hard     *hardStateWriter
	writer   *logWriter
	direct   *directWriter
	segments *segmentWriter
	indexes  *indexer
	retain   *retainer
	eraser   *eraser

	phase        checkpointPhase
	nextCopy     int    // file to write next; never the one that recovery relies on
	generation   uint64 // generation of the last durable checkpoint
	requested    uint64 // generation that obsolete segments wait for (segmentFile.keepUntil)
	expedited    uint64 // checkpoints up to this generation begin without delay
	seq          uint64 // the image covers all frames below seq, and part of frame seq
	last         uint64 // last frame from which the image includes any entry
	capture      imageCapture
	scratch      *[event.BlockSize]byte // for Partition.image; nil until first used
	image        []byte                 // encoded image, once the capture is complete
	directBytes  int64                  // bytes of direct writes that the image covers
	pendingFiles int                    // awaited files that have not reached their target
	awaited      []*segmentFile
	restart      bool // a truncation or deletion aborted the checkpoint
	final        bool // this is the last checkpoint of a clean stop
	finalDone    bool // the final checkpoint is durable
	begun        bool // for TakeCheckpointBegun

	dirtySince  event.Time // time of the oldest entry that no checkpoint covers; Never if none
	releasedSeq uint64     // the journal may overwrite frames below this
}

// maybeBegin begins a checkpoint if the journal is full enough or its oldest uncovered entry is old enough.
func (c *checkpointer) maybeBegin(out *event.Buf) {
	if !c.mayBegin() {
		return
	}
	full, old := c.isJournalFull(), c.now >= c.dueAt()
	if mutant.Enabled(mutant.VariantCheckpointOften) {
		old = old || c.state != Stopping
	}
	if !full && !old || c.parts.blocksCheckpoint() {
		return
	}
	switch {
	case full:
		out.Hit("store/checkpoint-by-occupancy")
	case c.mustFreeJournal():
		out.Hit("store/checkpoint-frees-small-journal")
	default:
		out.Hit("store/checkpoint-by-age")
	}
	c.begin(out)
	c.begun = c.phase != checkpointIdle
}

// isJournalFull reports whether the journal holds enough for a checkpoint.
func (c *checkpointer) isJournalFull() bool {
	used, capacity := c.journal.Occupied()+c.direct.referenced, c.journal.Capacity()
	covered := used
	if c.retain.deferring { // count only full chunks, since the batches in the last one have to be copied
		covered = int64(c.journal.Retainable(c.writer.lastSeq).Len())*c.cfg.ChunkSize + c.direct.referenced
	}
	return covered*100 >= capacity*int64(c.cfg.CheckpointAt) || capacity-used <= c.cfg.Reserve+2*int64(c.cfg.MaxFrame)
}

// TakeCheckpointBegun reports whether the store has begun a checkpoint on its own since the last call. A checkpoint
// syncs the whole file system, so other stores can share the cost through JoinCheckpoint.
func (s *Store) TakeCheckpointBegun() bool {
	begun := s.ckpt.begun
	s.ckpt.begun = false
	return begun
}

// JoinCheckpoint begins a checkpoint alongside another store's, if one is at least half due.
func (s *Store) JoinCheckpoint(now event.Time, out *event.Buf) {
	s.now = now
	if s.state != Ready || !s.ckpt.isHalfDue() {
		return
	}
	out.Hit("store/checkpoint-joined")
	s.ckpt.begin(out)
	s.advance(out)
}

// begin starts a checkpoint. The last frame with an entry may still be open, so the image records how many of that
// frame's entries it covers for each partition.
func (c *checkpointer) begin(out *event.Buf) {
	if c.parts.blocksCheckpoint() {
		return
	}
	if c.phase != checkpointIdle {
		invariant.Violated("S-28: a checkpoint begins while checkpoint %d is in phase %d", c.generation+1, c.phase)
	}
	c.direct.closeRuns(out)
	c.phase, c.restart, c.seq, c.last = checkpointWriting, false, c.writer.lastSeq, c.writer.lastSeq
	if durable := c.journal.Durable(); c.seq < durable {
		c.seq = durable // the frames in between are only seals
	}
	c.directBytes = c.direct.referenced
	chunks := c.retain.beginCheckpoint(c.generation+1, c.seq, c.dirtySince, out)
	c.dirtySince = event.Never
	c.beginCapture(chunks)
}

// scheduleWrites makes the checkpoint wait until all current bytes of p are written. The checkpoint will release the
// frames that hold the partial last block, so the next append must journal that block again.
func (c *checkpointer) scheduleWrites(p *Partition) {
	p.hwRecorded = p.hw
	for _, f := range p.busy {
		f.RequestAll()
		mayChange := f.busy || f.Written() < f.Size()
		if c.final && (mayChange || f.Length() != f.FinalLength()) {
			f.exact = true
		}
		c.indexes.scheduleSave(p, f)
		if f.reachedTarget() || c.state == Opening { // Recovery has written all, and must not truncate yet (S-31).
			continue
		}
		f.awaited = true
		c.pendingFiles++
		c.awaited = append(c.awaited, f)
		c.segments.enqueue(p)
	}
	p.needPrefix = p.active().Size()%event.BlockSize != 0
}

// noteFileProgress is called after every operation on f, since any of them may bring it to its target.
func (c *checkpointer) noteFileProgress(f *segmentFile) {
	if f.reachedTarget() {
		c.stopWaitingFor(f)
	}
}

// waitsFor reports whether a checkpoint is waiting for bytes of p.
func (c *checkpointer) waitsFor(p *Partition) bool {
	return c.phase == checkpointWriting && slices.ContainsFunc(p.files, func(f *segmentFile) bool { return f.awaited })
}

// abortIfWaitingFor aborts the checkpoint if it waits for bytes of p, which a truncation or deletion is about to
// discard. Otherwise the checkpoint stays valid, because the change is journaled after its image.
func (c *checkpointer) abortIfWaitingFor(p *Partition, out *event.Buf) {
	if !c.waitsFor(p) {
		return
	}
	out.Hit("store/checkpoint-invalidated")
	for _, f := range c.awaited {
		f.awaited = false
	}
	c.phase, c.pendingFiles, c.awaited, c.restart = checkpointIdle, 0, nil, true
	c.capture, c.image = imageCapture{}, nil
}

// advance moves from writing to syncing once the image is captured, its bytes are written and its frames are durable.
// A checkpoint must not contain anything that the journal could still lose.
func (c *checkpointer) advance(out *event.Buf) {
	if c.phase != checkpointWriting || c.capture.active || c.pendingFiles > 0 || c.retain.indexWrites > 0 {
		return
	}
	if c.last >= c.journal.Durable() {
		c.journal.ForceSubmit(c.last, c.now, out)
		if c.journal.Stuck(c.last) {
			invariant.Violated(
				"S-12: deadlock: the checkpoint waits for frame %d, which does not fit in the full journal",
				c.last)
		}
		return
	}
	if invariant.Expensive && slices.ContainsFunc(c.awaited, func(f *segmentFile) bool { return f.awaited }) {
		invariant.Violated("S-29: checkpoint %d syncs before all of its segments are written", c.generation+1)
	}
	c.phase, c.awaited = checkpointSyncing, nil
	if mutant.Enabled(mutant.CheckpointUnsynced) {
		c.saveImage(out)
		return
	}
	c.disk.syncFs(c.saveImage, out)
}

// saveImage enters the saving phase.
func (c *checkpointer) saveImage(out *event.Buf) {
	c.phase = checkpointSaving
	if mutant.Enabled(mutant.ReuseEarly) {
		c.releaseFrames(out)
	}
	image := c.image
	c.image = nil
	c.publish(image, c.updateHardState, c.finish, out)
}

// updateHardState is the hard state change that accompanies a checkpoint.
func (c *checkpointer) updateHardState(h *HardState) {
	h.Super.Durable = c.hard.durableBound()
	h.Clean = c.final
}

// checkpointFile returns the name of checkpoint file i, which is 0 or 1 unless a reshard has staged it.
func (e *env) checkpointFile(i int) event.File {
	return event.File{Kind: event.FileCheckpoint, Store: e.cfg.Machine, Base: int64(i)}
}

// publish makes image the current checkpoint. It writes it durably to the older checkpoint file, and then records its
// generation.
func (c *checkpointer) publish(image []byte, change func(*HardState), then func(*event.Buf), out *event.Buf) {
	generation, file := c.generation+1, c.checkpointFile(c.nextCopy)
	announce := func(out *event.Buf) {
		c.hard.publish(generation, change, func(out *event.Buf) {
			c.generation, c.nextCopy, c.retain.sets.Changed = generation, 1-c.nextCopy, true
			then(out)
		}, out)
	}
	c.disk.writeMirrored(file, image, func(out *event.Buf) {
		if mutant.Enabled(mutant.ImageUnsynced) {
			announce(out)
			return
		}
		c.disk.syncFile(file, announce, out)
	}, out)
}

// finish runs once the checkpoint is published.
func (c *checkpointer) finish(out *event.Buf) {
	c.phase, c.finalDone = checkpointIdle, c.final
	if !c.final {
		c.releaseFrames(out)
		c.releaseObsolete()
		c.finishRepairs()
		if c.journal.NeedsRelease(c.cfg.MaxFrame) {
			c.markDirty() // The checkpoint has kept the active chunk, without which a large batch may not fit.
		}
	}
}

// releaseFrames lets the journal reuse the frames that the checkpoint covers (WAL6).
func (c *checkpointer) releaseFrames(out *event.Buf) {
	durable := c.phase == checkpointIdle
	if mutant.Enabled(mutant.ReuseEarly) {
		durable = true
	}
	if !durable {
		invariant.Violated("S-5: frames below %d released before their checkpoint is durable", c.seq)
	}
	c.releasedSeq = c.seq
	c.direct.referenced -= c.directBytes
	c.directBytes = 0
	if c.journal.IsRecycling() {
		c.eraser.noteRemoval()
	}
	c.journal.Reuse(c.seq)
	if c.seq >= c.journal.Submitted() && c.journal.Occupied() > 0 { // finish would repeat the checkpoint forever.
		invariant.Violated("S-32: a checkpoint covers all frames, but %d bytes stay in use", c.journal.Occupied())
	}
	c.parts.pruneDeletions(c.seq)
}

// markDirty records that the journal has an entry that no checkpoint covers.
func (c *checkpointer) markDirty() {
	if c.dirtySince == event.Never {
		c.dirtySince = c.now
	}
}

// stopWaitingFor removes f from the files that the current checkpoint waits for.
func (c *checkpointer) stopWaitingFor(f *segmentFile) {
	if f.awaited {
		f.awaited = false
		c.pendingFiles--
	}
}

// beginFinal closes the journal and begins the last checkpoint of a clean stop.
func (c *checkpointer) beginFinal(out *event.Buf) {
	c.final = true
	c.journal.Close(out)
	c.begin(out)
}

// isHalfDue reports whether the next checkpoint has reached half of its age or occupancy threshold.
func (c *checkpointer) isHalfDue() bool {
	if c.phase != checkpointIdle || c.dirtySince == event.Never || c.retain.deferring {
		return false
	}
	used, capacity := c.journal.Occupied(), c.journal.Capacity()
	return c.now >= c.dirtySince+c.cfg.CheckpointAge/2 || used*200 >= capacity*int64(c.cfg.CheckpointAt)
}

// dueAt returns when the next checkpoint must begin, however little the journal holds. mayBegin must be true.
func (c *checkpointer) dueAt() event.Time {
	switch {
	case c.generation < c.expedited, c.generation < c.requested && (c.state == Stopping || c.disk.isFull()):
		return c.now
	case c.state == Stopping:
		return event.Never // The final checkpoint will cover everything.
	case c.restart, c.disk.exceedsReserve(c.parts.unwritten), c.mustFreeJournal():
		return c.now
	}
	return c.dirtySince + c.cfg.CheckpointAge
}

// mustFreeJournal reports whether appends will soon wait for a journal that cannot grow. A whole frame would be too
// much to ask for: where a chunk holds only one, every append would then cost a checkpoint.
func (c *checkpointer) mustFreeJournal() bool {
	if mutant.Enabled(mutant.SmallJournalNotFreed) {
		return false
	}
	return c.journal.NeedsRelease(c.cfg.MaxFrame / 2)
}

// nextDeadline returns when maybeBegin must be called.
func (c *checkpointer) nextDeadline() event.Time {
	if !c.mayBegin() {
		return event.Never
	}
	due := c.dueAt()
	if c.isJournalFull() { // It may have filled, or have been unblocked, after the last call in this turn.
		due = min(due, c.now)
	}
	if due <= c.now && c.parts.blocksCheckpoint() {
		return event.Never // an I/O completion will unblock it
	}
	return due
}

// restore continues from the checkpoint that recovery found on disk.
func (c *checkpointer) restore(v *validation) {
	c.generation = v.hard.Generation
	if v.image != nil {
		c.nextCopy = 1 - v.copy
	}
}

// captureRecovered returns the image of the recovered logs, which covers all frames below seq.
func (c *checkpointer) captureRecovered(seq uint64, out *event.Buf) (image []byte) {
	c.seq = seq
	c.beginCapture(c.retain.beginCheckpoint(c.generation+1, seq, c.dirtySince, out))
	image, c.image = c.image, nil
	return image
}

// endRecovery switches to a new, empty journal incarnation that starts at frame first.
func (c *checkpointer) endRecovery(first uint64) {
	c.eraser.noteRemoval() // An earlier process may have left removed records.
	c.releasedSeq, c.dirtySince = first, event.Never
}

// mayHaveWork reports whether the checkpoint may leave the writing phase.
func (c *checkpointer) mayHaveWork() bool {
	return c.phase == checkpointWriting && c.pendingFiles == 0 && !c.capture.active
}

// mayBegin reports whether no checkpoint is in progress and the last one is out of date.
func (c *checkpointer) mayBegin() bool {
	return !c.final && c.phase == checkpointIdle && (c.dirtySince != event.Never || c.restart)
}
