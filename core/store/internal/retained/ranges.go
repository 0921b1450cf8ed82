package retained

import (
	"math"
	"slices"
	"sort"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// Sets holds the sets of one store.
type Sets struct {
	List    []*Set // oldest first
	NextID  int64  // above the ID of every set and index file
	Changed bool   // something happened that may allow a set to be freed or require it to be moved
}

// Add appends a set.
func (all *Sets) Add(s *Set) {
	s.owner = all
	all.List, all.NextID, all.Changed = append(all.List, s), max(all.NextID, s.ID+1), true
}

// Set is the chunks that one checkpoint retained, and the index file with the tables of their ranges.
type Set struct {
	ID        int64      // number of the index file; negative if there is none
	Chunks    []int64    // numbers of the chunk files
	IndexSize int64      // bytes in each of the index file's two copies, in whole blocks
	Created   event.Time // earlier than the start of the process if an earlier one created the set
	Live      int64      // bytes in its ranges

	Index   []byte     // one copy of the index until the file is written, and then nil
	Readers int        // reads in flight
	Unsaved bool       // it has lost bytes that the newest checkpoint image still refers to
	SavedBy uint64     // generation of the checkpoint that records the set in its present state
	Suspect bool       // a file may be damaged, so the chunks must not be recycled
	RetryAt event.Time // when to try again after a move has failed

	owner *Sets
}

// IsFree reports whether neither a read nor a recovery needs the set, given the newest durable checkpoint.
func (s *Set) IsFree(generation uint64) bool {
	saved := !s.Unsaved && generation >= s.SavedBy
	if mutant.Enabled(mutant.ChunkFreedBeforeCheckpoint) {
		saved = generation >= s.SavedBy
	}
	return s.Live == 0 && s.Readers == 0 && s.Index == nil && saved
}

// Range is the bytes [From, To) of a segment, which are stored in Set.
type Range struct {
	From, To int64
	Set      *Set
	Table    Table
}

// Ranges holds the ranges of one segment (RC-1).
type Ranges []Range

// Add appends a range after all others.
func (rs *Ranges) Add(r Range) {
	if !rs.accepts(r) {
		invariant.Violated("RC-1: range [%d, %d) cannot follow byte %d", r.From, r.To, rs.End())
	}
	r.Set.Live += r.To - r.From
	*rs = append(*rs, r)
}

func (rs Ranges) accepts(r Range) bool {
	return rs.End() <= r.From && r.From < r.To && r.From%event.BlockSize == 0 && r.To%event.BlockSize == 0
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
		r.Set.Live -= min(r.To, to) - max(r.From, from)
		r.Set.Unsaved, r.Set.owner.Changed = true, true
		if r.From < from {
			kept = append(kept, Range{From: r.From, To: from, Set: r.Set, Table: r.Table})
		}
		if to < r.To {
			kept = append(kept, Range{From: to, To: r.To, Set: r.Set, Table: r.Table})
		}
	}
	*rs = slices.Replace(*rs, first, end, kept...)
}

// Truncate is Remove for all blocks from byte size on, which must be a block boundary.
func (rs *Ranges) Truncate(size int64) { rs.Remove(size, math.MaxInt64) }

// Drop forgets the ranges of a segment whose file has been removed. No recovery needs them, so their sets may be freed
// without a checkpoint, for which a full disk may have no space.
func (rs *Ranges) Drop() {
	for _, r := range *rs {
		r.Set.Live -= r.To - r.From
		r.Set.owner.Changed = true
	}
	*rs = nil
}
