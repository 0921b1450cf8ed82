package log

import (
	"sort"

	"github.com/highwater-log/highwater/core/record"
)

// Mark is a batch boundary in a segment, with its offset, byte position and checksum.
type Mark struct {
	Offset, Pos int64
	Sum         uint64 // running checksum of the preceding batches; 0 if unknown
}

// RepairRange returns the smallest range between two marks that covers every disk block touched by the index interval
// containing offset. block is the block size in bytes.
//
//	marks    a         b            c          d
//	blocks   |    .    |    .    .  | .    .   |         offset is between b and c: returns [a, d)
//
// With these batches the caller can rewrite those blocks without reading them. The range extends at least reach bytes
// past the start of the interval, or to the end of the segment.
func (s *Segment) RepairRange(offset, block, reach int64) (from, to Mark) {
	entries := s.Index.Entries
	next := sort.Search(len(entries), func(i int) bool { return entries[i].Offset > offset })
	from, to = Mark{Offset: s.Base, Sum: record.InitialChecksum}, Mark{Offset: s.End, Pos: s.Size, Sum: s.Sum}
	around := int64(0)
	if next > 0 {
		around = entries[next-1].Pos
	}
	for i := next - 1; i >= 0; i-- {
		if entries[i].Pos <= around/block*block {
			from = mark(entries[i])
			break
		}
	}
	if next == len(entries) {
		return from, to
	}
	far := max((entries[next].Pos+block-1)/block*block, around+reach)
	for _, e := range entries[next:] {
		if e.Pos >= far {
			return from, mark(e)
		}
	}
	return from, to
}

func mark(e IndexEntry) Mark { return Mark{Offset: e.Offset, Pos: e.Pos, Sum: e.Sum} }
