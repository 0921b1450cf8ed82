package log

import (
	"sort"

	"github.com/highwater-log/highwater/core/record"
)

// A mark is a batch boundary at which the running checksum of the segment is recorded (see package record). Data
// between two marks can be verified against them. This catches what batch CRCs cannot, such as a misdirected block
// with valid batches and matching offsets.
//
//	segment  [ batch | batch | batch | batch | batch | batch )
//	marks    1               s2              s4              s6
//
// The marks are the segment's start and end, each index entry, and Index.From. A checksum of 0 means unknown, as in
// segments from older formats until their index is rebuilt.

// ChecksumAt returns the running checksum at byte pos, or 0 if none is recorded there.
func (s *Segment) ChecksumAt(pos int64) uint64 {
	if pos == 0 {
		return record.InitialChecksum
	}
	if at, sum := s.NextMark(pos - 1); at == pos {
		return sum
	}
	return 0
}

// RangeChecksum returns the running checksum of offsets [from, to). It returns 0 unless from is a segment's base
// offset and to is an index entry or the end of that segment.
func (l *Log) RangeChecksum(from, to int64) uint64 {
	s := &l.segments[l.Find(from)]
	if s.Base != from || to <= from {
		return 0
	}
	if to == s.End {
		return s.Sum
	}
	entries := s.Index.Entries
	n := sort.Search(len(entries), func(i int) bool { return entries[i].Offset >= to })
	if n < len(entries) && entries[n].Offset == to {
		return entries[n].Sum
	}
	return 0
}

// LastMark returns the position of the last checksum mark at or before byte pos.
func (s *Segment) LastMark(pos int64) int64 {
	if pos >= s.Size {
		return s.Size
	}
	x := &s.Index
	at := int64(0)
	if n := sort.Search(len(x.Entries), func(i int) bool { return x.Entries[i].Pos > pos }); n > 0 {
		at = x.Entries[n-1].Pos
	}
	if x.From <= pos {
		at = max(at, x.From)
	}
	return at
}

// Unmarked reports whether byte pos is in the unindexed range just before Index.From, and that range is longer than
// near bytes, or if pos precedes the window that Index.Evict kept.
func (s *Segment) Unmarked(pos, near int64) bool {
	from := s.Index.From
	if pos >= from || from <= near {
		return false
	}
	at, _ := s.NextMark(pos)
	return pos < s.Index.window || at == from && from-s.LastMark(pos) > near
}

// At returns the entry at byte pos, or nil.
func (x *Index) At(pos int64) *IndexEntry {
	n := sort.Search(len(x.Entries), func(i int) bool { return x.Entries[i].Pos >= pos })
	if n == len(x.Entries) || x.Entries[n].Pos != pos {
		return nil
	}
	return &x.Entries[n]
}

// NextMark returns the first checksum mark after byte pos, which must be inside the segment.
func (s *Segment) NextMark(pos int64) (at int64, sum uint64) {
	x := &s.Index
	at, sum = s.Size, s.Sum
	if n := sort.Search(len(x.Entries), func(i int) bool { return x.Entries[i].Pos > pos }); n < len(x.Entries) {
		at, sum = x.Entries[n].Pos, x.Entries[n].Sum
	}
	if pos < x.From && x.From <= at {
		return x.From, x.Sum
	}
	return at, sum
}
