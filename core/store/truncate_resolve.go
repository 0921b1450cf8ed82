package store

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
)

// resolveTruncation finds the byte position of a truncation of f that is known only by offset.
func (lr *logReader) resolveTruncation(p *Partition, f *segmentFile, out *event.Buf) {
	if f.indexing || f.busy {
		return
	}
	f.indexing = true
	out.Hit("store/cut-looked-up")
	g := p.segment(f)
	r := &truncationResolver{reader: lr, p: p, f: f, generation: p.log.Generation(), to: g.End}
	switch {
	case f.hasReusableIndex():
		lr.indexes.readReusable(p, f, r.scanFrom, out)
	case g.Index.From == 0:
		r.scanFrom(entriesBelow(g.Index, r.to, f.Written()), out)
	default:
		r.scanFrom(entriesBelow(g.Index, r.to, min(g.Index.From, f.Written())), out)
	}
}

// truncationResolver scans a segment from the nearest index entry to the truncation offset. It cannot use a cursor,
// which needs the segment size that is being determined.
type truncationResolver struct {
	reader     *logReader
	p          *Partition
	f          *segmentFile
	generation int64
	to         int64 // truncation offset
	pos        int64
	max        int64 // largest timestamp before pos
	next       int64 // offset expected at pos
	hinted     bool  // pos comes from an index entry that no batch has confirmed
	tries      int
	scan       *log.Scanner
}

// scanFrom starts the scan at the last entry of the index prefix x.
func (r *truncationResolver) scanFrom(x log.Index, out *event.Buf) {
	if r.isOutdated() {
		r.release(out)
		return
	}
	r.hinted, r.max, r.tries = false, -1, 0
	if n := len(x.Entries); n > 0 && x.Entries[n-1].Sum != 0 {
		r.hinted, r.max = true, x.Entries[n-1].MaxTimestamp
	} else {
		x = log.Index{} // cannot resume without a checksum
	}
	r.scan, r.next, r.pos = log.Resume(r.reader.cfg.IndexInterval, r.f.base, x)
	r.readNext(r.reader.cfg.MaxReadBytes, out)
}

// release ends the scan, and resumes the reads that asked for the index meanwhile.
func (r *truncationResolver) release(out *event.Buf) {
	waiting := r.f.indexWaiters
	r.f.indexing, r.f.indexWaiters = false, nil
	for _, then := range waiting {
		then(errInvalidated, out)
	}
}

func (r *truncationResolver) readNext(want int64, out *event.Buf) {
	end := min(r.pos+want, r.f.Written())
	var partial []byte
	if at := floorBlock(r.f.Written()); len(r.f.Partial()) > 0 && end > at {
		// Prefer the in-memory copy of the last block: a crash may have torn the one on disk.
		partial = r.f.Partial()[max(r.pos-at, 0) : end-at]
		end = max(at, r.pos)
	}
	if end == r.pos {
		r.consume(partial, nil, out)
		return
	}
	r.read(r.pos, end, func(data []byte, err error, out *event.Buf) {
		r.consume(append(data[:len(data):len(data)], partial...), err, out)
	}, out)
}

// isOutdated reports whether a later truncation, trim or deletion has made the scan pointless.
func (r *truncationResolver) isOutdated() bool {
	return r.p.deleted || r.p.log.Generation() != r.generation || r.p.file(r.f.base) != r.f
}

// consume scans data, and repeats the read if that or the scan has failed.
func (r *truncationResolver) consume(data []byte, err error, out *event.Buf) {
	if err == nil {
		err = r.scanBatches(data, out)
	}
	if err == nil {
		return
	}
	r.tries++
	if r.tries < maxReadAttempts {
		r.readNext(r.reader.cfg.MaxReadBytes, out)
		return
	}
	if r.hinted {
		out.Hit("store/index-misled")
		r.scanFrom(log.Index{}, out)
		return
	}
	out.Hit("store/read-damaged")
	r.markDamaged(err)
	r.pos = max(r.pos, min(record.HeaderSize, r.f.Written())) // a segment that covers offsets is never empty (L-6)
	r.readLastBlock(out)
}

// scanBatches verifies the batches in data. Unless one is invalid, it continues with the next read.
func (r *truncationResolver) scanBatches(data []byte, out *event.Buf) error {
	for start := r.pos; ; {
		b, rest, err := record.Parse(data)
		switch short := errors.Is(err, record.ErrShort); {
		case short && r.pos > start:
			r.readNext(r.reader.cfg.MaxReadBytes, out)
			return nil
		case short && len(data) >= record.HeaderSize && r.pos+int64(record.Batch(data).Size()) <= r.f.Written():
			r.readNext(int64(record.Batch(data).Size()), out)
			return nil
		case err == nil:
			err = record.Verify(b)
		}
		if err != nil {
			return err
		}
		if b.BaseOffset() != r.next { // the batch's checksum does not cover it
			return fmt.Errorf("found offset %d, expected %d", b.BaseOffset(), r.next)
		}
		r.hinted = false
		if r.next != r.to {
			if b.NextOffset() > r.to {
				return fmt.Errorf("offset %d is inside the batch [%d, %d)", r.to, r.next, b.NextOffset())
			}
			r.scan.Batch(b, r.pos)
			r.next, r.max, r.pos = b.NextOffset(), max(r.max, b.MaxTimestamp()), r.pos+int64(len(b))
			data, r.tries = rest, 0
		}
		if r.next == r.to {
			r.readLastBlock(out)
			return nil
		}
	}
}

// read reads the bytes [from, to) of the segment and calls then, unless the scan has to end.
func (r *truncationResolver) read(from, to int64, then readFunc, out *event.Buf) {
	r.reader.pin(r.f)
	file := r.reader.path(r.p, event.FileSegment, r.f.base)
	r.reader.disk.read(file, from, to, func(data []byte, err error, out *event.Buf) {
		r.reader.unpin(r.p, r.f)
		if r.isOutdated() || errors.Is(err, errPrevented) {
			r.release(out)
			return
		}
		then(data, err, out)
	}, out)
}

// markDamaged records that the truncation point cannot be found.
func (r *truncationResolver) markDamaged(cause error) {
	reason := fmt.Sprintf("cannot be truncated: %v", cause)
	r.p.markDamaged(Damage{From: r.p.segment(r.f).Base, To: r.to, Kept: true, Reason: reason})
}

// readLastBlock loads the partial block at the truncation point, which the file keeps in memory.
func (r *truncationResolver) readLastBlock(out *event.Buf) {
	from := floorBlock(r.pos)
	if from == r.pos {
		r.applySize(nil, out)
		return
	}
	if int64(len(r.f.Partial())) >= r.pos-from && from == floorBlock(r.f.Written()) {
		r.applySize(r.f.Partial()[:r.pos-from], out)
		return
	}
	r.read(from, r.pos, func(data []byte, err error, out *event.Buf) {
		partial := make([]byte, r.pos-from)
		if copy(partial, data) < len(partial) {
			r.markDamaged(cmp.Or(err, errors.New("the file ends early")))
		}
		r.applySize(partial, out)
	}, out)
}

// applySize records the exact size of the segment.
func (r *truncationResolver) applySize(partial []byte, out *event.Buf) {
	f := r.f
	f.Resolve(r.pos, partial)
	f.reusableBelow = 0
	r.p.log.Resolve(f.base, r.pos, r.max, r.scan.Index)
	r.release(out)
	r.reader.segments.enqueue(r.p)
	r.reader.rebuildDerived(r.p, out)
}

// hasUnresolvedTruncation reports whether the byte position of a truncation is still unknown.
func (p *Partition) hasUnresolvedTruncation() bool {
	return slices.ContainsFunc(p.busy, (*segmentFile).Unresolved)
}
