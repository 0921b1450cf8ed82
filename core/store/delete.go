package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/journal"
)

// grave is a deleted partition on its way out (DISK10): the record is durable, its folder is renamed to a tombstone, the
// rename is durable, the tombstone is removed. A grave without a folder is kept until a checkpoint no longer covers
// the deletion's frame by count.
type pendingDeletion struct {
	p       *Partition
	applied journalPosition
	step    deletionStep
}

type deletionStep uint8

const (
	deletionStaged   deletionStep = iota // the record of it is on its way
	deletionRemoving                     // rename, sync and removal are under way
	deletionDone                         // nothing is left on the disk
)

// Delete takes the partition tp out of the store. Its files go once the record of it is durable.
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
}

// bereave moves p from the partitions to the graves.
func (lw *logWriter) markDeleted(p *Partition, out *event.Buf) {
	p.deleted = true
	lw.disk.noteObsoleteFiles()
	if len(p.damage) > 0 {
		p.noteDamageChange()
	}
	p.tail.truncate(-1, out)
	for _, f := range p.files {
		lw.parts.unwritten -= f.size - f.written
	}
	i, _ := lw.parts.search(p.tp)
	lw.parts.live = slices.Delete(lw.parts.live, i, i+1)
	lw.flushed = slices.DeleteFunc(lw.flushed, func(q *Partition) bool { return q == p })
	lw.parts.deleted = append(lw.parts.deleted, &pendingDeletion{p: p, applied: p.applied})
}

// bury moves the graves on, each when nothing of its partition is in flight any more, and no earlier one of its name is
// still open.
func (sw *segmentWriter) advanceDeletions(out *event.Buf) {
	for i, g := range sw.parts.deleted {
		recorded := sw.hard.isProven(g.applied.Seq)
		open := func(o *pendingDeletion) bool { return o.p.tp == g.p.tp && o.step != deletionDone }
		if _, waited := sw.parts.search(g.p.tp); waited && g.step == deletionStaged {
			sw.hard.proveNow(g.applied.Seq, out) // no checkpoint before the new one of that name has files
		}
		if g.step == deletionStaged && recorded && g.p.isIdle() && !slices.ContainsFunc(sw.parts.deleted[:i], open) {
			sw.removeDir(g, out)
		}
	}
}

// quiet reports whether no operation of the partition's files is under way.
func (p *Partition) isIdle() bool {
	quiet := func(f *segmentFile) bool { return !f.busy && !f.savingIndex && f.readers == 0 }
	for _, f := range p.files {
		if !quiet(f) {
			return false
		}
	}
	for _, f := range p.obsolete {
		if !quiet(f) {
			return false
		}
	}
	return true
}

// entomb renames the folder, makes that durable, and removes it. A tombstone that a crash left behind goes first.
func (sw *segmentWriter) removeDir(g *pendingDeletion, out *event.Buf) {
	g.step = deletionRemoving
	dir, tomb := sw.path(g.p, event.DirPartition, 0), sw.path(g.p, event.DirTombstone, 0)
	done := func(out *event.Buf) {
		g.step = deletionDone
		if i, found := sw.parts.search(g.p.tp); found {
			sw.enqueue(sw.parts.live[i])
		}
	}
	if !g.p.hasDir {
		done(out)
		return
	}
	sw.disk.remove(tomb, func(out *event.Buf) {
		sw.disk.rename(dir, tomb, func(out *event.Buf) {
			sw.disk.syncDir(tomb.Dir(), func(out *event.Buf) { sw.disk.remove(tomb, done, out) }, out)
		}, out)
	}, out)
}

// replaces reports whether a partition tp waits for the removal of a deleted one of the same name.
func (ps *partitionSet) hasPendingDeletion(tp event.TP) bool {
	for _, g := range ps.deleted {
		if g.p.tp == tp && g.step != deletionDone {
			return true
		}
	}
	return false
}

// forgetGraves drops the graves that are empty and that no frame from seq on speaks of.
func (ps *partitionSet) pruneDeletions(seq uint64) {
	ps.deleted = slices.DeleteFunc(ps.deleted, func(g *pendingDeletion) bool { return g.step == deletionDone && g.applied.Seq < seq })
}
