package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// extent is a range of whole blocks in a segment file that belongs to a direct write:
//
//	0                 written     from                  to      from            to       size
//	|--------------------|---------|#####################|-------|################|---------|
//	  in the file          memory   direct                memory   direct          memory
//
// Write-behind stops at an extent. written skips over it once the write and its journal frame are both durable.
type extent struct {
	from, to int64
	done     bool // the write is durable
}

// addExtent reserves [from, to) for a new direct write.
func (f *segmentFile) addExtent(from, to int64) *extent {
	valid := f.submitted <= from && from < to
	if mutant.Enabled(mutant.DirectRewrites) {
		valid = true
	}
	if !valid {
		invariant.Violated(
			"S-14: direct write of [%d, %d) in segment %d is empty or overlaps the bytes submitted below %d",
			from, to, f.base, f.submitted)
	}
	x := &extent{from: from, to: to}
	f.direct = append(f.direct, x)
	f.submitted = to
	return x
}

// nextExtent returns the start of the next extent, where write-behind must stop.
func (f *segmentFile) nextExtent() (at int64, ok bool) {
	if len(f.direct) == 0 {
		return 0, false
	}
	return f.direct[0].from, true
}

// advanceOverExtents advances written over adjacent, completed extents that end at or below upTo, and reports whether
// it moved. If a truncation ended the segment inside an extent, the partial block is kept in head as usual.
func (f *segmentFile) advanceOverExtents(t *tail, upTo int64) (moved bool) {
	for len(f.direct) > 0 {
		x := f.direct[0]
		to := min(x.to, f.size)
		if !x.done || x.from > f.written || to > upTo {
			break
		}
		if to > f.written {
			f.head = f.bytes(t, floorBlock(to), to)
			f.written, f.hasHeadCRC, f.headSuspect = to, false, false
			if to == x.to && to == f.size { // The segment has no partial block now.
				f.trailingGarbage = false
			}
			moved = true
		}
		f.direct = slices.Delete(f.direct, 0, 1)
	}
	return moved
}

// dropExtentsFrom forgets the extents that start at or after size.
func (f *segmentFile) dropExtentsFrom(size int64) {
	f.direct = slices.DeleteFunc(f.direct, func(x *extent) bool { return x.from >= size })
}

// endExtentAt shortens the extent that contains the block at pos, if there is one, so that write-behind writes that
// block. The journal must hold the block's valid bytes (WAL4).
func (f *segmentFile) endExtentAt(pos int64) {
	for _, x := range f.direct {
		if x.from <= pos && pos < x.to {
			x.to = pos
		}
	}
	f.direct = slices.DeleteFunc(f.direct, func(x *extent) bool { return x.from == x.to })
}
