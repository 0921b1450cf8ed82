package store

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/journal"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// recovered takes the journal's verdict. Nothing on the disk has been changed so far.
func (r *recovery) validateJournal(rec *journal.Recovery, out *event.Buf) {
	r.recovered = rec
	if rec.Lost != "" {
		r.owner.refuse(event.HaltLost, r.describeJournalLoss(rec), out)
		return
	}
	if m := r.validated.image; r.validated.older && isOverwritten(rec, m.seq) {
		r.owner.refuse(event.HaltLost, fmt.Sprintf("checkpoint %d is damaged, and the journal no longer has frame %d, from which "+
			"checkpoint %d could be continued. Restore the directory, or give the broker an empty one",
			r.hard.durable.Generation, m.seq, m.generation), out)
		return
	}
	// A checkpoint that a power cut took leaves its number to the one that ends the recovery: only the frames tell a copy of the first from the second.
	if m, first := r.validated.image, r.validated.hard.Super.First; m != nil && m.seq < first {
		r.owner.refuse(event.HaltRefused, fmt.Sprintf("its checkpoint ends before frame %d, and its journal begins with frame %d: the checkpoint is an older copy. "+
			"Put back the one that belongs to this journal", m.seq, first), out)
		return
	}
	if r.validated.older {
		out.Hit("store/older-checkpoint")
	}
	r.step = recoveryReadingDirect
	r.readDirectEntries(rec, out)
}

// lapped reports whether the journal gave up the frame seq, from which an older checkpoint is to be continued: the newer one covered it. What the next
// frame tells of it is no damage: segments have what it held, and replaying without it would drop that.
func isOverwritten(rec *journal.Recovery, seq uint64) bool {
	switch {
	case rec.Next <= seq:
		return false
	case len(rec.Frames) == 0 || rec.Frames[0].Seq > seq:
		return true
	}
	return len(rec.Damage) > 0 && rec.Damage[0].Seq == seq && rec.Damage[0].Reason == journal.ReasonHeader
}

// lost says what the journal has lost, and what to do. A frame behind the last one, in a block that cannot be read, could have been
// acknowledged, in any partition, and only the next frame would name it: the store cannot go on by itself, and whoever knows better, or
// gives it up, can.
func (e *env) describeJournalLoss(rec *journal.Recovery) string {
	if !rec.Doubt || len(rec.Unread) != 1 {
		return "acknowledged data is missing from its journal: " + rec.Lost + ". Restore the directory, or give the broker an empty one"
	}
	hole := rec.Unread[0]
	file := event.File{Kind: event.FileChunk, Store: e.cfg.Machine, Base: hole.Chunk}.Path()
	return fmt.Sprintf("%s cannot be read at byte %d, behind the last frame of the journal. Records that were acknowledged in the last "+
		"moment before the broker ended may lie there, or nothing. Restore the directory; or give such records up, if there are any, by "+
		"writing zeros there: in the data directory, dd if=/dev/zero of=%s bs=%d seek=%d count=%d conv=notrunc",
		file, hole.From, file, event.BlockSize, hole.From/event.BlockSize, (hole.To-hole.From)/event.BlockSize)
}

// fetched replays what the journal holds, once it is known what the segments hold of it.
func (r *recovery) replayJournal(out *event.Buf) {
	rec := r.recovered
	r.validateDirectEntries(rec, r.directEntries, out)
	r.directEntries = nil
	if rec.Torn {
		out.Hit("store/torn-recovered")
	}
	if reason := r.replay(rec, out); reason != "" {
		r.owner.refuse(event.HaltLost, "its journal contradicts its checkpoint: "+reason, out)
		return
	}
	if reason := r.checkTerm(); reason != "" {
		r.owner.refuse(event.HaltLost, reason, out)
		return
	}
	r.step = recoveryReconciling
	r.reconcileDirs(out)
}

// putBack says why the hard state is older than the logs: a term is durable before anything of it is led. It is asked before anything
// is written, so that the right hard state can still be put back.
func (r *recovery) checkTerm() string {
	if r.cfg.Machine != event.MetadataManager {
		return ""
	}
	for _, p := range r.parts.live {
		if epoch := p.log.LastEpoch(); epoch > r.hard.durable.Term {
			return fmt.Sprintf("its hard state has term %d, and its log was led in term %d: an older hard state was put back. "+
				"Restore the data directory from one moment", r.hard.durable.Term, epoch)
		}
	}
	return ""
}

// settleFolders lists the folders of the partitions, to compare them with the books.
func (r *recovery) reconcileDirs(out *event.Buf) {
	for _, g := range r.parts.deleted {
		g.p.hasDir = r.hasDir(event.DirPartition, g.p.tp)
	}
	for _, p := range r.parts.live {
		if r.parts.hasPendingDeletion(p.tp) || !r.hasDir(event.DirPartition, p.tp) {
			r.reconcileFiles(p, nil, out)
			continue
		}
		p.hasDir = true
		r.waiting++
		r.disk.list(r.path(p, event.DirPartition, 0), func(files []event.FileInfo, out *event.Buf) {
			r.waiting--
			r.reconcileFiles(p, files, out)
		}, out)
	}
}

// settle compares p's files with its books: a file that is not in them goes; one that is missing or short although the
// checkpoint vouches for its bytes is damage, by name.
func (r *recovery) reconcileFiles(p *Partition, files []event.FileInfo, out *event.Buf) {
	for _, info := range files {
		f := p.file(info.File.Base)
		switch {
		case info.File.Kind == event.FileSegment && f != nil:
			f.exists, f.dirSynced, f.length = true, true, info.Size // its entry is synced before anything is written
			if mutant.Enabled(mutant.LengthBelieved) {
				if !f.unresolved {
					f.written, f.submitted = max(f.written, min(f.length, f.size)), max(f.submitted, min(f.length, f.size))
					f.head, f.hasHeadCRC, f.headSuspect = nil, false, false
				}
			}
		case info.File.Kind == event.FileIndex && f != nil:
			f.indexed = f.canTrustIndex()
			f.staleIndex = !f.indexed
		case info.File.Kind == event.FileSegment || info.File.Kind == event.FileIndex:
			p.markOrphan(info.File.Base)
		}
	}
	for i, f := range p.files {
		g := p.log.Segments()[i]
		if f.unresolved && f.length > 0 && f.length < f.written {
			// The cut was found and made before the crash: it lies at the end of the file, or before it.
			f.shrink(f.length)
			f.unresolved = true
		}
		if f.written > 0 && (!f.exists || f.length < f.written) {
			out.Hit("store/segment-missing")
			missing := Damage{From: g.Base, To: max(g.End, g.Base+1), Kept: true, Reason: fmt.Sprintf(
				"are not in their segment: %s has %d of %d bytes", r.path(p, event.FileSegment, f.base).Path(), f.length, f.written)}
			p.markDamaged(missing)
			r.holes = append(r.holes, hole{tp: p.tp, damage: missing})
			f.head = make([]byte, f.written-floorBlock(f.written))
		}
		p.markBusy(f)
	}
}

// finishGeneration takes a checkpoint to its end that a crash has left half told: sidecar and hard state follow it before
// another one is made. Otherwise crash after crash would lead them further apart.
func (r *recovery) finishInterruptedCheckpoint(out *event.Buf) {
	generation := r.ckpt.generation
	done := func(*event.Buf) { r.waiting-- }
	if generation == r.hard.durable.Generation {
		done(out)
		return
	}
	out.Hit("store/recovery-interrupted")
	r.hard.prepareSidecar(generation, func(out *event.Buf) {
		r.hard.save(func(h *Hard) { h.Generation = generation }, func(out *event.Buf) { r.hard.commitSidecar(done, out) }, out)
	}, out)
}

// stray has the files of the segment base removed, which the books do not know any more. Should a segment begin there before
// they are gone, an index file is stale for it.
func (p *Partition) markOrphan(base int64) {
	for _, d := range p.obsolete {
		if d.base == base {
			d.exists, d.indexed = true, true
			return
		}
	}
	p.obsolete = append(p.obsolete, &segmentFile{base: base, exists: true, indexed: true})
}

// mend does what needs reads before everything can be written: partial blocks, cuts, derived state.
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
	for _, p := range r.parts.live {
		for _, f := range slices.Clone(p.busy) {
			r.loadPartialBlock(p, f, out)
		}
	}
}

// startMending begins the walks over segments that the books need.
func (r *recovery) startSegmentScans(out *event.Buf) {
	for _, p := range r.parts.live {
		for _, f := range p.busy {
			if f.unresolved {
				r.reader.resolveTruncation(p, f, out)
			}
		}
		r.reader.rebuildDerived(p, out)
	}
}

// mendHead finds the bytes of f's partial block that are in the file: those that the journal has (a rewrite may have torn
// the block), or else those of the block itself, if they are what the checkpoint saw.
func (r *recovery) loadPartialBlock(p *Partition, f *segmentFile, out *event.Buf) {
	n := f.written - floorBlock(f.written)
	if n == 0 || int64(len(f.head)) == n || f.written == f.size && f.length == f.size && f.sealed {
		return
	}
	r.waiting++
	ours := func(block []byte) []byte { return block[:min(n, int64(len(block)))] }
	valid := func(block []byte) bool {
		return int64(len(block)) >= n && (!f.hasHeadCRC || f.headCRC == record.Checksum(ours(block)))
	}
	r.disk.readVerified(r.path(p, event.FileSegment, f.base), floorBlock(f.written), ceilBlock(f.written), valid,
		func(block []byte, reason string, out *event.Buf) {
			r.waiting--
			data := ours(block)
			f.trailingGarbage = !AllZero(block[len(data):])
			if reason == "" && int64(len(data)) != n {
				reason = "the file is too short"
			}
			if reason == "" && !valid(data) {
				reason = "the last block is not what was written"
			}
			f.head = slices.Clone(data)
			if reason == "" {
				return
			}
			out.Hit("store/head-lost")
			f.head = make([]byte, n)
			// What the block had is found by who reads it, and what lies before it is whole.
			end := p.segment(f).End
			p.markDamaged(Damage{From: end - 1, To: end, Kept: true, Reason: "cannot be continued: " + reason})
		}, out)
}

// mended writes everything behind and makes the checkpoint, once nothing of the state is unknown.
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
	r.startSegmentScans(out)
	if r.parts.blocksCheckpoint() || r.state != Opening {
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
			f.durable = f.size
		}
		p.applied = journalPosition{}
		r.segments.enqueue(p)
	}
	r.parts.deleted = nil
	r.ckpt.beginForRecovery(r, out)
}

// freshIncarnation is the change of the hard state that ends recovery: what was recovered is durable in the segments, so
// the old incarnation's frames are dead from here on, those behind a cut too.
func (r *recovery) recordNewIncarnation(h *Hard) {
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

// beginIncarnation starts the journal on what is now an empty ring. Nothing of the ring is wanted any more, so what cannot be read
// there is written first, one block after the other.
func (r *recovery) beginIncarnation(out *event.Buf) {
	r.recovered.Frames = nil
	if holes := r.recovered.Unread; len(holes) > 0 {
		out.Hit("store/ring-rewritten")
		at := holes[0]
		n := min(at.To-at.From, event.BlockSize)
		if holes[0].From += n; holes[0].From >= at.To {
			r.recovered.Unread = holes[1:]
		}
		file := event.File{Kind: event.FileChunk, Store: r.cfg.Machine, Base: at.Chunk}
		r.disk.writePadded(file, at.From, make([]byte, n), true, r.beginIncarnation, out)
		return
	}
	r.step = recoveryStartingJournal
	super := r.hard.durable.Super
	r.writer.resumeAt(super.First)
	r.ckpt.endRecovery(super.First)
	r.journal.Begin(r.now, super, out)
}

// becomeReady opens the store for use.
func (s *Store) becomeReady(out *event.Buf) {
	s.recovery = nil
	s.state = Ready
	s.scrub.start(s.now, s.hard.durable.Super.Incarnation, out)
}
