package store

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// Verification is the progress of Store.Verify on one log. The zero value has not begun.
type Verification struct {
	p          *Partition
	next, end  int64  // the offsets that remain
	generation uint64 // of the checkpoint after which no recovery needs their journal frames
	reading    bool
	canceled   bool
}

// IsReading reports whether v waits for the disk.
func (v *Verification) IsReading() bool { return v.reading }

// Cancel ends v after the read in flight.
func (v *Verification) Cancel() { v.canceled = true }

// Verify reads the records that p had at the first call from the disk, past all caches, and reports whether all are
// intact. The caller repeats it until then. Corruption becomes damage of p, and Verify resumes after the repair.
// Like every read, it takes the partial last block of the active segment from memory.
func (s *Store) Verify(p *Partition, v *Verification, out *event.Buf) (intact bool) {
	if v.reading {
		return false
	}
	if v.p != p {
		*v = Verification{p: p, end: p.log.End()}
		if p.log.Start() < v.end && s.state == Ready {
			v.generation = s.ckpt.requestBothCopies()
			s.ckpt.expedite(v.generation)
		}
	}
	if s.ckpt.generation < v.generation {
		return false
	}
	v.advance(&s.reader, out)
	return !v.reading && v.mayContinue(&s.reader) && v.next >= v.end
}

func (v *Verification) mayContinue(lr *logReader) bool {
	return !v.canceled && lr.state == Ready && !lr.stopRequested && !v.p.deleted && len(v.p.Damaged()) == 0 &&
		!v.p.Repairing()
}

// advance starts on the segment that has the next offset.
func (v *Verification) advance(lr *logReader, out *event.Buf) {
	v.next = max(v.next, v.p.log.Start())
	v.end = min(v.end, v.p.log.End())
	v.reading = v.next < v.end && v.mayContinue(lr)
	if !v.reading {
		return
	}
	lr.locate(v.p, v.next, func(base, pos int64, err error, out *event.Buf) {
		lr.disk.failIfPrevented(err, out)
		f := v.p.file(base)
		v.reading = err == nil && f != nil && !f.Unresolved() && v.p.segment(f).End > v.next
		if v.reading {
			v.readSegment(lr, f, pos, out)
		}
	}, out)
}

// readSegment reads the written batches of f from byte pos on.
func (v *Verification) readSegment(lr *logReader, f *segmentFile, pos int64, out *event.Buf) {
	c, to := lr.newCursor(v.p, f.base, pos), v.p.segment(f).End
	c.singleSegment, c.yields, c.diskEnd = true, true, f.Size()
	if unwritten := v.p.tail.at(f.base, f.Written()); unwritten != nil && unwritten.file == f {
		c.diskEnd = unwritten.pos
	}
	c.visit = func(b record.Batch, _, _ int64) bool {
		v.next = max(v.next, b.NextOffset())
		return c.pos < c.diskEnd && v.mayContinue(lr)
	}
	c.done = func(err error, out *event.Buf) {
		v.reading = false
		lr.disk.failIfPrevented(err, out)
		if err == nil && c.pos >= c.diskEnd {
			v.next = to
			v.advance(lr, out)
		}
	}
	if pos >= c.diskEnd {
		c.done(nil, out)
		return
	}
	c.run(out)
}
