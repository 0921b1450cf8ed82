package store

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// Whether batches are those that were written where they lie. A checksum says that a batch is whole, and its offset that it would fit:
// so would one of another log, in a block that the disk has put to the wrong place, or one that was cut away since. The marks of a
// segment (core/log/marks.go) tell. A walk reads from mark to mark, and shows a batch only once the headers up to the next mark have the
// sum that those had which were written:
//
//	marks    a                        b                        c
//	file     [ batch ][ batch ][ batch ][ another's, that fits   ][ batch ]
//	          \_______ believed _______/ \______ damage, by name _______/
//
// Marks come from the appends, from the index file, and from the checkpoint, which has that of each segment's end. So a walk that
// makes an index anew is held to the mark at its end, and what it has learned is one from then on.

// known is what a walk knows of the place that it has come to.
type known struct {
	sum     uint64 // running sum of the segment's batches before pos, 0 if nobody knows it
	until   int64  // below it, the headers of what was read are those that were written
	stop    int64  // end of the read under way
	stopSum uint64 // and the sum there
	scans   bool   // it is held to no mark, but makes them
	skims   bool   // and looks at headers alone: the sum at the end will tell
}

// enter is what is known of byte pos of the segment base, where a batch begins: the sum before it, and the offset of the batch. hinted: only
// that it comes behind that offset.
func (p *Partition) enter(base, pos int64) (sum uint64, offset int64, hinted bool) {
	f := p.file(base)
	if f == nil || pos == 0 {
		return record.FirstSum, base, false
	}
	if b := p.tail.at(base, pos); b != nil && b.file == f && b.pos == pos {
		return b.sum, b.base, false
	}
	if e := p.segment(f).Index.At(pos); e != nil && e.Sum != 0 {
		return e.Sum, e.Offset, false
	}
	return 0, base, true
}

// sumAt is the running sum at byte pos of f's segment, 0 where it is not known.
func (p *Partition) sumAt(f *segfile, pos int64) uint64 {
	if b := p.tail.at(f.base, pos); b != nil && b.file == f && b.pos == pos {
		return b.sum
	}
	return p.segment(f).SumAt(pos)
}

// learns has the marks of f fetched that the walk needs next, and goes on when they are there; false: it needs none.
func (w *walk) learns(f *segfile, out *event.Buf) bool {
	near := w.s.cfg.IndexInterval
	if g := w.p.segment(f); w.scans || g.Index.Sum == 0 || !g.Unmarked(w.pos, near) {
		return false
	}
	w.s.needIndex(w.p, f, func(reason string, out *event.Buf) {
		if reason != walkEnded && reason != walkMoved && w.p.segment(f).Unmarked(w.pos, near) {
			w.done(w, reason, out)
			return
		}
		w.run(out)
	}, out)
	return true
}

// reach is up to where f is read: to a mark, the first one that gives all that is wanted, if that is no more than one read.
func (w *walk) reach(f *segfile) int64 {
	limit := w.disk
	if limit == 0 {
		limit = w.p.tail.begins(f, f.size)
	}
	end := min(limit, w.pos+max(w.want, record.HeaderSize))
	w.until, w.stopSum = w.pos, 0
	if !w.scans {
		g := w.p.segment(f)
		at, sum := g.NextMark(end - 1)
		if low := g.LastMark(end); at-w.pos > w.s.cfg.MaxReadBytes && low > w.pos {
			at, sum = low, g.SumAt(low)
		}
		if sum != 0 {
			end = min(at, limit)
		}
		w.stopSum = w.p.sumAt(f, end)
	}
	w.stop = end
	return end
}

// stretch is how many bytes the next read fetches at least: all up to the next mark.
func (w *walk) stretch() int64 {
	at, _ := w.p.segment(w.p.file(w.base)).NextMark(w.pos)
	return at - w.pos
}

// place holds the headers in data, from pos on up to the next mark, to what was written there. It says what is wrong.
func (w *walk) place(data []byte, f *segfile) (reason string) {
	g := w.p.segment(f)
	at, want := g.NextMark(w.pos)
	if w.stop > w.pos && w.stop <= at {
		at, want = w.stop, w.stopSum
	}
	if w.sum == 0 {
		w.sum = w.p.sumAt(f, w.pos)
	}
	if w.until = at; w.scans || want == 0 || w.sum == 0 {
		return ""
	}
	sum, rest := w.sum, data[:min(at-w.pos, int64(len(data)))]
	for len(rest) >= record.HeaderSize {
		b := record.Batch(rest)
		n := b.Size()
		if n < record.HeaderSize || n > len(rest) {
			break
		}
		sum, rest = b.RunningSum(sum), rest[n:]
	}
	if sum == want && len(rest) == 0 {
		return ""
	}
	return misplaced(at)
}

func misplaced(to int64) string {
	return fmt.Sprintf("the batches up to byte %d are not those that were written there", to)
}
