package store

import (
	"cmp"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// scan is the progress of one reader of a partition's history. Readers are anonymous, so a read belongs to a scan if it
// starts where that scan's last read has ended. Scans decide what the read cache loads and how long it keeps that:
//
//	segment   . . . . . . [ span ][ span ][ span ][ span ][ load ] . . . . . .
//	            released    ^ slower scan    ^ faster scan
//	                        \__ kept for it __/ \__ read ahead __/
//
// A reader that is alone therefore cycles through a few buffers, however much it reads.
type scan struct {
	from, next int64 // the offsets of its last read; equal while a read is in progress
	base, pos  int64 // the segment and the position of the first byte that it still needs
	bytes      int64 // that all its reads have returned
	// rereads means that the current read starts inside the previous one. Share groups and HTTP readers do that,
	// because they may use only a part of a result.
	rereads bool
	seenAt  event.Time
}

const (
	// scanTimeout is how long after its last read a scan is expected to continue.
	scanTimeout = 5 * event.Second
	// maxScans limits the scans of one partition. A further one replaces the least recently seen.
	maxScans = 128
	// maxReadAhead is how far the cache loads ahead of one scan, and maxUnread how far ahead of all scans together, in
	// units of Config.MaxReadBytes.
	maxReadAhead = 4
	maxUnread    = 32
	// maxLoaded limits all loaded spans in the same unit, because a slower scan may never reach those kept for it.
	maxLoaded = 2 * maxUnread
)

// isScanned reports whether p has a reader that is behind its tail.
func (p *Partition) isScanned(now event.Time) bool {
	return slices.ContainsFunc(p.scans, func(s *scan) bool { return now < s.seenAt+scanTimeout })
}

// beginScan returns the scan that a read from offset continues, or a new one. The read starts at the cursor.
func (lr *logReader) beginScan(c *cursor, offset int64) *scan {
	p := c.p
	p.scans = slices.DeleteFunc(p.scans, func(s *scan) bool { return lr.now >= s.seenAt+scanTimeout })
	i := slices.IndexFunc(p.scans, func(s *scan) bool { return s.from < offset && offset == s.next })
	if i < 0 {
		i = slices.IndexFunc(p.scans, func(s *scan) bool { return s.from < offset && offset < s.next })
	}
	if i < 0 && len(p.scans) == maxScans {
		oldest := slices.MinFunc(p.scans, func(a, b *scan) int { return cmp.Compare(a.seenAt, b.seenAt) })
		p.scans = slices.DeleteFunc(p.scans, func(s *scan) bool { return s == oldest })
	}
	if i < 0 {
		i, p.scans = len(p.scans), append(p.scans, &scan{next: offset, base: c.base})
	}
	s := p.scans[i]
	s.rereads, s.from, s.next = offset < s.next, offset, offset
	lr.moveScan(p, s, c.base, c.pos)
	return s
}

// continueScan records the result of the read x of s, and reads ahead if that was not the first one.
func (lr *logReader) continueScan(p *Partition, s *scan, x *readOp, out *event.Buf) {
	isSequential := s.bytes > 0
	s.next, s.seenAt = x.next, lr.now
	s.bytes += x.bytes
	if !s.rereads {
		lr.moveScan(p, s, x.base, x.pos)
	}
	if isSequential && x.next < x.request.To {
		lr.readAhead(p, x.base, x.pos, s.bytes, out)
	}
}

// moveScan sets the position of s, and releases the loaded spans that it was the last to need. Only the scans in the
// same segment count, so that a reader far behind does not make the cache grow.
func (lr *logReader) moveScan(p *Partition, s *scan, base, pos int64) {
	first := p.log.Find(max(min(s.base, base), p.files[0].base))
	s.base, s.pos, s.seenAt = base, pos, lr.now
	for _, f := range p.files[first:] {
		if f.base > base {
			return
		}
		needed := int64(math.MaxInt64)
		for _, other := range p.scans {
			if other.base == f.base {
				needed = min(needed, other.pos)
			}
		}
		lr.cache.releaseBelow(&f.cached, needed)
	}
}

// readAhead loads what follows byte pos of the segment base, for a scan that has read the given bytes. It loads no more
// than those, so the window doubles with the reader's progress, and a reader that stops wastes less than it has used.
// It takes only idle read slots.
func (lr *logReader) readAhead(p *Partition, base, pos, bytes int64, out *event.Buf) {
	rc, size := &lr.cache, min(bytes, lr.cfg.MaxReadBytes)
	// A scan takes only a quarter of the remaining room, so many scans each get a short window.
	room := min(maxUnread*lr.cfg.MaxReadBytes, lr.cfg.CacheBytes/loadedShare) - rc.unread.bytes
	room -= int64(lr.inFlight) * size
	window := min(bytes, maxReadAhead*lr.cfg.MaxReadBytes, room/4)
	for i := p.log.Find(base); window > 0 && i < len(p.files); i, pos = i+1, 0 {
		f := p.files[i]
		for end := min(f.readableEnd(), p.tail.firstPos(f, f.Size())); window > 0 && pos < end; {
			next := lr.loadAhead(p, f, pos, size, out)
			if next <= pos {
				return
			}
			window, pos = window-(next-pos), next
		}
		if pos < f.Size() {
			return // The rest is in the tail.
		}
	}
}

// loadAhead starts a load of about size bytes at pos, unless that byte is cached or being loaded. It returns the end of
// the span or load that has the byte, or at most pos if there is none yet.
func (lr *logReader) loadAhead(p *Partition, f *segmentFile, pos, size int64, out *event.Buf) (end int64) {
	if x := f.cached.at(pos); x != nil {
		return x.end()
	}
	if l := f.cached.loading(pos); l != nil {
		return l.cursor.readEnd
	}
	// A load must start at a mark. The start of a segment is one, and a load from there also fetches the index.
	g := p.segment(f)
	if lr.isSaturated() || len(lr.queued) > 0 || f.Unresolved() || pos > 0 && g.Unmarked(pos, lr.cfg.IndexInterval) {
		return pos
	}
	w := lr.newCursor(p, f.base, g.LastMark(pos))
	if w.hinted {
		return pos
	}
	out.Hit("store/read-ahead")
	w.want = f.cached.gapEnd(pos, pos+size) - w.pos
	lr.cache.startLoad(f, w, nil, out)
	return w.readEnd
}
