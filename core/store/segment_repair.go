package store

import (
	"errors"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// patcher repairs damaged segments with batches from another replica.
type patcher struct {
	*env
	disk     *diskIO
	segments *segmentWriter
	ckpt     *checkpointer
	reader   *logReader

	recheck   rechecker
	completed []Patched // for the next TakePatched
}

// A damaged segment is repaired in place with batches from another replica:
//
//	marks      a              b        c           d        positions with a known running checksum
//	blocks     |       |       |xxxxxxx|       |       |
//	damage                      ^ found after b
//	requested  [a ............................... d)        covers every block to be written
//	written            [-------|-------|-------)            if the batches lead from a's checksum to d's
//
// The checksum shows that these are the original bytes, so the other replica need not be trusted. The rest of the
// segment is then verified. Adjacent damage is repaired next, in growing steps.
//
// A power loss during the write can tear these blocks. That is ordinary damage and is repaired in the same way.

// PatchStatus is the state of the repair of a partition's first damaged range.
type PatchStatus uint8

// Results of Store.Patch.
const (
	PatchNeedsBatches PatchStatus = iota // the caller should fetch batches and call PatchWith
	PatchPending                         // waiting for the disk; call Patch again later
	PatchImpossible                      // no repair in place is possible; the whole log must be copied again
)

// maxPatchBytes limits the range repaired at once. Only very large batches exceed it.
const maxPatchBytes = 16 << 20

// patchJob is the repair of one damaged range.
type patchJob struct {
	damage     Damage
	file       *segmentFile
	generation int64
	minBytes   int64 // minimum size of the range to repair
	located    bool  // from and to are set
	from, to   log.Mark
	checksum   uint64 // running checksum up to next
	next       int64  // next offset needed
	received   []byte // batches from from.Offset to next
	busy       bool   // I/O is in flight
	impossible bool
	done       bool // repaired; if the same damage recurs, it needs a new job
}

// Patched describes a completed repair.
type Patched struct {
	TP     event.TP
	Damage Damage
	Intact bool // nothing was written, because the range has passed a later check
}

// Patch advances the repair of the first damaged range of p, which must have one. On PatchNeedsBatches, the caller
// should pass the batches starting at offset next to PatchWith.
func (s *Store) Patch(p *Partition, out *event.Buf) (next int64, m PatchStatus) {
	return s.patcher.advance(p, out)
}

func (pt *patcher) advance(p *Partition, out *event.Buf) (next int64, m PatchStatus) {
	x := p.patch
	if x == nil || x.done || x.damage != p.damage[0] || x.generation != p.log.Generation() ||
		p.file(x.file.base) != x.file {
		x = p.beginPatch()
	}
	switch {
	case x.busy || pt.state != Ready:
	case !x.impossible && !x.located:
		pt.locateRange(p, x, out)
	case !x.impossible && x.next == x.to.Offset:
		pt.writeRange(p, x, out)
	}
	switch {
	case x.impossible:
		return 0, PatchImpossible
	case x.busy || !x.located || x.next == x.to.Offset:
		return 0, PatchPending
	}
	return x.next, PatchNeedsBatches
}

// AbandonPatch marks the current repair as impossible, because no replica can supply the batches.
func (p *Partition) AbandonPatch() {
	if p.patch != nil {
		p.patch.impossible = true
	}
}

func (p *Partition) beginPatch() *patchJob {
	d := p.damage[0]
	x := &patchJob{
		damage: d, file: p.files[p.log.Find(d.From)], generation: p.log.Generation(), minBytes: event.BlockSize,
	}
	if last := p.patch; last != nil && last.located && last.file == x.file && last.damage.From < d.From &&
		d.From <= last.to.Offset {
		x.minBytes = min(2*last.minBytes, maxPatchBytes/4)
	}
	x.impossible = d.Kept // persistent damage, such as lost journal entries, cannot be fixed in place
	p.patch = x
	return x
}

// locateRange chooses the two marks between which to repair.
func (pt *patcher) locateRange(p *Partition, x *patchJob, out *event.Buf) {
	f := x.file
	if f.busy || f.PartialSuspect() || f.Unresolved() || f.HasExtents() {
		return
	}
	x.busy = true
	pt.loadMarks(p, f, x.damage.From, func(err error, out *event.Buf) {
		pt.disk.failIfPrevented(err, out)
		if err != nil {
			x.busy, x.impossible = false, !errors.Is(err, errInvalidated)
			return
		}
		outdated := func() bool {
			return p.deleted || p.patch != x || p.log.Generation() != x.generation || p.file(f.base) != f
		}
		if f.busy || outdated() { // Loading the index may have taken several steps.
			x.busy = false
			return
		}
		end := pt.segments.beginOp(p, f) // The file must not be truncated or removed during the stat.
		id := pt.disk.register(func(ev *event.Event, out *event.Buf) {
			x.busy = false
			end(out)
			if ev.Status.PreventedRead() {
				pt.disk.failOperation("stat", pt.pathOf(p, event.FileSegment, f), ev.Status, out)
				return
			}
			if outdated() {
				return
			}
			x.from, x.to = p.segment(f).RepairRange(x.damage.From, event.BlockSize, x.minBytes)
			x.located, x.next, x.checksum = true, x.from.Offset, x.from.Sum
			x.impossible = ev.Status != event.StatusOK || x.from.Sum == 0 || x.to.Sum == 0 ||
				x.to.Pos-x.from.Pos > maxPatchBytes
		})
		out.StatFile(id, pt.path(p, event.FileSegment, f.base)) // a missing file cannot be patched
	}, out)
}

// loadMarks loads the index of f, unless memory has its marks at offset and before the block in which that lies.
func (pt *patcher) loadMarks(p *Partition, f *segmentFile, offset int64, then func(error, *event.Buf), out *event.Buf) {
	g, near := p.segment(f), pt.cfg.IndexInterval
	if _, pos := p.log.Locate(offset); offset > g.Base && (g.Unmarked(pos, near) || g.Unmarked(floorBlock(pos), near)) {
		pt.reader.indexes.require(p, f, then, out)
		return
	}
	then(nil, out)
}

// PatchWith supplies batches starting at the offset that Patch returned, and copies them. The caller must have
// verified their checksums.
func (s *Store) PatchWith(p *Partition, batches []record.Batch, out *event.Buf) {
	x := p.patch
	if x == nil || x.busy || !x.located || x.impossible {
		return
	}
	for _, b := range batches {
		if x.next == x.to.Offset {
			break
		}
		if b.BaseOffset() != x.next || b.NextOffset() > x.to.Offset ||
			int64(len(x.received)+len(b)) > x.to.Pos-x.from.Pos {
			x.impossible = true
			break
		}
		x.received, x.checksum, x.next = append(x.received, b...), b.RunningChecksum(x.checksum), b.NextOffset()
	}
	if x.next == x.to.Offset {
		proven := x.checksum == x.to.Sum
		if mutant.Enabled(mutant.PatchUnproven) {
			proven = true
		}
		x.impossible = !proven || int64(len(x.received)) < x.to.Pos-x.from.Pos
	}
	if x.impossible {
		out.Hit("store/patch-differs") // the other replica has different batches at these offsets
	}
}

// writeRange writes the whole blocks inside the range, unless other I/O on the file is in flight.
func (pt *patcher) writeRange(p *Partition, x *patchJob, out *event.Buf) {
	f := x.file
	if !f.isIdle() || f.PartialSuspect() {
		return
	}
	from, to := ceilBlock(x.from.Pos), floorBlock(min(x.to.Pos, f.Written()))
	if x.to.Pos == f.Size() && f.readableEnd() == f.Size() {
		to = f.Size() // include the partial last block, which is read from disk
	}
	if to <= from {
		x.impossible = true // the range contains no whole written block
		return
	}
	x.busy, f.patching = true, true
	p.markBusy(f)
	end := pt.segments.beginOp(p, f)
	pt.disk.writePadded(pt.path(p, event.FileSegment, f.base), from, x.received[from-x.from.Pos:to-x.from.Pos], true,
		func(out *event.Buf) {
			f.patching = false
			f.Extend(ceilBlock(to))
			f.Overwrite(from, ceilBlock(to))
			x.received = nil
			end(out)
			pt.verifySegment(p, x, out)
		}, out)
}

// verifySegment reads the segment from the repaired range on, and clears the damage up to the first failure.
func (pt *patcher) verifySegment(p *Partition, x *patchJob, out *event.Buf) {
	if p.deleted || p.patch != x {
		return
	}
	w := pt.reader.newCursor(p, x.file.base, x.from.Pos)
	w.singleSegment = true
	if x.file.isFullyWritten() {
		w.diskEnd = x.file.Size()
	}
	w.visit = func(record.Batch, int64, int64) bool { return true }
	w.done = func(err error, out *event.Buf) {
		x.busy = false
		switch {
		case p.deleted || p.patch != x:
			return
		case errors.Is(err, errInvalidated), errors.Is(err, errPrevented):
			p.patch = nil
			return
		}
		to := p.segment(x.file).End
		if err != nil {
			to = w.offset
		}
		if to <= x.damage.From {
			out.Hit("store/patch-ineffective")
			x.impossible = true
			return
		}
		out.Hit("store/patched")
		pt.clearDamage(p, x, to, out)
	}
	w.run(out)
}

// clearDamage removes the non-persistent damage that starts between the start of the repair and offset to.
func (pt *patcher) clearDamage(p *Partition, x *patchJob, to int64, out *event.Buf) {
	pt.ckpt.captureBeforeChange(p)
	p.damage = slices.DeleteFunc(slices.Clone(p.damage), func(d Damage) bool {
		return !d.Kept && x.from.Offset <= d.From && d.From < to
	})
	p.dropDamageBelow(p.log.Start())
	p.noteDamageChange()
	x.done, x.file.unindexed = true, false
	pt.completed = append(pt.completed, Patched{
		TP: p.tp, Damage: Damage{From: x.damage.From, To: min(to, x.to.Offset), Reason: x.damage.Reason},
	})
	pt.segments.enqueue(p)
	pt.reader.rebuildDerived(p, out)
}

// TakePatched returns the repairs completed since the last call.
func (s *Store) TakePatched() []Patched {
	list := s.patcher.completed
	s.patcher.completed = nil
	return list
}
