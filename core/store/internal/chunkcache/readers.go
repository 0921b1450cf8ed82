package chunkcache

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store/internal/retained"
)

// Reader is the progress of a partition's replay after one read.
type Reader struct {
	TP           event.TP
	Segment, Pos int64 // base offset of the segment, and the end of the read in it
	Set          int64 // ID of the set that the read is in; never a merged one
	Rest         retained.Rest

	seenAt event.Time
}

const (
	// maxReaders bounds the readers that are tracked. A set has fewer ranges with the server's limits.
	maxReaders = 1024
	// readerTimeout is how long after its last read a reader is expected to continue.
	readerTimeout = 5 * event.Second
	// reorderWindows is by how many windows the reads of one reader can overtake each other, as when it reads ahead.
	reorderWindows = 8
)

// reach returns how many sets a reader may be behind a window that is kept for it.
func (c *Cache) reach() int64 { return max(c.limit/c.cfg.SetBytes, 1) }

// willRead reports whether r is expected to pass the window k soon. Sets are numbered in the order of their creation.
func (c *Cache) willRead(r *Reader, k key) bool {
	if k.set != r.Set {
		return r.Set < k.set && k.set-r.Set <= c.reach()
	}
	i := slices.Index(r.Rest.Chunks, k.chunk)
	return i > 0 || i == 0 && r.Rest.Offset < k.offset+c.cfg.WindowBytes
}

// isSame reports whether two reads seem to belong to one replay.
func (c *Cache) isSame(a, b *Reader) bool {
	return a.TP == b.TP && max(a.Set-b.Set, b.Set-a.Set) <= c.reach()
}

// isWanted reports whether r and the readers behind it want enough of the window k to read all of it.
func (c *Cache) isWanted(r *Reader, k key) bool {
	bytes, enough := r.Rest.BytesPerChunk, c.cfg.ChunkSize*c.cfg.MinPercent/100
	for i := 0; i < len(c.readers) && bytes < enough; i++ {
		if other := &c.readers[i]; c.willRead(other, k) && !c.isSame(other, r) {
			bytes += other.Rest.BytesPerChunk
		}
	}
	return bytes >= enough
}

// isAwaited reports whether any reader has yet to pass the window k.
func (c *Cache) isAwaited(k key) bool {
	for i := range c.readers {
		if c.willRead(&c.readers[i], k) {
			c.readers[0], c.readers[i] = c.readers[i], c.readers[0] // It is likely to await the later windows too.
			return true
		}
	}
	return false
}

// noteProgress replaces the last known position of r.
func (c *Cache) noteProgress(now event.Time, r *Reader) {
	r.seenAt = now
	c.expireAt = min(c.expireAt, now+readerTimeout)
	for i := range c.readers {
		known := &c.readers[i]
		if !c.isSame(known, r) {
			continue
		}
		behind := known.Pos - r.Pos
		overtaken := known.Segment == r.Segment && behind > 0 && behind < reorderWindows*c.cfg.WindowBytes
		if !overtaken {
			*known = *r
		}
		return
	}
	if len(c.readers) < maxReaders {
		c.readers = append(c.readers, *r)
	}
}

// expireReaders forgets the readers that have stopped.
func (c *Cache) expireReaders(now event.Time) {
	c.readers = slices.DeleteFunc(c.readers, func(r Reader) bool { return now >= r.seenAt+readerTimeout })
	c.expireAt = event.Never
	if len(c.readers) > 0 {
		c.expireAt = now + readerTimeout/4
	}
}
