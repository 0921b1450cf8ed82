package store

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store/journal"
)

// validateJournal checks that the recovered journal continues the checkpoint. No existing data has been modified yet.
func (r *recovery) validateJournal(rec *journal.Recovery, out *event.Buf) {
	r.recovered = rec
	if rec.Lost != "" {
		r.owner.refuse(event.HaltLost, r.describeJournalLoss(rec), out)
		return
	}
	if m := r.validated.image; r.validated.older && isOverwritten(rec, m.seq) {
		r.owner.refuse(event.HaltLost,
			fmt.Sprintf("checkpoint %d is damaged, and the journal no longer has frame %d, which is needed to "+
				"recover from checkpoint %d. Restore the directory, or give the broker an empty one",
				r.hard.durable.Generation, m.seq, m.generation), out)
		return
	}
	// Recovery reuses the generation of a checkpoint lost to a power loss, so a stale copy can have the right
	// generation. Only its frame number reveals it.
	if m, first := r.validated.image, r.validated.hard.Super.First; m != nil && m.seq < first {
		r.owner.refuse(event.HaltRefused, fmt.Sprintf("its checkpoint ends before frame %d, but its journal starts "+
			"at frame %d: the checkpoint is an older copy. Restore the one that belongs to this journal",
			m.seq, first), out)
		return
	}
	if r.validated.older {
		out.Hit("store/older-checkpoint")
	}
	r.step = recoveryReadingDirect
	r.readDirectEntries(rec, out)
}

// isOverwritten reports whether the journal has reused the space of frame seq. If so, recovery cannot fall back to an
// older checkpoint that replays from seq. The next frame may still list the overwritten entries, but replaying them as
// damage would discard data that is intact in the segments.
func isOverwritten(rec *journal.Recovery, seq uint64) bool {
	switch {
	case rec.Next <= seq:
		return false
	case len(rec.Frames) == 0 || rec.Frames[0].Seq > seq:
		return true
	}
	return len(rec.Damage) > 0 && rec.Damage[0].Seq == seq && rec.Damage[0].Reason == journal.ReasonHeader
}

// describeJournalLoss describes data lost from the journal, and the remedy. An unreadable or missing block after the
// last frame may or may not have held an acknowledged frame, for any partition. Only the operator can give it up.
func (e *env) describeJournalLoss(rec *journal.Recovery) string {
	if missing := rec.Truncated; missing != nil {
		file := event.File{Kind: event.FileChunk, Store: e.cfg.Machine, Base: missing.Chunk}.Path()
		return fmt.Sprintf("%s has %d of %d bytes, and the rest may have held acknowledged records. Restore the "+
			"directory, give the broker an empty one, or discard any such records by running 'truncate -c -s %d %s' "+
			"in the data directory that has the file", file, missing.From, missing.To, missing.To, file)
	}
	if !rec.LossUncertain || len(rec.Unreadable) != 1 {
		return "acknowledged data is missing from its journal: " + rec.Lost +
			". Restore the directory, or give the broker an empty one"
	}
	hole := rec.Unreadable[0]
	file := event.File{Kind: event.FileChunk, Store: e.cfg.Machine, Base: hole.Chunk}.Path()
	atRisk := "It"
	if rec.Torn {
		atRisk = "An earlier frame is torn or corrupt. That frame, all later ones and the block"
	}
	return fmt.Sprintf("%s cannot be read at byte %d, after the last journal frame. %s may hold records "+
		"acknowledged just before the broker stopped. Restore the directory, or discard any such records by running "+
		"this in the data directory: dd if=/dev/zero of=%s bs=%d seek=%d count=%d conv=notrunc",
		file, hole.From, atRisk, file, event.BlockSize, hole.From/event.BlockSize, (hole.To-hole.From)/event.BlockSize)
}

// replayJournal validates the direct entries and replays the journal.
func (r *recovery) replayJournal(out *event.Buf) {
	rec := r.recovered
	r.validateDirectEntries(rec, r.directEntries, out)
	unread := r.findUnread()
	r.directEntries = nil
	if rec.Torn {
		out.Hit("store/torn-recovered")
	}
	if reason := r.replay(rec, out); reason != "" {
		r.owner.refuse(event.HaltLost, "its journal contradicts its checkpoint: "+reason, out)
		return
	}
	if reason := r.describeUnread(unread); reason != "" {
		r.owner.refuse(event.HaltLost, reason, out)
		return
	}
	if reason := r.checkTerm(); reason != "" {
		r.owner.refuse(event.HaltLost, reason, out)
		return
	}
	r.step = recoveryReconciling
	r.reconcileDirs(out)
}

// checkTerm detects a hard state that is older than the metadata log: a term is always saved before records of that
// term are appended. It returns the reason, or "". It runs before any write, so the operator can still restore the
// right file.
func (r *recovery) checkTerm() string {
	if r.cfg.Machine != event.MetadataManager {
		return ""
	}
	for _, p := range r.parts.live {
		if epoch := p.log.LastEpoch(); epoch > r.hard.durable.Term {
			return fmt.Sprintf(
				"its hard state has term %d, but its log has records of term %d: the hard state is an older copy. "+
					"Restore the data directory from a single backup", r.hard.durable.Term, epoch)
		}
	}
	return ""
}

// reconcileDirs lists each partition directory and compares it with the log state.
func (r *recovery) reconcileDirs(out *event.Buf) {
	hasDir := make(map[event.TP]bool, len(r.dirs))
	for _, info := range r.dirs {
		if info.File.Kind == event.DirPartition {
			hasDir[info.File.TP()] = true
		}
	}
	for _, g := range r.parts.deleted {
		g.p.hasDir = hasDir[g.p.tp]
	}
	r.visitPartitions(func(p *Partition, out *event.Buf) {
		if r.parts.hasPendingDeletion(p.tp) || !hasDir[p.tp] {
			r.reconcileFiles(p, nil, out)
			return
		}
		p.hasDir = true
		r.waiting++
		r.disk.list(r.path(p, event.DirPartition, 0), func(files []event.FileInfo, out *event.Buf) {
			r.waiting--
			r.reconcileFiles(p, files, out)
		}, out)
	}, out)
}

// reconcileFiles compares the files of p with its log state. Unknown segments are queued for removal. A segment that
// is missing, or shorter than the checkpoint recorded, is marked as damaged.
func (r *recovery) reconcileFiles(p *Partition, files []event.FileInfo, out *event.Buf) {
	for _, info := range files {
		f := p.fileNamed(info.File)
		switch {
		case info.File.Kind == event.FileSegment && f != nil:
			f.exists, f.dirSynced = true, true // Recovery syncs before it writes.
			f.SetLength(info.Size)
			if mutant.Enabled(mutant.LengthTrusted) {
				if !f.Unresolved() {
					r.parts.unwritten -= f.Unwritten()
					f.TrustFile()
					r.parts.unwritten += f.Unwritten()
				}
			}
		case info.File.Kind == event.FileIndex && f != nil:
			f.indexed = f.canTrustIndex()
			f.staleIndex = !f.indexed
		case info.File.Kind == event.FileSegment || info.File.Kind == event.FileIndex:
			p.markOrphan(info.File.Base, info.File.Revision)
		}
	}
	for i, f := range p.files {
		g := p.log.Segments()[i]
		if f.Unresolved() && f.Length() > 0 && f.Length() < f.Written() {
			// The file was already truncated before the crash, so the truncation point is at or before its end.
			f.Shrink(f.Length())
			f.ShrinkToUnknown()
		}
		if f.Written() > 0 && (!f.exists || f.Length() < f.Written()) {
			out.Hit("store/segment-missing")
			missing := Damage{From: g.Base, To: max(g.End, g.Base+1), Kept: true, Reason: fmt.Sprintf(
				"are not in their segment: %s has %d of %d bytes",
				r.path(p, event.FileSegment, f.base).Path(), f.Length(), f.Written())}
			p.markDamaged(missing)
			r.holes = append(r.holes, hole{tp: p.tp, damage: missing})
			f.LoseHead()
		}
		if !f.staleIndex {
			f.reusableBelow = 0
		}
	}
	p.busy = slices.Clone(p.files)
}

// settleSlots gives all slots of the hard state and the sidecar the generation that recovery has chosen, before it
// changes any other file. That undoes the publication of a checkpoint that had not reached the hard state, and
// completes one that had. Otherwise a slot that is lost or readable again would make the next recovery choose another.
func (r *recovery) settleSlots(out *event.Buf) {
	if !r.validated.unsettled {
		r.resetOtherCheckpoint(out)
		return
	}
	out.Hit("store/recovery-interrupted")
	r.hard.save(func(*HardState) {}, func(out *event.Buf) {
		r.hard.writeSidecar(r.hard.durable.Generation, func(out *event.Buf) {
			r.hard.commitSidecar(r.resetOtherCheckpoint, out)
		}, out)
	}, out)
}

// resetOtherCheckpoint durably empties the checkpoint file that recovery does not use, if it may hold a newer image.
// That image covers blocks that the replay is about to rewrite. If a later recovery used it after a power loss had torn
// such a block, it would skip the frames that restore the block (WAL4). Even an unpublished image could be used: the
// next checkpoint has its generation, and a lost write would leave it in one half.
func (r *recovery) resetOtherCheckpoint(out *event.Buf) {
	other := 1 - r.validated.copy
	file := event.File{Kind: event.FileCheckpoint, Store: r.cfg.Machine, Base: int64(other)}
	done := func(*event.Buf) { r.waiting-- }
	sync := func(out *event.Buf) { r.disk.syncFs(done, out) }
	mayBeNewer := r.validated.older || r.contents.images[other].mayHoldNewerImage(r.hard.durable.Generation)
	if mutant.Enabled(mutant.UnreadableImageKept) {
		mayBeNewer = false
	}
	switch {
	case r.validated.image != nil && !r.contents.images[other].exists:
		r.disk.create(file, sync, out)
	case r.validated.image != nil && mayBeNewer:
		out.Hit("store/checkpoint-discarded")
		if c := &r.contents.images[other]; c.image == nil || c.isUnmirrored() {
			out.Audit(event.Audit{
				Request: "recovery discards a checkpoint that it cannot read: " +
					"unless a crash has torn it, check the disk",
				Detail: file.Path() + " is emptied, and the other checkpoint and the journal replace it",
			})
		}
		r.disk.truncate(file, 0, sync, out)
	default:
		done(out)
	}
}

// markOrphan queues the files of a segment that is not in the log for removal. It assumes that an index file exists,
// so that it is treated as stale if a new segment reuses the name first.
func (p *Partition) markOrphan(base int64, revision uint32) {
	for _, d := range p.obsolete {
		if d.base == base && d.revision == revision {
			d.exists, d.indexed = true, true
			return
		}
	}
	p.obsolete = append(p.obsolete, &segmentFile{base: base, revision: revision, exists: true, indexed: true})
}

// beginRebuild resumes interrupted deletions and loads the partial last blocks of segments.
func (r *recovery) beginRebuild(out *event.Buf) {
	for _, g := range r.parts.deleted {
		if g.step == deletionStaged && g.p.hasDir {
			out.Hit("store/tombstone-resumed")
		}
	}
	r.segments.advanceDeletions(out)
	for _, info := range r.dirs {
		if info.File.Kind == event.DirTombstone && !r.parts.hasPendingDeletion(info.File.TP()) {
			r.waiting++
			out.Hit("store/tombstone-resumed")
			r.disk.remove(info.File, func(*event.Buf) { r.waiting-- }, out)
		}
	}
	r.visitPartitions(func(p *Partition, out *event.Buf) {
		for _, f := range slices.Clone(p.busy) {
			r.loadPartialBlock(p, f, out)
		}
	}, out)
}

// startSegmentScans starts resolving truncations and rebuilding derived state.
func (r *recovery) startSegmentScans(out *event.Buf) {
	for _, p := range r.parts.live {
		for _, f := range p.busy {
			if f.Unresolved() {
				r.reader.resolveTruncation(p, f, out)
			}
		}
		r.reader.rebuildDerived(p, out)
	}
}

// loadPartialBlock reads f.Head() from the file and verifies it against the checkpoint. A copy from the journal takes
// precedence, since a rewrite may have torn the block.
func (r *recovery) loadPartialBlock(p *Partition, f *segmentFile, out *event.Buf) {
	n := f.Written() - floorBlock(f.Written())
	if n == 0 || int64(len(f.Head())) == n || f.Written() == f.Size() && f.Length() == f.Size() && f.sealed {
		return
	}
	r.waiting++
	validPart := func(block []byte) []byte { return block[:min(n, int64(len(block)))] }
	valid := func(block []byte) bool {
		return int64(len(block)) >= n && f.IsExpectedHead(validPart(block))
	}
	r.disk.readVerified(r.path(p, event.FileSegment, f.base), floorBlock(f.Written()), ceilBlock(f.Written()), valid,
		func(block []byte, reason string, out *event.Buf) {
			r.waiting--
			data := validPart(block)
			f.ExamineGarbage(block[len(data):])
			if reason == "" && int64(len(data)) != n {
				reason = "the file is too short"
			}
			if reason == "" && !valid(data) {
				reason = "the last block fails its checksum"
			}
			if reason == "" {
				f.LoadHead(data)
				return
			}
			if f.Unresolved() {
				// The block may lie after the truncation point, where a power loss can leave anything. The scan for
				// that point reads and verifies the batches before it.
				f.LoadHead(nil)
				return
			}
			out.Hit("store/head-lost")
			f.LoseHead()
			// Mark only the last offset. Earlier blocks are intact, and a read will find the exact range.
			end := p.segment(f).End
			p.markDamaged(Damage{From: end - 1, To: end, Kept: true, Reason: "are in a damaged last block: " + reason})
		}, out)
}

// maybeCheckpoint enables write-behind and begins recovery's checkpoint, once all deletions and scans are done.
func (r *recovery) maybeCheckpoint(out *event.Buf) {
	if r.step != recoveryRebuilding {
		return
	}
	r.segments.advanceDeletions(out)
	for _, g := range r.parts.deleted {
		if g.step != deletionDone {
			return
		}
	}
	if !r.recheck.advanceFirstRound(out) {
		return
	}
	r.startSegmentScans(out)
	if r.parts.blocksCheckpoint() || r.parts.isRebuilding() || r.state != Opening {
		return
	}
	r.step = recoveryCheckpointing
	r.segments.enable()
	seq := r.recovered.Next
	if m := r.validated.image; m != nil {
		seq = max(seq, m.seq)
	}
	r.writer.resumeAt(max(seq, 1))
	for _, p := range r.parts.live {
		p.log.Flush(p.log.End())
		for _, f := range p.files {
			f.MarkDurable(f.Size())
		}
		p.applied = journalPosition{}
		p.notePartialTrim(max(r.now, 1)) // The time of that trim is unknown.
		p.active().unexamined = true
		r.keepMovedSegments(p, out)
		r.segments.enqueue(p)
	}
	r.parts.deleted = nil
	r.ckpt.beginForRecovery(r, out)
}

// recordNewIncarnation is the hard state change that commits recovery. All recovered data is durable in the segments,
// so it invalidates every old frame, including any after a torn tail.
func (r *recovery) recordNewIncarnation(h *HardState) {
	next := r.writer.lastStaged() + 1
	h.Clean = false
	if mutant.Enabled(mutant.TornFrameReturns) {
		if rec := r.recovered; len(rec.Frames) > 0 {
			h.Super.Durable = rec.Durable
			h.Super.First = rec.Frames[len(rec.Frames)-1].Seq + 1
			return
		}
	}
	h.Super.Incarnation++
	h.Super.First, h.Super.Durable = next, next
	h.Super.ChunkSize, h.Super.Chunks = r.cfg.ChunkSize, 0
}

// beginIncarnation starts the now empty journal. It first overwrites unreadable journal blocks, one at a time, to
// make them readable again.
func (r *recovery) beginIncarnation(out *event.Buf) {
	r.recovered.Frames = nil
	if holes := r.recovered.Unreadable; len(holes) > 0 {
		out.Hit("store/ring-rewritten")
		at := holes[0]
		n := min(at.To-at.From, event.BlockSize)
		holes[0].From += n
		if holes[0].From >= at.To {
			r.recovered.Unreadable = holes[1:]
		}
		file := event.File{Kind: event.FileChunk, Store: r.cfg.Machine, Base: at.Chunk}
		r.disk.writePadded(file, at.From, make([]byte, n), true, r.beginIncarnation, out)
		return
	}
	r.step = recoveryStartingJournal
	super := r.hard.durable.Super
	r.writer.resumeAt(super.First)
	r.ckpt.endRecovery(super.First)
	r.disk.reserve.missing = r.contents.chunks > 0 && r.disk.reserve.foundSize < r.cfg.DiskReserve
	r.journal.Begin(r.now, super, out)
}

// writeInitialFrames writes the empty frames that start an incarnation, one per call. Once they are durable, it
// records them and the existence of the journal in the hard state.
func (r *recovery) writeInitialFrames(out *event.Buf) {
	if durable := r.journal.Durable(); durable < r.hard.durable.Super.First+initialFrames {
		if r.journal.Open() == durable {
			r.journal.Stage(journal.Entry{Kind: journal.EntrySeal})
			r.journal.EndTurn(r.now, out)
		}
		return
	}
	r.step = recoveryFinishing
	r.waiting++
	bound := r.hard.durableBound()
	r.hard.save(func(h *HardState) {
		h.HasJournal, h.Super.Durable = true, bound
	}, func(*event.Buf) { r.waiting-- }, out)
}

// proveRecovered records in the hard state that the recovered frames are durable, before recovery changes any
// segment. Otherwise, after another crash, a direct entry whose blocks a replayed truncation removed would look like
// a torn tail.
func (r *recovery) proveRecovered(out *event.Buf) {
	frames := r.recovered.Frames
	if !r.hasDirect || len(frames) == 0 {
		return
	}
	if mutant.Enabled(mutant.TruncateBeforeProven) {
		return
	}
	end := frames[len(frames)-1].Seq + 1
	if torn := r.recovered.FirstDiscarded; torn != 0 {
		end = min(end, torn) // a torn write must not look like damage to the next recovery
	}
	if end <= r.hard.durable.Super.Durable {
		return
	}
	out.Hit("store/recovered-proven")
	r.waiting++
	r.hard.save(func(h *HardState) { h.Super.Durable = end }, func(*event.Buf) { r.waiting-- }, out)
}
