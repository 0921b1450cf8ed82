package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/journal"
	"github.com/highwater-log/highwater/core/mutant"
)

// checkpointPhase is how far the checkpoint under way has come. Each step waits for the one before it:
//
//	writing   the image is taken (imaging.go), and every byte that it speaks of is being written to its segment, partial
//	          blocks included
//	syncing   SyncFs makes these bytes, and the files and cuts of before, durable
//	saving    the image goes to the older copy, and is synced; sidecar and hard state learn its generation
//	          then the journal may reuse what the image covers (S-5)
type checkpointPhase uint8

const (
	checkpointIdle checkpointPhase = iota
	checkpointWriting
	checkpointSyncing
	checkpointSaving
)

// checkpoint is the one under way. Its image speaks of the moment when it begins, so a load that never pauses cannot delay its end:
// only the bytes of then are waited for.
type checkpointer struct {
	*env
	journal *journal.Journal
	disk    *diskIO
	parts   *partitionSet
	hard    *hardStateWriter
	writer  interface {
		lastStaged() uint64
	}
	direct interface {
		closeRuns(out *event.Buf)
		referencedBytes() int64
		releaseReferenced(n int64)
	}
	segments interface {
		enqueue(p *Partition)
	}
	indexes interface {
		scheduleSave(p *Partition, f *segmentFile)
	}

	phase        checkpointPhase
	nextCopy     int    // the copy that the next image goes to: never the one that is relied on
	generation   uint64 // of the last durable one
	seq          uint64 // the image covers every frame below it, and of it what count says
	last         uint64 // the last frame that the image has anything of
	capture      imageCapture
	image        []byte // in its envelope, once it is whole
	directBytes  int64  // bytes that direct entries in the image refer to
	pendingFiles int    // files with bytes that are not written
	awaited      []*segmentFile
	restart      bool // a truncation or deletion spoilt the image: begin anew
	final        bool // of a store that stops
	finalDone    bool // and it is durable
	begun        bool // one was begun, and nobody was told yet

	dirtySince  event.Time    // time of the oldest entry that no checkpoint covers; Never if none
	releasedSeq uint64        // the journal may overwrite frames below this
	recovery    recoveryHooks // set only during the checkpoint that ends recovery
}

// maybeCheckpoint begins a checkpoint when the journal is full enough, or its oldest news old enough.
func (c *checkpointer) maybeBegin(out *event.Buf) {
	if c.final || c.phase != checkpointIdle || c.dirtySince == event.Never && !c.restart {
		return
	}
	used, all := c.journal.Occupied()+c.direct.referencedBytes(), c.journal.Capacity()
	full := used*100 >= all*int64(c.cfg.CheckpointAt) || all-used <= c.cfg.Reserve+2*int64(c.cfg.MaxFrame)
	if !full && c.state == Stopping {
		return // the last one covers it all
	}
	old := c.restart || c.now >= c.dirtySince+c.cfg.CheckpointAge
	if mutant.Enabled(mutant.VariantCheckpointOften) {
		old = true
	}
	if !full && !old || c.parts.blocksCheckpoint() {
		return
	}
	if full {
		out.Hit("store/checkpoint-by-occupancy")
	} else {
		out.Hit("store/checkpoint-by-age")
	}
	c.begin(out)
	c.begun = c.phase != checkpointIdle
}

// TakeCheckpointBegun reports whether the store has begun a checkpoint by its own decision since the last call. It will have
// the file system flushed, which costs about as much for many stores as for one.
func (s *Store) TakeCheckpointBegun() bool {
	begun := s.ckpt.begun
	s.ckpt.begun = false
	return begun
}

// Join begins a checkpoint along with that of another store, if it is at least half due.
func (s *Store) Join(now event.Time, out *event.Buf) {
	s.now = now
	if s.state != Ready || !s.ckpt.isHalfDue() {
		return
	}
	out.Hit("store/checkpoint-joined")
	s.ckpt.begin(out)
	s.advance(out)
}

// unsettled reports whether the state is on its way between two truths, so that no image of it can be taken.
func (ps *partitionSet) blocksCheckpoint() bool {
	for _, p := range ps.live {
		if p.derivedStale || p.hasUnresolvedTruncation() || ps.hasPendingDeletion(p.tp) {
			return true
		}
	}
	return false
}

// beginCheckpoint begins the image. The last frame with an entry may still be open: then it is covered by count, and
// those below it whole.
func (c *checkpointer) begin(out *event.Buf) {
	if c.parts.blocksCheckpoint() {
		return
	}
	c.direct.closeRuns(out)
	c.phase, c.restart, c.seq, c.last = checkpointWriting, false, c.writer.lastStaged(), c.writer.lastStaged()
	if c.state == Opening {
		c.seq++
	} else if durable := c.journal.Durable(); c.seq < durable {
		c.seq = durable // what lies between are the journal's own seals
	}
	c.directBytes = c.direct.referencedBytes()
	c.dirtySince = event.Never
	c.beginCapture()
}

// aim has everything of p written, and remembers that the journal may lose the prefix of its partial block.
func (c *checkpointer) scheduleWrites(p *Partition) {
	p.hwRecorded = p.hw
	for _, f := range p.busy {
		f.target = max(f.target, f.size)
		if c.final && !f.exact && f.length != f.finalLength() {
			f.exact = true
		}
		c.indexes.scheduleSave(p, f)
		if f.reachedTarget() {
			continue
		}
		f.awaited = true
		c.pendingFiles++
		c.awaited = append(c.awaited, f)
		c.segments.enqueue(p)
	}
	p.needPrefix = p.active().size%event.BlockSize != 0
}

// countDone is told of every operation of a segment's file that ended well.
func (c *checkpointer) noteFileProgress(p *Partition, f *segmentFile) {
	if f.awaited && f.reachedTarget() {
		f.awaited = false
		c.pendingFiles--
	}
}

// spoil gives up a checkpoint whose image speaks of bytes of p that will never be written. One that does not wait for p
// any more goes on: whatever happens to p now is in a frame behind the image.
func (c *checkpointer) abortIfWaitingFor(p *Partition, out *event.Buf) {
	if c.phase != checkpointWriting || !slices.ContainsFunc(p.files, func(f *segmentFile) bool { return f.awaited }) {
		return
	}
	out.Hit("store/checkpoint-spoilt")
	for _, f := range c.awaited {
		f.awaited = false
	}
	c.phase, c.pendingFiles, c.awaited, c.restart = checkpointIdle, 0, nil, true
	c.capture, c.image = imageCapture{}, nil
}

// advanceCheckpoint goes on from writing to syncing once the image is whole, all its bytes are written and all its frames durable:
// it must not say more than the journal does.
func (c *checkpointer) advance(out *event.Buf) {
	if c.phase != checkpointWriting || c.capture.active || c.pendingFiles > 0 {
		return
	}
	if c.state != Opening && c.last >= c.journal.Durable() {
		c.journal.Demand(c.last, c.now, out)
		if c.journal.Stuck(c.last) {
			invariant.Violated("S-12: the checkpoint that would free the ring waits for frame %d, which has no place in it",
				c.last)
		}
		return
	}
	c.phase, c.awaited = checkpointSyncing, nil
	if mutant.Enabled(mutant.CountVolatile) {
		if c.state == Opening {
			c.saveImage(out)
			return
		}
	}
	if mutant.Enabled(mutant.CheckpointUnsynced) {
		if c.state != Opening {
			c.saveImage(out)
			return
		}
	}
	c.disk.syncFs(c.saveImage, out)
}

// saveImage makes the image the newest one.
func (c *checkpointer) saveImage(out *event.Buf) {
	c.phase = checkpointSaving
	if mutant.Enabled(mutant.ReuseEarly) {
		if c.state != Opening {
			c.releaseFrames(out)
		}
	}
	image, change := c.image, c.updateHardState
	if c.image = nil; c.state == Opening {
		change = c.recovery.recordNewIncarnation
	}
	c.publish(image, change, c.finish, out)
}

// checkpointed is the change of the hard state that comes with a checkpoint.
func (c *checkpointer) updateHardState(h *Hard) {
	h.Super.Durable = c.hard.durableBound()
	h.Clean = c.final
}

// publish writes an image over the older copy, into both halves of it (halves.go): first the copy, then one slot of the
// sidecar, then the hard state, then the sidecar's other slot, each durable before the next. A crash in between leaves them one
// generation apart in exactly this order, which judge knows.
func (c *checkpointer) publish(image []byte, change func(*Hard), then func(*event.Buf), out *event.Buf) {
	generation := c.generation + 1
	file := event.File{Kind: event.FileCheckpoint, Store: c.cfg.Machine, Base: int64(c.nextCopy)}
	published := func(out *event.Buf) {
		c.generation, c.nextCopy = generation, 1-c.nextCopy
		then(out)
	}
	announce := func(out *event.Buf) {
		c.hard.prepareSidecar(generation, func(out *event.Buf) {
			c.hard.save(func(h *Hard) {
				h.Generation = generation
				change(h)
			}, func(out *event.Buf) { c.hard.commitSidecar(published, out) }, out)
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

// endCheckpoint lets go of what the checkpoint covers.
func (c *checkpointer) finish(out *event.Buf) {
	c.phase = checkpointIdle
	switch {
	case c.state == Opening:
		c.recovery.beginIncarnation(out)
	case c.final:
		c.finalDone = true
	default:
		c.releaseFrames(out)
	}
}

// reuse frees the frames that the checkpoint covers (WAL6).
func (c *checkpointer) releaseFrames(out *event.Buf) {
	durable := c.phase == checkpointIdle
	if mutant.Enabled(mutant.ReuseEarly) {
		durable = true
	}
	if !durable {
		invariant.Violated("S-5: frames below %d are freed by a checkpoint that is not durable", c.seq)
	}
	c.releasedSeq = c.seq
	c.direct.releaseReferenced(c.directBytes)
	c.directBytes = 0
	c.journal.Reuse(c.seq)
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

// isFinal reports whether the last checkpoint of a clean stop has begun.
func (c *checkpointer) isFinal() bool { return c.final }

// firstRetainedSeq returns the first frame that the journal must not overwrite.
func (c *checkpointer) firstRetainedSeq() uint64 { return c.releasedSeq }

// beginFinal closes the journal and begins the last checkpoint of a clean stop.
func (c *checkpointer) beginFinal(out *event.Buf) {
	c.final = true
	c.journal.Close(out)
	c.begin(out)
}

// isHalfDue reports whether the next checkpoint has reached half of its age or occupancy threshold.
func (c *checkpointer) isHalfDue() bool {
	if c.phase != checkpointIdle || c.dirtySince == event.Never {
		return false
	}
	used, all := c.journal.Occupied(), c.journal.Capacity()
	return c.now >= c.dirtySince+c.cfg.CheckpointAge/2 || used*200 >= all*int64(c.cfg.CheckpointAt)
}

// nextDeadline returns when the next checkpoint is due by age.
func (c *checkpointer) nextDeadline() event.Time {
	if c.phase != checkpointIdle || c.dirtySince == event.Never {
		return event.Never
	}
	due := c.dirtySince + c.cfg.CheckpointAge
	if due <= c.now && c.parts.blocksCheckpoint() {
		return event.Never // an I/O completion will unblock it
	}
	return due
}

// restore continues from the checkpoint that recovery found on disk.
func (c *checkpointer) restore(v *validation) {
	c.generation = v.hard.Generation
	if v.image != nil {
		c.generation = max(c.generation, v.image.generation)
		c.nextCopy = 1 - v.copy
	}
}

// recoveryHooks connects the checkpoint that ends recovery to the start of the next journal incarnation.
type recoveryHooks interface {
	recordNewIncarnation(h *Hard)    // applied to the hard state that publishes the checkpoint
	beginIncarnation(out *event.Buf) // called once the checkpoint is durable
}

// beginForRecovery begins the checkpoint that ends recovery.
func (c *checkpointer) beginForRecovery(hooks recoveryHooks, out *event.Buf) {
	c.recovery = hooks
	c.begin(out)
}

// endRecovery switches to a new, empty journal incarnation that starts at frame first.
func (c *checkpointer) endRecovery(first uint64) {
	c.recovery = nil
	c.releasedSeq, c.dirtySince = first, event.Never
}
