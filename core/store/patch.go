package store

import (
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
	segments interface {
		beginOp(p *Partition, f *segmentFile) (end func(*event.Buf))
		enqueue(p *Partition)
	}
	ckpt interface {
		captureBeforeChange(p *Partition)
	}
	reader interface {
		locate(p *Partition, offset int64, then func(base, pos int64, reason string, out *event.Buf), out *event.Buf)
		newCursor(p *Partition, base, pos int64) *cursor
		rebuildDerived(p *Partition, out *event.Buf)
	}

	completed []Patched // for the next TakePatched
}

// What a segment has lost is put back where it was, from the batches of another replica:
//
//	marks    a              b        c           d        the sum of all batches before a mark is known
//	blocks   |       |       |xxxxxxx|       |       |
//	damage                    ^ found behind b
//	asked    [a ............................... d)        so that every block which is written is known whole
//	written          [-------|-------|-------)            if the batches lead from the sum at a to the sum at d
//
// So it does not matter whose batches they are, nor what else that log has: they are the very bytes that were here, or nothing is written.
// Then the segment is read from there to its end. Damage that comes next is mended next, in larger steps if it goes on.
//
// A power cut in between may leave any of these blocks torn. That is damage like the one before, and it is mended likewise.

// Patching is what becomes of the first damage of a partition.
type PatchStatus uint8

// Stages.
const (
	PatchAsks       PatchStatus = iota // for batches
	PatchWaits                         // for the disk: it is to be asked for again
	PatchImpossible                    // nothing can be put there: only all of the log, begun anew, is whole
)

// mostPatched bounds what is asked for at a time, in bytes; beyond it are the largest batches only.
const maxPatchBytes = 16 << 20

// patching is the work on one damage.
type patchJob struct {
	damage     Damage
	file       *segmentFile
	generation int64
	minBytes   int64 // bytes that are mended at a time, at least
	located    bool  // the stretch is known
	from, to   log.Mark
	checksum   uint64 // of the batches before next
	next       int64  // offset of the next batch that is wanted
	received   []byte // those from the stretch's beginning on
	busy       bool   // the disk has something to do
	impossible bool
	done       bool // it was mended: the same damage may come again
}

// Patched is damage that is no more.
type Patched struct {
	TP     event.TP
	Damage Damage
}

// Patch goes on with the first damage of p, which has some. Where it asks, it is for the batches from the offset next on, which go to PatchWith.
func (s *Store) Patch(p *Partition, out *event.Buf) (next int64, m PatchStatus) {
	return s.patcher.advance(p, out)
}

func (pt *patcher) advance(p *Partition, out *event.Buf) (next int64, m PatchStatus) {
	x := p.patch
	if x == nil || x.done || x.damage != p.damage[0] || x.generation != p.log.Generation() || p.file(x.file.base) != x.file {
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
		return 0, PatchWaits
	}
	return x.next, PatchAsks
}

// GiveUp says that nobody has what p has lost.
func (p *Partition) GiveUp() {
	if p.patch != nil {
		p.patch.impossible = true
	}
}

func (p *Partition) beginPatch() *patchJob {
	d := p.damage[0]
	x := &patchJob{damage: d, file: p.files[p.log.Find(d.From)], generation: p.log.Generation(), minBytes: event.BlockSize}
	if last := p.patch; last != nil && last.located && last.file == x.file && last.damage.From < d.From && d.From <= last.to.Offset {
		x.minBytes = min(2*last.minBytes, maxPatchBytes/4)
	}
	x.impossible = d.Kept // what the journal or the books have lost is not a matter of a few blocks
	p.patch = x
	return x
}

// aimAt finds the stretch that is to be written: from mark to mark, and wholly in the file.
func (pt *patcher) locateRange(p *Partition, x *patchJob, out *event.Buf) {
	f := x.file
	if f.busy || f.headSuspect || f.unresolved || len(f.direct) > 0 {
		return
	}
	x.busy = true
	pt.reader.locate(p, x.damage.From, func(_, _ int64, reason string, out *event.Buf) {
		if reason != cursorDone {
			x.busy, x.impossible = false, reason != cursorInvalidated
			return
		}
		id := pt.disk.register(func(ev *event.Event, out *event.Buf) {
			x.busy = false
			if p.deleted || p.patch != x || p.log.Generation() != x.generation || p.file(f.base) != f {
				return
			}
			x.from, x.to = p.segment(f).Stretch(x.damage.From, event.BlockSize, x.minBytes)
			x.located, x.next, x.checksum = true, x.from.Offset, x.from.Sum
			x.impossible = ev.Status != event.StatusOK || x.from.Sum == 0 || x.to.Sum == 0 || x.to.Pos-x.from.Pos > maxPatchBytes
		})
		out.StatFile(id, pt.path(p, event.FileSegment, f.base)) // one that is gone is not written to
	}, out)
}

// PatchWith takes batches that p has asked for, from the offset on that Patch gave. They are whole, and their checksums hold.
func (s *Store) PatchWith(p *Partition, batches []record.Batch, out *event.Buf) {
	x := p.patch
	if x == nil || x.busy || !x.located || x.impossible {
		return
	}
	for _, b := range batches {
		if x.next == x.to.Offset {
			break
		}
		if b.BaseOffset() != x.next || b.NextOffset() > x.to.Offset || int64(len(x.received)+len(b)) > x.to.Pos-x.from.Pos {
			x.impossible = true
			break
		}
		x.received, x.checksum, x.next = append(x.received, b...), b.RunningSum(x.checksum), b.NextOffset()
	}
	if x.next == x.to.Offset {
		proven := x.checksum == x.to.Sum
		if mutant.Enabled(mutant.PatchUnproven) {
			proven = true
		}
		x.impossible = !proven || int64(len(x.received)) < x.to.Pos-x.from.Pos
	}
	if x.impossible {
		out.Hit("store/patch-differs") // that log has other batches there than this one had
	}
}

// splice writes the blocks that lie in the stretch, as soon as nobody reads the file, nor writes to it.
func (pt *patcher) writeRange(p *Partition, x *patchJob, out *event.Buf) {
	f := x.file
	if f.busy || f.savingIndex || f.headSuspect || f.readers > 0 {
		return
	}
	from, to := ceilBlock(x.from.Pos), floorBlock(min(x.to.Pos, f.written))
	if x.to.Pos == f.size && f.readableEnd() == f.size {
		to = f.size // the last block, too: no memory has it
	}
	if to <= from {
		x.impossible = true // it is not in whole blocks of the file
		return
	}
	x.busy, f.patching = true, true
	p.markBusy(f)
	end := pt.segments.beginOp(p, f)
	pt.disk.writePadded(pt.path(p, event.FileSegment, f.base), from, x.received[from-x.from.Pos:to-x.from.Pos], true, func(out *event.Buf) {
		f.patching, f.length = false, max(f.length, ceilBlock(to))
		x.received = nil
		end(out)
		pt.verifySegment(p, x, out)
	}, out)
}

// lookOver reads the segment from the stretch on, and forgets the damage up to where it meets the next one.
func (pt *patcher) verifySegment(p *Partition, x *patchJob, out *event.Buf) {
	if p.deleted || p.patch != x {
		return
	}
	w := pt.reader.newCursor(p, x.file.base, x.from.Pos)
	w.singleSegment = true
	if x.file.isFullyWritten() {
		w.diskEnd = x.file.size
	}
	w.visit = func(record.Batch, int64, int64) bool { return true }
	w.done = func(w *cursor, reason string, out *event.Buf) {
		x.busy = false
		switch {
		case p.deleted || p.patch != x:
			return
		case reason == cursorInvalidated:
			p.patch = nil
			return
		}
		to := p.segment(x.file).End
		if reason != cursorDone {
			to = w.offset
		}
		if to <= x.damage.From {
			out.Hit("store/patched-in-vain")
			x.impossible = true
			return
		}
		out.Hit("store/patched")
		pt.clearDamage(p, x, to, out)
	}
	w.run(out)
}

// unhurt forgets the damage of x's segment that begins below the offset to.
func (pt *patcher) clearDamage(p *Partition, x *patchJob, to int64, out *event.Buf) {
	pt.ckpt.captureBeforeChange(p)
	p.damage = slices.DeleteFunc(slices.Clone(p.damage), func(d Damage) bool {
		return !d.Kept && x.from.Offset <= d.From && d.From < to
	})
	p.dropDamageBelow(p.log.Start())
	p.noteDamageChange()
	x.done, x.file.unindexed = true, false
	pt.completed = append(pt.completed, Patched{TP: p.tp, Damage: Damage{From: x.damage.From, To: min(to, x.to.Offset), Reason: x.damage.Reason}})
	pt.segments.enqueue(p)
	pt.reader.rebuildDerived(p, out)
}

// TakePatched lists what was mended since the last call.
func (s *Store) TakePatched() []Patched {
	list := s.patcher.completed
	s.patcher.completed = nil
	return list
}
