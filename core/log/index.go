package log

import (
	"slices"
	"sort"

	"github.com/highwater-log/highwater/core/record"
)

// IndexEntry maps a batch's base Offset to its byte position Pos in a segment. MaxTimestamp (-1 if none) and the
// running checksum Sum cover the batches before it.
type IndexEntry struct {
	Offset       int64
	Pos          int64
	MaxTimestamp int64
	Sum          uint64
}

// Index is the sparse index of one segment. A lookup returns a position from which to scan forward. Entries below
// byte From may be missing until the index file is loaded or the segment is scanned.
type Index struct {
	Entries []IndexEntry
	From    int64
	Sum     uint64 // running checksum of the batches below From
	window  int64  // position of the first entry that Evict kept below From; 0 for none
}

// Evict drops the entries before the last one at or below byte saved, which becomes From. It keeps a window of up to
// keep of them, starting at the last one at or below byte pos, and returns the window's length. keep must be 0 unless
// the index is complete.
//
//	before   | | | | | | | | | | | | | | | | |
//	after            | | | |           | | | |
//	                 ^ pos             ^ From
func (x *Index) Evict(saved, pos int64, keep int) (kept int) {
	floor := func(pos int64) int {
		return sort.Search(len(x.Entries), func(i int) bool { return x.Entries[i].Pos > pos }) - 1
	}
	if n := floor(saved); n >= 0 && x.Entries[n].Pos > x.From {
		x.From, x.Sum = x.Entries[n].Pos, x.Entries[n].Sum
	}
	end := floor(x.From-1) + 1
	first := min(max(floor(pos), 0), end)
	kept, x.window = min(keep, end-first), 0
	if kept > 0 && first > 0 {
		x.window = x.Entries[first].Pos
	}
	x.Entries = slices.Concat(x.Entries[first:first+kept], x.Entries[end:])
	return kept
}

// add indexes the batch at pos if it is at least interval bytes after the last entry. before and sum are the largest
// timestamp and running checksum of the preceding batches.
//
// The batch at From is always indexed, because the distance to the last entry is unknown there. Otherwise a segment
// that gets one batch after each restart would never get an entry.
func (x *Index) add(offset, pos, before int64, sum uint64, interval int64) {
	last := int64(0)
	if n := len(x.Entries); n > 0 {
		last = x.Entries[n-1].Pos
	}
	if pos-last >= interval || pos == x.From && pos > last {
		x.Entries = append(x.Entries, IndexEntry{Offset: offset, Pos: pos, MaxTimestamp: before, Sum: sum})
	}
}

// truncate removes the entries at or after pos. sum is the running checksum at pos.
func (x *Index) truncate(pos int64, sum uint64) {
	if x.window > 0 {
		x.Evict(0, 0, 0) // the scan after a truncation takes the entries below From for a prefix
	}
	n := sort.Search(len(x.Entries), func(i int) bool { return x.Entries[i].Pos >= pos })
	x.Entries = x.Entries[:n:n]
	if x.From > pos {
		x.From, x.Sum = pos, sum
	}
}

// floor returns the position of the last entry at or below offset, or 0.
func (x *Index) floor(offset int64) int64 {
	n := sort.Search(len(x.Entries), func(i int) bool { return x.Entries[i].Offset > offset })
	if n == 0 {
		return 0
	}
	return x.Entries[n-1].Pos
}

// floorTime returns the position of the last entry before which all timestamps are below ts, or 0.
func (x *Index) floorTime(ts int64) int64 {
	n := sort.Search(len(x.Entries), func(i int) bool { return x.Entries[i].MaxTimestamp >= ts })
	if n == 0 {
		return 0
	}
	return x.Entries[n-1].Pos
}

// ceiling returns the position of the first entry at or above offset, or -1.
func (x *Index) ceiling(offset int64) int64 {
	n := sort.Search(len(x.Entries), func(i int) bool { return x.Entries[i].Offset >= offset })
	if n == len(x.Entries) {
		return -1
	}
	return x.Entries[n].Pos
}

// Prefix returns the longest prefix of s that ends at or before byte pos, either at an index entry or at the end of
// s.
func (s *Segment) Prefix(pos int64) Segment {
	part := *s
	if pos >= s.Size {
		return part
	}
	n := sort.Search(len(s.Index.Entries), func(i int) bool { return s.Index.Entries[i].Pos > pos })
	if n == 0 {
		return emptySegment(s.Base)
	}
	last := s.Index.Entries[n-1]
	part.End, part.Size, part.Sum, part.Index.Entries = last.Offset, last.Pos, last.Sum, s.Index.Entries[:n-1:n-1]
	return part
}

// Scanner rebuilds an index from a sequential scan of a segment's batches.
type Scanner struct {
	Index    Index // Index.Sum covers all batches scanned so far
	interval int64
	max      int64
}

// NewScanner returns a scanner at the start of a segment. interval is the index interval in bytes.
func NewScanner(interval int64) *Scanner {
	return &Scanner{Index: Index{Sum: record.InitialChecksum}, interval: interval, max: -1}
}

// Resume returns a scanner that extends the index prefix x of the segment with the given base offset. The caller must
// scan from the returned offset and byte position.
func Resume(interval, base int64, x Index) (s *Scanner, offset, pos int64) {
	s = NewScanner(interval)
	n := len(x.Entries)
	if n == 0 {
		return s, base, 0
	}
	last := x.Entries[n-1]
	s.Index.Entries, s.Index.Sum, s.max = x.Entries[:n:n], last.Sum, last.MaxTimestamp
	return s, last.Offset, last.Pos
}

// Batch adds the next batch, which is at byte pos.
func (s *Scanner) Batch(b record.Batch, pos int64) {
	s.Index.add(b.BaseOffset(), pos, s.max, s.Index.Sum, s.interval)
	s.max = max(s.max, b.MaxTimestamp())
	s.Index.Sum = b.RunningChecksum(s.Index.Sum)
}
