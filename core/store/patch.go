package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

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
type Patching uint8

// Stages.
const (
	PatchAsks  Patching = iota // for batches
	PatchWaits                 // for the disk: it is to be asked for again
	PatchNever                 // nothing can be put there: only all of the log, begun anew, is whole
)

// mostPatched bounds what is asked for at a time, in bytes; beyond it are the largest batches only.
const mostPatched = 16 << 20

// patching is the work on one damage.
type patching struct {
	damage     Damage
	file       *segfile
	generation int64
	reach      int64 // bytes that are mended at a time, at least
	aimed      bool  // the stretch is known
	from, to   log.Mark
	sum        uint64 // of the batches before next
	next       int64  // offset of the next batch that is wanted
	got        []byte // those from the stretch's beginning on
	busy       bool   // the disk has something to do
	hopeless   bool
	over       bool // it was mended: the same damage may come again
}

// Patched is damage that is no more.
type Patched struct {
	TP     event.TP
	Damage Damage
}

// Patch goes on with the first damage of p, which has some. Where it asks, it is for the batches from the offset next on, which go to PatchWith.
func (s *Store) Patch(p *Partition, out *event.Buf) (next int64, m Patching) {
	x := p.patching
	if x == nil || x.over || x.damage != p.damage[0] || x.generation != p.log.Generation() || p.file(x.file.base) != x.file {
		x = p.beginPatching()
	}
	switch {
	case x.busy || s.state != Ready:
	case !x.hopeless && !x.aimed:
		s.aimAt(p, x, out)
	case !x.hopeless && x.next == x.to.Offset:
		s.splice(p, x, out)
	}
	switch {
	case x.hopeless:
		return 0, PatchNever
	case x.busy || !x.aimed || x.next == x.to.Offset:
		return 0, PatchWaits
	}
	return x.next, PatchAsks
}

// GiveUp says that nobody has what p has lost.
func (p *Partition) GiveUp() {
	if p.patching != nil {
		p.patching.hopeless = true
	}
}

func (p *Partition) beginPatching() *patching {
	d := p.damage[0]
	x := &patching{damage: d, file: p.files[p.log.Find(d.From)], generation: p.log.Generation(), reach: event.BlockSize}
	if last := p.patching; last != nil && last.aimed && last.file == x.file && last.damage.From < d.From && d.From <= last.to.Offset {
		x.reach = min(2*last.reach, mostPatched/4)
	}
	x.hopeless = d.Kept // what the journal or the books have lost is not a matter of a few blocks
	p.patching = x
	return x
}

// aimAt finds the stretch that is to be written: from mark to mark, and wholly in the file.
func (s *Store) aimAt(p *Partition, x *patching, out *event.Buf) {
	f := x.file
	if f.busy || f.suspect || f.unresolved || len(f.direct) > 0 {
		return
	}
	x.busy = true
	s.locate(p, x.damage.From, func(_, _ int64, reason string, out *event.Buf) {
		if reason != walkEnded {
			x.busy, x.hopeless = false, reason != walkMoved
			return
		}
		id := s.await(func(ev *event.Event, out *event.Buf) {
			x.busy = false
			if p.dead || p.patching != x || p.log.Generation() != x.generation || p.file(f.base) != f {
				return
			}
			x.from, x.to = p.segment(f).Stretch(x.damage.From, event.BlockSize, x.reach)
			x.aimed, x.next, x.sum = true, x.from.Offset, x.from.Sum
			x.hopeless = ev.Status != event.StatusOK || x.from.Sum == 0 || x.to.Sum == 0 || x.to.Pos-x.from.Pos > mostPatched
		})
		out.StatFile(id, s.path(p, event.FileSegment, f.base)) // one that is gone is not written to
	}, out)
}

// PatchWith takes batches that p has asked for, from the offset on that Patch gave. They are whole, and their checksums hold.
func (s *Store) PatchWith(p *Partition, batches []record.Batch, out *event.Buf) {
	x := p.patching
	if x == nil || x.busy || !x.aimed || x.hopeless {
		return
	}
	for _, b := range batches {
		if x.next == x.to.Offset {
			break
		}
		if b.BaseOffset() != x.next || b.NextOffset() > x.to.Offset || int64(len(x.got)+len(b)) > x.to.Pos-x.from.Pos {
			x.hopeless = true
			break
		}
		x.got, x.sum, x.next = append(x.got, b...), b.RunningSum(x.sum), b.NextOffset()
	}
	if x.next == x.to.Offset {
		proven := x.sum == x.to.Sum
		if mutant.Enabled(mutant.PatchUnproven) {
			proven = true
		}
		x.hopeless = !proven || int64(len(x.got)) < x.to.Pos-x.from.Pos
	}
	if x.hopeless {
		out.Hit("store/patch-differs") // that log has other batches there than this one had
	}
}

// splice writes the blocks that lie in the stretch, as soon as nobody reads the file, nor writes to it.
func (s *Store) splice(p *Partition, x *patching, out *event.Buf) {
	f := x.file
	if f.busy || f.saving || f.suspect || f.readers > 0 {
		return
	}
	from, to := ceilBlock(x.from.Pos), floorBlock(min(x.to.Pos, f.written))
	if x.to.Pos == f.size && f.readable() == f.size {
		to = f.size // the last block, too: no memory has it
	}
	if to <= from {
		x.hopeless = true // it is not in whole blocks of the file
		return
	}
	x.busy, f.patching = true, true
	p.keepBusy(f)
	end := s.begin(p, f)
	s.writePadded(s.path(p, event.FileSegment, f.base), from, x.got[from-x.from.Pos:to-x.from.Pos], true, func(out *event.Buf) {
		f.patching, f.length = false, max(f.length, ceilBlock(to))
		x.got = nil
		end(out)
		s.lookOver(p, x, out)
	}, out)
}

// lookOver reads the segment from the stretch on, and forgets the damage up to where it meets the next one.
func (s *Store) lookOver(p *Partition, x *patching, out *event.Buf) {
	if p.dead || p.patching != x {
		return
	}
	w := s.newWalk(p, x.file.base, x.from.Pos)
	w.only = true
	if x.file.inFile() {
		w.disk = x.file.size
	}
	w.visit = func(record.Batch, int64, int64) bool { return true }
	w.done = func(w *walk, reason string, out *event.Buf) {
		x.busy = false
		switch {
		case p.dead || p.patching != x:
			return
		case reason == walkMoved:
			p.patching = nil
			return
		}
		to := p.segment(x.file).End
		if reason != walkEnded {
			to = w.offset
		}
		if to <= x.damage.From {
			out.Hit("store/patched-in-vain")
			x.hopeless = true
			return
		}
		out.Hit("store/patched")
		s.unhurt(p, x, to, out)
	}
	w.run(out)
}

// unhurt forgets the damage of x's segment that begins below the offset to.
func (s *Store) unhurt(p *Partition, x *patching, to int64, out *event.Buf) {
	s.keepImage(p)
	p.damage = slices.DeleteFunc(slices.Clone(p.damage), func(d Damage) bool {
		return !d.Kept && x.from.Offset <= d.From && d.From < to
	})
	p.heal(p.log.Start())
	p.changed()
	x.over, x.file.unindexed = true, false
	s.patched = append(s.patched, Patched{TP: p.tp, Damage: Damage{From: x.damage.From, To: min(to, x.to.Offset), Reason: x.damage.Reason}})
	s.enqueue(p)
	s.rebuildDerived(p, out)
}

// TakePatched lists what was mended since the last call.
func (s *Store) TakePatched() []Patched {
	list := s.patched
	s.patched = nil
	return list
}
