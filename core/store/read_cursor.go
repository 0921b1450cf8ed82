package store

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/internal/chunkcache"
)

// cursor iterates over a partition's batches in order and passes each to visit. Reads, timestamp lookups, scrubbing
// and rebuilds all use it. A truncation or deletion invalidates it.
//
//	[0, readableEnd): from disk, verified      partial last block: from memory      the rest: from the tail
type cursor struct {
	reader        *logReader
	p             *Partition
	generation    int64
	base          int64         // base offset of the current segment
	pos           int64         // position of the next batch in it
	offset        int64         // expected offset of the next batch; a lower bound if hinted
	hinted        bool          // pos comes from an index entry that is not yet confirmed
	deletedFrom   int64         // first trimmed offset that the caller wants; math.MaxInt64 for none
	want          int64         // size of the next read
	singleSegment bool          // stop at the end of the segment
	diskEnd       int64         // if not 0, bypass the tail and read the file up to here
	fileBytes     int64         // bytes read from files, without retries
	tries         int           // failed attempts of the current read
	yields        bool          // between reads, start the file operations that wait for readers
	narrow        bool          // a large read failed, so read from one mark to the next
	memory        *event.Buffer // backs the batch being visited; nil if garbage collected
	cached        bool          // use and fill the read cache
	shares        bool          // share reads of retained chunks with the readers of other partitions
	span          *span         // has the batch being visited, if that is from the read cache
	partial       []byte        // if not nil, it takes the place of segmentFile.Partial
	visit         func(b record.Batch, base, pos int64) (more bool)
	verifyState
	nextReadSize func(next int64) int64 // optional; gets the next batch's minimum size, returns 0 to stop
	done         func(err error, out *event.Buf)
}

// errInvalidated ends a cursor whose position is no longer valid.
var errInvalidated = errors.New("the log was truncated, trimmed or deleted")

// newCursor returns a cursor at byte pos of segment base, which must be a batch boundary.
func (lr *logReader) newCursor(p *Partition, base, pos int64) *cursor {
	w := &cursor{
		reader: lr, p: p, generation: p.log.Generation(), base: base, pos: pos, deletedFrom: math.MaxInt64,
		want: lr.cfg.MaxReadBytes,
	}
	w.checksum, w.offset, w.hinted = p.cursorStart(base, pos)
	return w
}

// isOutdated reports whether a truncation has invalidated the cursor's position.
func (c *cursor) isOutdated() bool {
	if mutant.Enabled(mutant.OldGeneration) {
		return false
	}
	return c.p.log.Generation() != c.generation
}

// run advances until the cursor is done or has to wait for the disk.
func (c *cursor) run(out *event.Buf) {
	for {
		if c.p.deleted || c.isOutdated() {
			c.done(errInvalidated, out)
			return
		}
		f := c.p.file(c.base)
		if f == nil || f.Unresolved() {
			c.done(errInvalidated, out)
			return
		}
		if c.pos >= f.Size() {
			if !c.nextSegment() {
				c.done(nil, out)
				return
			}
			continue
		}
		leavesCache := c.span != nil
		switch b := c.fromMemory(f); {
		case b != nil && c.deliver(b):
			continue
		case b != nil:
			c.done(nil, out)
		case leavesCache:
			c.continueRead(record.HeaderSize, out)
		case !c.awaitLoad(f, out):
			c.read(f, out)
		}
		return
	}
}

// fromMemory returns the next batch if the tail or the read cache has it, and otherwise nil.
func (c *cursor) fromMemory(f *segmentFile) record.Batch {
	if b := c.p.tail.at(c.base, c.pos); c.diskEnd == 0 && b != nil && b.file == f && b.pos == c.pos {
		c.memory, c.span = b.memory, nil
		return b.batch
	}
	c.span = c.cachedSpan(f)
	if c.span == nil {
		return nil
	}
	c.memory = c.span.memory
	return c.span.batchAt(c.pos)
}

// nextSegment moves to the next segment and reports whether there is one.
func (c *cursor) nextSegment() bool {
	if c.singleSegment {
		return false
	}
	i := slices.IndexFunc(c.p.files, func(f *segmentFile) bool { return f.base > c.base })
	if i < 0 {
		return false
	}
	c.base, c.pos = c.p.files[i].base, 0
	c.offset, c.checksum = c.base, record.InitialChecksum
	return true
}

// deliver advances past b and passes it to visit.
func (c *cursor) deliver(b record.Batch) (more bool) {
	pos := c.pos
	c.pos += int64(len(b))
	c.checksum = b.RunningChecksum(c.checksum)
	c.offset, c.hinted = b.NextOffset(), false
	return c.visit(b, c.base, pos)
}

// read reads from the file at pos. It copies the partial last block from memory now, since that may change during the
// read.
func (c *cursor) read(f *segmentFile, out *event.Buf) {
	if c.awaitIndex(f, out) {
		return
	}
	s := c.reader
	end := c.planRead(f)
	disk := max(min(end, f.readableEnd()), c.pos)
	var partial []byte
	if low := max(disk, floorBlock(f.Written())); end > disk && len(f.Partial()) > 0 {
		block := f.Partial()
		if len(c.partial) == len(block) {
			block = c.partial
		}
		partial = slices.Clone(block[low-floorBlock(f.Written()) : min(end-floorBlock(f.Written()), int64(len(block)))])
	}
	if f.patching || disk+int64(len(partial)) < end && f.busy {
		if s.state == ReadOnly {
			c.done(errPrevented, out) // The operation that the read would wait for may never end.
			return
		}
		f.parked = append(f.parked, c)
		return
	}
	if disk == c.pos {
		c.memory = nil
		c.consume(partial, f, out)
		return
	}
	if s.isSaturated() {
		s.awaitSlot(c.run, out)
		return
	}
	out.Hit("store/read-disk")
	if !c.ignoreMarks {
		f.cachedIndex.noteRead(c.pos)
	}
	if c.tries == 0 {
		c.fileBytes += disk - c.pos
	}
	s.pin(f)
	low := floorBlock(c.pos)
	memory := s.cfg.Alloc(int(max(ceilBlock(disk), disk+int64(len(partial))) - low))
	file := s.path(c.p, event.FileSegment, f.base)
	then := func(data []byte, err error, out *event.Buf) {
		defer out.Drop(memory)
		s.unpin(c.p, f)
		if c.yields && s.state == Ready {
			s.segments.advance(out)
		}
		if c.p.deleted || c.isOutdated() || c.p.file(f.base) != f {
			c.done(errInvalidated, out)
			return
		}
		if errors.Is(err, errPrevented) {
			c.done(err, out)
			return
		}
		if err == nil && int64(len(data)) < disk-c.pos {
			err = fmt.Errorf("short read, %d of %d bytes", len(data), disk-c.pos)
		}
		if err != nil && !c.narrow && !c.headersOnly { // still serve the batches before an unreadable block
			out.Hit("store/read-narrowed")
			c.narrow, c.want = true, record.HeaderSize
			c.run(out)
			return
		}
		if err != nil {
			c.handleBadRead(err, out)
			return
		}
		c.memory = memory
		data = memory.Bytes[c.pos-low : disk-low+int64(copy(memory.Bytes[disk-low:], partial))]
		c.consume(data, f, out)
	}
	s.disk.readShared(c.sharedReads(), memory.Bytes, file, c.pos, disk, then, out)
}

// sharedReads returns the cache through which the next read goes, or nil. A retry goes to the disk, because the cache
// may have kept the result of a bad read.
func (c *cursor) sharedReads() *chunkcache.Cache {
	retry := c.tries > 0 || c.narrow
	if mutant.Enabled(mutant.RetryUsesWindow) {
		retry = false
	}
	if !c.shares || retry || !c.reader.cache.isEnabled() {
		return nil
	}
	chunks := c.reader.cache.chunks
	chunks.SetLimit(c.reader.cfg.CacheBytes / chunkCacheShare)
	return chunks
}

// consume verifies and delivers the complete batches in data. An incomplete last batch is fetched by the next read.
func (c *cursor) consume(data []byte, f *segmentFile, out *event.Buf) {
	progress, end := false, c.p.segment(f).End
	for prefetched := c.pos; len(data) > 0; {
		if c.pos >= prefetched && !c.headersOnly {
			prefetched = c.pos + c.prefetch(data)
		}
		if c.pos >= c.verifiedTo {
			if err := c.verifyToNextMark(data, f); err != nil {
				out.Hit("store/misplaced")
				c.handleBadRead(err, out)
				return
			}
		}
		b, rest, err := record.Parse(data)
		if errors.Is(err, record.ErrShort) {
			break
		}
		if err == nil && !c.headersOnly && !c.isTrimmed(b, rest, f) {
			err = record.Verify(b)
		}
		if err == nil && !c.headersOnly && (b.BaseOffset() < c.offset || b.BaseOffset() > c.offset && !c.hinted ||
			b.NextOffset() > end) {
			err = fmt.Errorf("found offsets [%d, %d), expected offset %d", b.BaseOffset(), b.NextOffset(), c.offset)
		}
		if err != nil {
			c.handleBadRead(err, out)
			return
		}
		c.tries, progress = 0, true
		b, data = data[:len(b)], data[len(b):] // with spare capacity, for appendContiguous
		if !c.deliver(b) {
			c.done(nil, out)
			return
		}
	}
	need := int64(record.HeaderSize)
	if len(data) >= record.HeaderSize {
		need = int64(record.Batch(data).Size())
	}
	if progress {
		c.continueRead(need, out)
		return
	}
	if need <= int64(len(data)) || need > f.Size()-c.pos || need <= c.want && int64(len(data)) < c.want {
		c.handleBadRead(fmt.Errorf("incomplete batch: expected %d bytes, found %d", need, len(data)), out)
		return
	}
	c.want = need
	c.run(out)
}

// isTrimmed reports whether b, which rest follows in f, needs no verification because it is trimmed and the caller has
// not asked for it. Its own last offset may be corrupt, so what follows must agree.
func (c *cursor) isTrimmed(b record.Batch, rest []byte, f *segmentFile) bool {
	end := max(b.BaseOffset()+1, b.NextOffset())
	if len(rest) >= record.HeaderSize {
		end = max(end, record.Batch(rest).BaseOffset())
	} else if c.pos+int64(len(b)) == f.Size() {
		end = max(end, c.p.segment(f).End)
	}
	return end <= min(c.deletedFrom, c.p.log.Start())
}

// continueRead sizes and starts the next read. The next batch has at least next bytes.
func (c *cursor) continueRead(next int64, out *event.Buf) {
	c.want = c.reader.cfg.MaxReadBytes
	if c.narrow {
		c.want = max(next, ceilBlock(c.pos+1)-c.pos)
	}
	if c.nextReadSize != nil {
		capacity := c.nextReadSize(next)
		if capacity == 0 {
			c.done(nil, out)
			return
		}
		c.want = min(c.want, max(capacity, next))
	}
	c.run(out)
}

// handleBadRead retries a failed read. After maxReadAttempts it marks the rest of the segment as damaged.
func (c *cursor) handleBadRead(err error, out *event.Buf) {
	c.tries++
	c.reader.badReads++
	if c.tries < maxReadAttempts {
		out.Hit("store/read-retry")
		c.run(out)
		return
	}
	if c.headersOnly || max(c.offset, c.deletedFrom) < c.p.log.Start() { // corrupt trimmed records are not damage
		c.done(err, out)
		return
	}
	if c.hinted {
		out.Hit("store/index-misled")
		c.pos, c.offset, c.hinted, c.checksum = 0, c.base, false, record.InitialChecksum
		c.tries, c.want = 0, c.reader.cfg.MaxReadBytes
		c.run(out)
		return
	}
	out.Hit("store/read-damaged")
	at := max(c.offset, c.p.log.Start())
	to := min(at+1, c.p.log.End())
	if n := c.p.file(c.base); n != nil {
		to = max(c.p.segment(n).End, to)
	}
	c.p.markDamaged(Damage{From: at, To: to, Reason: fmt.Sprintf("cannot be read: %s at byte %d: %s",
		c.reader.path(c.p, event.FileSegment, c.base).Path(), c.pos, err)})
	c.done(err, out)
}
