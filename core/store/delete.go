package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store/journal"
)

// pendingDeletion is a deleted partition whose files are being removed (DISK10). Once the delete entry is proven, the
// directory is renamed to a tombstone, the rename is synced, and the tombstone is removed. The record is kept until a
// checkpoint covers the whole frame of the delete entry.
type pendingDeletion struct {
	p       *Partition
	applied journalPosition
	step    deletionStep
}

type deletionStep uint8

const (
	deletionStaged   deletionStep = iota // waiting for the delete entry to be proven
	deletionRemoving                     // rename, sync or removal in flight
	deletionDone                         // nothing is left on disk
)

// finish records that the partition's directory is gone.
func (g *pendingDeletion) finish() {
	g.step = deletionDone
	for _, f := range slices.Concat(g.p.files, g.p.obsolete) {
		f.DropRanges()
	}
}

// Delete removes partition tp from the store. Its files are removed after the deletion is durable.
func (s *Store) Delete(tp event.TP, out *event.Buf) {
	p := s.Get(tp)
	if p == nil {
		return
	}
	s.direct.closeRun(p, out)
	seq, _, _ := s.writer.stage(p, journal.Entry{Kind: journal.EntryDelete})
	s.writer.truncateInFlight(p, -1, 0)
	s.ckpt.abortIfWaitingFor(p, out)
	s.writer.markDeleted(p, out)
	s.writer.expediteIfFull(seq, out)
	s.ckpt.eraser.noteRemoval()
}

// markDeleted removes p from the live partitions and queues its files for deletion.
func (lw *logWriter) markDeleted(p *Partition, out *event.Buf) {
	p.deleted = true
	lw.disk.noteObsoleteFiles()
	if len(p.damage) > 0 {
		p.noteDamageChange()
	}
	p.leaveCaches(out)
	lw.retain.noteRemoval(p.files...)
	for _, f := range p.files {
		lw.parts.unwritten -= f.Unwritten()
	}
	i, _ := lw.parts.search(p.tp)
	lw.parts.live = slices.Delete(lw.parts.live, i, i+1)
	lw.flushed = slices.DeleteFunc(lw.flushed, func(q *Partition) bool { return q == p })
	lw.parts.deleted = append(lw.parts.deleted, &pendingDeletion{p: p, applied: p.applied})
}

// advanceDeletions starts removing each deleted partition whose delete entry is proven, that has no I/O in flight,
// and that does not follow an unfinished deletion of the same name.
func (sw *segmentWriter) advanceDeletions(out *event.Buf) {
	for i, g := range sw.parts.deleted {
		if g.step != deletionStaged {
			continue
		}
		recorded := sw.hard.isProven(g.applied.Seq)
		open := func(o *pendingDeletion) bool { return o.p.tp == g.p.tp && o.step != deletionDone }
		if _, recreated := sw.parts.search(g.p.tp); recreated {
			// A recreated partition blocks the next checkpoint until this is done.
			if sw.ckpt.mayBegin() {
				sw.journal.ForceSubmit(g.applied.Seq, sw.now, out)
			}
			sw.hard.proveNow(g.applied.Seq, out)
		}
		if recorded && g.p.isIdle() && !slices.ContainsFunc(sw.parts.deleted[:i], open) {
			sw.removeDir(g, out)
		}
	}
}

// isIdle reports whether no operation on the partition's files is in flight.
func (p *Partition) isIdle() bool {
	inUse := func(f *segmentFile) bool { return !f.isIdle() }
	return !slices.ContainsFunc(p.files, inUse) && !slices.ContainsFunc(p.obsolete, inUse)
}

// removeDir renames the partition directory to a tombstone, syncs the rename, and removes the tombstone. It first
// removes any tombstone left by a crash.
func (sw *segmentWriter) removeDir(g *pendingDeletion, out *event.Buf) {
	g.step = deletionRemoving
	dir, tombstone := sw.path(g.p, event.DirPartition, 0), sw.path(g.p, event.DirTombstone, 0)
	done := func(out *event.Buf) {
		g.finish()
		if i, found := sw.parts.search(g.p.tp); found {
			sw.enqueue(sw.parts.live[i])
		}
	}
	if !g.p.hasDir {
		done(out)
		return
	}
	sw.disk.remove(tombstone, func(out *event.Buf) {
		sw.disk.rename(dir, tombstone, func(out *event.Buf) {
			sw.disk.syncDir(tombstone.Dir(), func(out *event.Buf) { sw.disk.remove(tombstone, done, out) }, out)
		}, out)
	}, out)
}
