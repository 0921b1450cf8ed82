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
type verifyState struct {
	checksum        uint64 // running sum of the segment's batches before pos, 0 if nobody knows it
	verifiedTo      int64  // below it, the headers of what was read are those that were written
	readEnd         int64  // end of the read under way
	readEndChecksum uint64 // and the sum there
	ignoreMarks     bool   // it is held to no mark, but makes them
	headersOnly     bool   // and looks at headers alone: the sum at the end will tell
}

// enter is what is known of byte pos of the segment base, where a batch begins: the sum before it, and the offset of the batch. hinted: only
// that it comes behind that offset.
func (p *Partition) cursorStart(base, pos int64) (sum uint64, offset int64, hinted bool) {
	f := p.file(base)
	if f == nil || pos == 0 {
		return record.FirstSum, base, false
	}
	if b := p.tail.at(base, pos); b != nil && b.file == f && b.pos == pos {
		return b.checksum, b.base, false
	}
	if e := p.segment(f).Index.At(pos); e != nil && e.Sum != 0 {
		return e.Sum, e.Offset, false
	}
	return 0, base, true
}

// sumAt is the running sum at byte pos of f's segment, 0 where it is not known.
func (p *Partition) checksumAt(f *segmentFile, pos int64) uint64 {
	if b := p.tail.at(f.base, pos); b != nil && b.file == f && b.pos == pos {
		return b.checksum
	}
	return p.segment(f).SumAt(pos)
}

// learns has the marks of f fetched that the walk needs next, and goes on when they are there; false: it needs none.
func (w *cursor) awaitIndex(f *segmentFile, out *event.Buf) bool {
	near := w.reader.cfg.IndexInterval
	if g := w.p.segment(f); w.ignoreMarks || g.Index.Sum == 0 || !g.Unmarked(w.pos, near) {
		return false
	}
	w.reader.indexes.require(w.p, f, func(reason string, out *event.Buf) {
		if reason != cursorDone && reason != cursorInvalidated && w.p.segment(f).Unmarked(w.pos, near) {
			w.done(w, reason, out)
			return
		}
		w.run(out)
	}, out)
	return true
}

// reach is up to where f is read: to a mark, the first one that gives all that is wanted, if that is no more than one read.
func (w *cursor) planRead(f *segmentFile) int64 {
	limit := w.diskEnd
	if limit == 0 {
		limit = w.p.tail.firstPos(f, f.size)
	}
	end := min(limit, w.pos+max(w.want, record.HeaderSize))
	w.verifiedTo, w.readEndChecksum = w.pos, 0
	if !w.ignoreMarks {
		g := w.p.segment(f)
		at, sum := g.NextMark(end - 1)
		if low := g.LastMark(end); at-w.pos > w.reader.cfg.MaxReadBytes && low > w.pos {
			at, sum = low, g.SumAt(low)
		}
		if sum != 0 {
			end = min(at, limit)
		}
		w.readEndChecksum = w.p.checksumAt(f, end)
	}
	w.readEnd = end
	return end
}

// stretch is how many bytes the next read fetches at least: all up to the next mark.
func (w *cursor) bytesToNextMark() int64 {
	at, _ := w.p.segment(w.p.file(w.base)).NextMark(w.pos)
	return at - w.pos
}

// place holds the headers in data, from pos on up to the next mark, to what was written there. It says what is wrong.
func (w *cursor) verifyToNextMark(data []byte, f *segmentFile) (reason string) {
	g := w.p.segment(f)
	at, want := g.NextMark(w.pos)
	if w.readEnd > w.pos && w.readEnd <= at {
		at, want = w.readEnd, w.readEndChecksum
	}
	if w.checksum == 0 {
		w.checksum = w.p.checksumAt(f, w.pos)
	}
	if w.verifiedTo = at; w.ignoreMarks || want == 0 || w.checksum == 0 {
		return ""
	}
	sum, rest := w.checksum, data[:min(at-w.pos, int64(len(data)))]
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
	return mismatchReason(at)
}

func mismatchReason(to int64) string {
	return fmt.Sprintf("the batches up to byte %d are not those that were written there", to)
}
