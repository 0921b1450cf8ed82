package tier

import "slices"

// maxEmptiedRanges is the number of ranges that a partition remembers. Each waiting consumer needs at most one.
const maxEmptiedRanges = 32

// emptiedRanges lists disjoint ranges of remote offsets in which compaction has left no record, least recently extended
// first. A read that has to wait continues after its range, because the cache may be too small for the range's blocks.
type emptiedRanges []offsetRange

// offsetRange is the offsets [from, to).
type offsetRange struct{ from, to int64 }

// skip returns the first offset from offset on that may have a record.
func (e *emptiedRanges) skip(offset int64) int64 {
	for _, r := range *e {
		if r.from <= offset && offset < r.to {
			return r.to
		}
	}
	return offset
}

// add records that the offsets [from, to) have no record.
func (e *emptiedRanges) add(from, to int64) {
	if e.skip(from) >= to {
		return
	}
	kept := (*e)[:0]
	for _, r := range *e {
		if r.to < from || r.from > to {
			kept = append(kept, r)
		} else {
			from, to = min(from, r.from), max(to, r.to)
		}
	}
	if len(kept) == maxEmptiedRanges {
		kept = slices.Delete(kept, 0, 1)
	}
	kept = append(kept, offsetRange{from, to})
	*e = kept
}
