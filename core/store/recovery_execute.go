package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store/journal"
)

// checkEffects checks S-31 for every file operation of an Opening store, whichever component has emitted it: until its
// checkpoint is published, recovery overwrites, truncates or removes nothing that it has read, unless a durable copy
// exists elsewhere.
func (r *recovery) checkEffects(out *event.Buf) {
	if mutant.Enabled(mutant.InputUnprotected) {
		return
	}
	for i := range out.Effects() {
		e := &out.Effects()[i]
		if r.phase < recoveryPublished && e.File.Store == r.cfg.Machine && !r.sparesInput(e) {
			invariant.Violated("S-31: recovery has not published its checkpoint, and changes its input: %s", e)
		}
	}
}

// sparesInput reports whether a recovery that follows e, or a crash during e, finds all that this one relies on.
func (r *recovery) sparesInput(e *event.Effect) bool {
	changes := []event.Op{
		event.OpCreateFile, event.OpAllocateFile, event.OpWriteFile, event.OpTruncateFile, event.OpRenameFile,
		event.OpRemoveFile,
	}
	switch kind := e.File.Kind; {
	case !slices.Contains(changes, e.Op), r.validated.needsFormat:
		return true
	case r.phase == recoveryPlanning:
		return false
	case kind == event.FileReserve: // It holds no data.
		return true
	case kind == event.FileHardState, kind == event.FileIdentity: // The other slot is the copy.
		return e.Op == event.OpWriteFile && e.Length == slotSize && e.Durable
	case kind == event.FileCheckpoint: // The chosen checkpoint and the journal together have all that the other has.
		return r.validated.image == nil || e.File != r.checkpointFile(r.validated.copy)
	case kind == event.DirTombstone:
		return e.Op == event.OpRemoveFile
	case kind != event.FileSegment && kind != event.FileIndex:
		return false
	case e.Op == event.OpRemoveFile && r.isGarbage(e.File, r.hard.durable.Super.Durable):
		return true
	}
	i, found := r.parts.search(e.File.TP())
	if !found {
		return false
	}
	f := r.parts.live[i].fileNamed(e.File)
	switch {
	case f != nil && e.File.Kind == event.FileIndex: // It is computed from its segment.
		return e.Op == event.OpRemoveFile && !f.indexed && !f.staleIndex
	case f == nil || f.Length() < f.neededOnDisk(): // The length of a short file is the evidence of its damage.
		return false
	case e.Op == event.OpWriteFile:
		written := byteRange{e.Offset, e.Offset + e.Length}
		return written.from >= f.neededOnDisk() && !overlaps(r.directBlocks[e.File], written)
	}
	return e.Op == event.OpCreateFile && !f.exists
}

// syncInput makes durable what recovery has read, which after a process crash may be only in the page cache (WAL10).
func (r *recovery) syncInput(out *event.Buf) { r.disk.syncFs(proceed, out) }

// settleSlots gives all slots of the hard state and the identity file the generation that recovery has chosen. That
// undoes the publication of a checkpoint that had not reached the hard state, and completes one that had. Otherwise a
// slot that is lost or readable again would make the next recovery choose another.
func (r *recovery) settleSlots(out *event.Buf) {
	if !r.validated.unsettled {
		return
	}
	out.Hit("store/recovery-interrupted")
	r.hard.save(func(*HardState) {}, func(out *event.Buf) {
		r.hard.writeIdentity(r.hard.durable.Generation, func(out *event.Buf) {
			r.hard.writeIdentity(r.hard.durable.Generation, proceed, out)
		}, out)
	}, out)
}

// emptyOtherCheckpoint durably empties the checkpoint file that recovery does not use, if it may hold a newer image.
// That image covers blocks that the plan rewrites. If a later recovery used it after a power loss had torn such a
// block, it would skip the frames that restore the block (WAL4). Even an unpublished image could be used: the next
// checkpoint has its generation, and a lost write would leave it in one half.
func (r *recovery) emptyOtherCheckpoint(out *event.Buf) {
	file, other := r.checkpointFile(1-r.validated.copy), &r.contents.images[1-r.validated.copy]
	sync := func(out *event.Buf) { r.disk.syncFs(proceed, out) }
	mayBeNewer := r.validated.older || other.mayHoldNewerImage(r.hard.durable.Generation)
	if mutant.Enabled(mutant.UnreadableImageKept) {
		mayBeNewer = false
	}
	switch {
	case r.validated.image == nil:
	case !other.exists:
		r.disk.create(file, sync, out)
	case mayBeNewer:
		out.Hit("store/checkpoint-discarded")
		if other.image == nil || other.isUnmirrored() {
			out.Audit(event.Audit{
				Request: "recovery discards a checkpoint that it cannot read: " +
					"unless a crash has torn it, check the disk",
				Detail: file.Path() + " is emptied, and the other checkpoint and the journal replace it",
			})
		}
		r.disk.truncate(file, 0, sync, out)
	}
}

// proveFrames records in the hard state that the replayed frames are durable, if the plan asks for that.
func (r *recovery) proveFrames(out *event.Buf) {
	if end := r.plan.provenBelow; end > r.hard.durable.Super.Durable {
		out.Hit("store/recovered-proven")
		r.hard.save(func(h *HardState) { h.Super.Durable = end }, nil, out)
	}
}

func (r *recovery) removeGarbage(*event.Buf) { r.removeFiles(r.plan.garbage) }

func (r *recovery) removeLeftovers(*event.Buf) { r.removeFiles(r.plan.leftovers) }

func (r *recovery) removeFiles(files []event.File) {
	forEach(r, files, maxSegmentOps, func(file event.File, out *event.Buf) { r.disk.remove(file, proceed, out) })
}

// createSegments creates the files that the plan writes to, if they are missing.
func (r *recovery) createSegments(*event.Buf) {
	forEach(r, r.plan.writes, maxSegmentOps, func(w segmentWrite, out *event.Buf) {
		if !w.f.exists {
			r.disk.create(r.pathOf(w.p, event.FileSegment, w.f), func(*event.Buf) {
				w.p.hasDir, w.f.exists, w.f.dirSynced = true, true, true // The checkpoint syncs the directory.
			}, out)
		}
	})
}

// writeSegments makes the writes of the plan, one at a time for each file.
func (r *recovery) writeSegments(*event.Buf) {
	forEach(r, r.plan.writes, maxSegmentOps, r.writeSegment)
}

func (r *recovery) writeSegment(w segmentWrite, out *event.Buf) {
	if len(w.blocks) == 0 {
		return
	}
	p, f, next := w.p, w.f, w.blocks[0]
	memory := r.cfg.Alloc(int(next.to - next.from))
	data, size := memory.Bytes[:next.to-next.from], min(next.to, f.Size())-next.from
	f.copyBytes(data[:size], &p.tail, next.from)
	clear(data[size:])
	r.disk.write(r.pathOf(p, event.FileSegment, f), next.from, data, false, func(out *event.Buf) {
		out.Drop(memory)
		f.Extend(next.to)
		f.Overwrite(next.from, next.to)
		r.writeSegment(segmentWrite{p, f, w.blocks[1:]}, out)
	}, out)
}

// publishCheckpoint syncs the segments, and publishes a checkpoint of the replayed logs. The same save of the hard
// state starts a new incarnation of the journal, which invalidates every old frame, including any after a torn tail.
func (r *recovery) publishCheckpoint(out *event.Buf) {
	for _, w := range r.plan.writes {
		// A direct write that has supplied the last block has also put discarded batches there.
		last := byteRange{floorBlock(w.f.Size()), w.f.Size()}
		hasGarbage := last.from < last.to && overlaps(r.directBlocks[r.pathOf(w.p, event.FileSegment, w.f)], last)
		r.parts.unwritten -= w.f.Unwritten()
		w.f.CompleteRecovery(w.f.bytes(&w.p.tail, last.from, last.to), hasGarbage)
	}
	for _, p := range r.parts.live {
		p.log.Flush(p.log.End())
	}
	first := max(r.recovered.Next, r.validated.firstFrame(), 1)
	image := r.ckpt.captureRecovered(first, out)
	publish := func(out *event.Buf) {
		r.ckpt.publish(image, func(h *HardState) { r.startIncarnation(h, first) }, func(*event.Buf) {
			r.phase, r.recovered.Frames = recoveryPublished, nil
		}, out)
	}
	if mutant.Enabled(mutant.CountVolatile) {
		publish(out)
		return
	}
	r.disk.syncFs(publish, out)
}

func (r *recovery) startIncarnation(h *HardState, first uint64) {
	h.Clean = false
	if mutant.Enabled(mutant.TornFrameReturns) {
		if rec := r.recovered; len(rec.Frames) > 0 {
			h.Super.Durable = rec.Durable
			h.Super.First = rec.Frames[len(rec.Frames)-1].Seq + 1
			return
		}
	}
	h.Super.Incarnation++
	h.Super.First, h.Super.Durable = first, first
	h.Super.ChunkSize, h.Super.Chunks = r.cfg.ChunkSize, 0
}

// zeroUnreadableBlocks overwrites the blocks of the journal that could not be read, to make them readable again.
func (r *recovery) zeroUnreadableBlocks(*event.Buf) {
	var zero func(h journal.Hole, out *event.Buf)
	zero = func(h journal.Hole, out *event.Buf) {
		if h.From < h.To {
			out.Hit("store/ring-rewritten")
			at := h.From
			h.From += event.BlockSize
			r.disk.writePadded(chunkFile(r.cfg.Machine, h.Chunk), at, make([]byte, event.BlockSize), true,
				func(out *event.Buf) { zero(h, out) }, out)
		}
	}
	forEach(r, r.recovered.Unreadable, 1, zero)
}

// startJournal starts the new incarnation, with an empty ring.
func (r *recovery) startJournal(out *event.Buf) {
	super := r.hard.durable.Super
	r.phase = recoveryStartingJournal
	r.writer.lastSeq = super.First - 1
	r.ckpt.endRecovery(super.First)
	r.disk.reserve.missing = r.contents.chunks > 0 && r.disk.reserve.foundSize < r.cfg.DiskReserve
	r.journal.Begin(r.now, super, out)
}

// writeInitialFrames writes the empty frames that start an incarnation, one at a time. Once they are durable, it
// records them, the existence of the journal and its number of chunks in the hard state.
func (r *recovery) writeInitialFrames(out *event.Buf) {
	r.journal.RegisterChunks(r.journal.Chunks())
	r.again = !r.journal.Ready() || r.journal.Durable() < r.hard.durable.Super.First+initialFrames
	switch {
	case !r.again:
		r.phase = recoveryPublished
		bound := r.hard.durableBound()
		r.hard.save(func(h *HardState) { h.HasJournal, h.Super.Durable = true, bound }, nil, out)
	case r.journal.Ready() && r.journal.Open() == r.journal.Durable():
		r.journal.Stage(journal.Entry{Kind: journal.EntrySeal})
		r.journal.EndTurn(r.now, out)
	}
}

// finish hands the partitions to the running store. That cuts sealed segments to their size, saves their indexes and
// removes the directories of deleted partitions, as it would have without the crash.
func (r *recovery) finish(out *event.Buf) {
	for _, p := range r.parts.live {
		p.notePartialTrim(max(r.now, 1)) // The time of that trim is unknown.
		p.active().unexamined = true
		r.cache.admit(p, out)
		r.segments.enqueue(p)
	}
	for _, p := range r.parts.live {
		p.tail.copyReplayed()
	}
	r.becomeReady(out)
}
