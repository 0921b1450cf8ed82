package retained

import (
	"math"
	"math/bits"
	"slices"
	"sort"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// Range is the bytes [From, To) of a segment, which are stored in Set. If that is merged, some of them may be in the
// segment file, and only the table tells which.
type Range struct {
	From, To int64
	Bytes    int64 // stored in Set; an estimate once the range of a merged set has been shortened
	Set      *Set
	Table    Table
}

// clip returns the part [from, to) of r.
func (r Range) clip(from, to int64) Range {
	high, low := bits.Mul64(uint64(r.Bytes), uint64(to-from))
	bytes, _ := bits.Div64(high, low, uint64(r.To-r.From))
	return Range{From: from, To: to, Bytes: max(1, int64(bytes)), Set: r.Set, Table: r.Table}
}

// Ranges holds the ranges of one segment (RC-1).
type Ranges []Range

// Add appends a range after all others.
func (rs *Ranges) Add(r Range) {
	if !rs.accepts(r) {
		invariant.Violated("RC-1: range [%d, %d) cannot follow byte %d", r.From, r.To, rs.End())
	}
	r.Set.Live += r.Bytes
	*rs = append(*rs, r)
}

func (rs Ranges) accepts(r Range) bool {
	return rs.End() <= r.From && r.From < r.To && r.From%event.BlockSize == 0 && r.To%event.BlockSize == 0 &&
		0 < r.Bytes && r.Bytes <= r.To-r.From
}

// End returns the end of the last range, or 0.
func (rs Ranges) End() int64 {
	if len(rs) == 0 {
		return 0
	}
	return rs[len(rs)-1].To
}

// Overlapping returns the ranges that have bytes in [from, to). They share memory with rs.
func (rs Ranges) Overlapping(from, to int64) Ranges {
	first, end := rs.search(from, to)
	return rs[first:end]
}

func (rs Ranges) search(from, to int64) (first, end int) {
	first = sort.Search(len(rs), func(i int) bool { return rs[i].To > from })
	end = first
	for end < len(rs) && rs[end].From < to && from < to {
		end++
	}
	return first, end
}

// Remove forgets the whole blocks [from, to), which are now in the segment file or no longer in the log. Their sets
// stay in use until a checkpoint has recorded that.
func (rs *Ranges) Remove(from, to int64) {
	first, end := rs.search(from, to)
	var kept Ranges
	for _, r := range (*rs)[first:end] {
		r.Set.Live -= r.Bytes
		r.Set.Unsaved, r.Set.owner.Changed = true, true
		if r.From < from {
			kept = append(kept, r.clip(r.From, from))
		}
		if to < r.To {
			kept = append(kept, r.clip(to, r.To))
		}
	}
	for _, r := range kept {
		r.Set.Live += r.Bytes
	}
	*rs = slices.Replace(*rs, first, end, kept...)
}

// Truncate is Remove for all blocks from byte size on, which must be a block boundary.
func (rs *Ranges) Truncate(size int64) { rs.Remove(size, math.MaxInt64) }

// Drop forgets the ranges of a segment whose file has been removed. No recovery needs them, so their sets may be freed
// without a checkpoint, for which a full disk may have no space.
func (rs *Ranges) Drop() {
	for _, r := range *rs {
		r.Set.Live -= r.Bytes
		r.Set.owner.Changed = true
	}
	*rs = nil
}
