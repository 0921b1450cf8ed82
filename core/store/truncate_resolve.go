package store

import (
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
		then(cursorInvalidated, out)
	}
}

func (r *truncationResolver) readNext(want int64, out *event.Buf) {
	end := min(r.pos+want, r.f.Written())
	var head []byte
	if at := floorBlock(r.f.Written()); len(r.f.Head()) > 0 && end > at {
		// Prefer the in-memory copy of the last block: a crash may have torn the one on disk.
		head = r.f.Head()[max(r.pos-at, 0) : end-at]
		end = max(at, r.pos)
	}
	if end == r.pos {
		r.consume(head, "", out)
		return
	}
	r.reader.pin(r.f)
	file := r.reader.path(r.p, event.FileSegment, r.f.base)
	r.reader.disk.read(file, r.pos, end, func(data []byte, reason string, out *event.Buf) {
		r.reader.unpin(r.p, r.f)
		if r.isOutdated() || reason == readPrevented {
			r.release(out)
			return
		}
		r.consume(append(data[:len(data):len(data)], head...), reason, out)
	}, out)
}

// isOutdated reports whether a later truncation, trim or deletion has made the scan pointless.
func (r *truncationResolver) isOutdated() bool {
	return r.p.deleted || r.p.log.Generation() != r.generation || r.p.file(r.f.base) != r.f
}

func (r *truncationResolver) consume(data []byte, reason string, out *event.Buf) {
	progress := false
	for reason == "" {
		b, rest, err := record.Parse(data)
		if errors.Is(err, record.ErrShort) &&
			(progress || len(data) >= record.HeaderSize && r.pos+int64(record.Batch(data).Size()) <= r.f.Written()) {
			want := r.reader.cfg.MaxReadBytes
			if !progress {
				want = int64(record.Batch(data).Size())
			}
			r.readNext(want, out)
			return
		}
		if err == nil {
			err = record.Verify(b)
		}
		if err != nil {
			reason = err.Error()
			break
		}
		if b.BaseOffset() != r.next { // the batch's checksum does not cover it
			reason = fmt.Sprintf("found offset %d, expected %d", b.BaseOffset(), r.next)
			break
		}
		r.hinted = false
		if r.next == r.to {
			r.readLastBlock(out)
			return
		}
		if b.NextOffset() > r.to {
			reason = fmt.Sprintf("offset %d is inside the batch [%d, %d)", r.to, r.next, b.NextOffset())
			break
		}
		r.next = b.NextOffset()
		r.scan.Batch(b, r.pos)
		r.max = max(r.max, b.MaxTimestamp())
		r.pos += int64(len(b))
		data, progress, r.tries = rest, true, 0
		if b.NextOffset() == r.to {
			r.readLastBlock(out)
			return
		}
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
	r.p.markDamaged(Damage{From: r.p.segment(r.f).Base, To: r.to, Kept: true, Reason: "cannot be truncated: " + reason})
	r.pos = max(r.pos, min(record.HeaderSize, r.f.Written())) // a segment that covers offsets is never empty (L-6)
	r.readLastBlock(out)
}

// readLastBlock loads the partial block at the truncation point, which becomes the file's head.
func (r *truncationResolver) readLastBlock(out *event.Buf) {
	from := floorBlock(r.pos)
	if from == r.pos {
		r.applySize(nil, out)
		return
	}
	if int64(len(r.f.Head())) >= r.pos-from && from == floorBlock(r.f.Written()) {
		r.applySize(r.f.Head()[:r.pos-from], out)
		return
	}
	r.reader.pin(r.f)
	file := r.reader.path(r.p, event.FileSegment, r.f.base)
	r.reader.disk.read(file, from, r.pos, func(data []byte, reason string, out *event.Buf) {
		r.reader.unpin(r.p, r.f)
		if r.isOutdated() || reason == readPrevented {
			r.release(out)
			return
		}
		head := make([]byte, r.pos-from)
		if copy(head, data) < len(head) {
			r.p.markDamaged(Damage{
				From: r.p.segment(r.f).Base, To: r.to, Kept: true, Reason: "cannot be truncated: " + reason,
			})
		}
		r.applySize(head, out)
	}, out)
}

// applySize records the exact size of the segment.
func (r *truncationResolver) applySize(head []byte, out *event.Buf) {
	f := r.f
	f.Resolve(r.pos, head)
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
