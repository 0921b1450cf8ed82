package store

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// walk goes over a partition's batches in order, from disk or memory, and shows each to visit. It is what reads, lookups,
// index scans and rebuilds have in common. A truncation or deletion ends it (the generation changes).
//
//	from disk, verified:   [0 .. readable)      the partial block behind: head      the rest: tail
type cursor struct {
	reader        *logReader
	p             *Partition
	generation    int64
	base          int64         // segment that is being walked
	pos           int64         // byte of the next batch in it
	offset        int64         // the next batch begins here, or behind it where hinted
	hinted        bool          // pos is what an index says, and no batch was found there yet
	deletedFrom   int64         // records below the log start are given too, from this offset on; math.MaxInt64 for none
	want          int64         // bytes of the next read
	singleSegment bool          // end with this segment
	diskEnd       int64         // the file is read up to here, whatever memory has of it; 0 for what is not in memory
	tries         int           // of the read under way
	narrow        bool          // it reads from mark to mark: a longer read has failed
	memory        *event.Buffer // that the batch being shown lies in; nil for the collector's
	visit         func(b record.Batch, base, pos int64) (more bool)
	verifyState                          // of where the batches belong
	nextReadSize  func(next int64) int64 // bytes to read where a batch of at least next bytes comes, 0 to end; nil for all there is
	done          func(w *cursor, reason string, out *event.Buf)
}

// Reasons for which a walk ends early, beside damage.
const (
	cursorDone        = ""
	cursorInvalidated = "the log was truncated, trimmed or deleted"
)

// newWalk begins at byte pos of the segment base, where a batch begins.
func (lr *logReader) newCursor(p *Partition, base, pos int64) *cursor {
	w := &cursor{reader: lr, p: p, generation: p.log.Generation(), base: base, pos: pos, deletedFrom: math.MaxInt64, want: lr.cfg.MaxReadBytes}
	w.checksum, w.offset, w.hinted = p.cursorStart(base, pos)
	return w
}

// outdated reports whether the log was truncated since the walk began: what it knows of places is no truth any more.
func (w *cursor) isOutdated() bool {
	if mutant.Enabled(mutant.OldGeneration) {
		return false
	}
	return w.p.log.Generation() != w.generation
}

// run goes on until the walk is done or waits for the disk.
func (w *cursor) run(out *event.Buf) {
	for {
		if w.p.deleted || w.isOutdated() {
			w.done(w, cursorInvalidated, out)
			return
		}
		f := w.p.file(w.base)
		if f == nil || f.unresolved {
			w.done(w, cursorInvalidated, out)
			return
		}
		if w.pos >= f.size {
			if !w.nextSegment() {
				w.done(w, cursorDone, out)
				return
			}
			continue
		}
		if b := w.p.tail.at(w.base, w.pos); w.diskEnd == 0 && b != nil && b.file == f && b.pos == w.pos {
			w.memory = b.memory
			if !w.deliver(b.batch) {
				w.done(w, cursorDone, out)
				return
			}
			continue
		}
		w.read(f, out)
		return
	}
}

// next goes to the next segment, if there is one.
func (w *cursor) nextSegment() bool {
	if w.singleSegment {
		return false
	}
	i := slices.IndexFunc(w.p.files, func(f *segmentFile) bool { return f.base > w.base })
	if i < 0 {
		return false
	}
	w.base, w.pos = w.p.files[i].base, 0
	w.offset, w.checksum = w.base, record.FirstSum
	return true
}

// show passes the batch at pos on.
func (w *cursor) deliver(b record.Batch) (more bool) {
	pos := w.pos
	w.pos += int64(len(b))
	w.checksum = b.RunningSum(w.checksum)
	w.offset, w.hinted = b.NextOffset(), false
	return w.visit(b, w.base, pos)
}

// read fetches what the disk has from pos on; the bytes of the partial last block are taken from memory as they are now.
func (w *cursor) read(f *segmentFile, out *event.Buf) {
	if w.awaitIndex(f, out) {
		return
	}
	s := w.reader
	end := w.planRead(f)
	disk := max(min(end, f.readableEnd()), w.pos)
	var head []byte
	if low := max(disk, floorBlock(f.written)); end > disk && len(f.head) > 0 {
		head = slices.Clone(f.head[low-floorBlock(f.written) : min(end-floorBlock(f.written), int64(len(f.head)))])
	}
	if f.patching || disk+int64(len(head)) < end && f.busy {
		if s.state == ReadOnly {
			w.done(w, "it was being written when the disk failed", out)
			return
		}
		f.parked = append(f.parked, w)
		return
	}
	if disk == w.pos {
		w.memory = nil
		w.consume(head, f, out)
		return
	}
	out.Hit("store/read-disk")
	s.pin(f)
	low := floorBlock(w.pos)
	memory := s.cfg.Alloc(int(max(ceilBlock(disk), disk+int64(len(head))) - low))
	s.disk.readInto(memory.Bytes, s.path(w.p, event.FileSegment, f.base), w.pos, disk, func(data []byte, reason string, out *event.Buf) {
		defer out.Drop(memory)
		s.unpin(w.p, f)
		if w.p.deleted || w.isOutdated() || w.p.file(f.base) != f {
			w.done(w, cursorInvalidated, out)
			return
		}
		if reason == "" && int64(len(data)) < disk-w.pos {
			reason = fmt.Sprintf("%d of %d bytes", len(data), disk-w.pos)
		}
		if reason != "" && !w.narrow && !w.headersOnly { // a block that the disk does not give must not hide the batches before it
			out.Hit("store/read-narrowed")
			w.narrow, w.want = true, record.HeaderSize
			w.run(out)
			return
		}
		if reason != "" {
			w.handleBadRead(reason, out)
			return
		}
		w.memory = memory
		data = memory.Bytes[w.pos-low : disk-low+int64(copy(memory.Bytes[disk-low:], head))]
		w.consume(data, f, out)
	}, out)
}

// take shows the whole batches of what was read. The partial one at its end is read again, with more behind it.
func (w *cursor) consume(data []byte, f *segmentFile, out *event.Buf) {
	progress := false
	for len(data) > 0 {
		if w.pos >= w.verifiedTo {
			if reason := w.verifyToNextMark(data, f); reason != "" {
				out.Hit("store/misplaced")
				w.handleBadRead(reason, out)
				return
			}
		}
		b, _, err := record.Parse(data)
		if errors.Is(err, record.ErrShort) {
			break
		}
		if err == nil && !w.headersOnly && b.NextOffset() > min(w.deletedFrom, w.p.log.Start()) { // nobody is given what lies below that
			err = record.Verify(b)
		}
		if err == nil && !w.headersOnly && (b.BaseOffset() < w.offset || b.BaseOffset() > w.offset && !w.hinted || b.NextOffset() > w.p.segment(f).End) {
			err = fmt.Errorf("offsets [%d, %d) where %d is next", b.BaseOffset(), b.NextOffset(), w.offset)
		}
		if err != nil {
			w.handleBadRead(err.Error(), out)
			return
		}
		w.tries, progress = 0, true
		data = data[len(b):]
		if !w.deliver(b) {
			w.done(w, cursorDone, out)
			return
		}
	}
	need := int64(record.HeaderSize)
	if len(data) >= record.HeaderSize {
		need = int64(record.Batch(data).Size())
	}
	if progress {
		w.continueRead(need, out)
		return
	}
	if need <= int64(len(data)) || need > f.size-w.pos || need <= w.want && int64(len(data)) < w.want {
		w.handleBadRead(fmt.Sprintf("a batch of %d bytes has %d", need, len(data)), out)
		return
	}
	w.want = need
	w.run(out)
}

// goOn reads more, where a batch of at least next bytes comes.
func (w *cursor) continueRead(next int64, out *event.Buf) {
	w.want = w.reader.cfg.MaxReadBytes
	if w.narrow {
		w.want = max(next, ceilBlock(w.pos+1)-w.pos)
	}
	if w.nextReadSize != nil {
		capacity := w.nextReadSize(next)
		if capacity == 0 {
			w.done(w, cursorDone, out)
			return
		}
		w.want = min(w.want, max(capacity, next))
	}
	w.run(out)
}

// bad tries the read again, and marks the offsets from here on as damaged when that did not help.
func (w *cursor) handleBadRead(reason string, out *event.Buf) {
	w.tries++
	w.reader.badReads++
	if w.tries < maxReadAttempts {
		out.Hit("store/read-retry")
		w.run(out)
		return
	}
	if w.headersOnly || max(w.offset, w.deletedFrom) < w.p.log.Start() { // the log has lost nothing with what was deleted
		w.done(w, reason, out)
		return
	}
	if w.hinted {
		out.Hit("store/index-misled")
		w.pos, w.offset, w.hinted, w.tries, w.want, w.checksum = 0, w.base, false, 0, w.reader.cfg.MaxReadBytes, record.FirstSum
		w.run(out)
		return
	}
	out.Hit("store/read-damaged")
	at := max(w.offset, w.p.log.Start())
	to := min(at+1, w.p.log.End())
	if n := w.p.file(w.base); n != nil {
		to = max(w.p.segment(n).End, to)
	}
	w.p.markDamaged(Damage{From: at, To: to, Reason: fmt.Sprintf("cannot be read: %s at byte %d: %s",
		w.reader.path(w.p, event.FileSegment, w.base).Path(), w.pos, reason)})
	w.done(w, reason, out)
}
