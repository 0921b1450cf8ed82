package placement

import (
	"slices"

	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// MaxWrite is the size in bytes of the largest write that NextWrite returns.
const MaxWrite = 1 << 20

// RequestAll makes NextWrite cover all present bytes, including the partial last block.
func (m *Map) RequestAll() { m.target = max(m.target, m.size) }

// HasWrittenRequested reports whether the file has the bytes of the last RequestAll, and needs no rewrite.
func (m *Map) HasWrittenRequested() bool { return m.written >= m.target && !m.partialSuspect }

// NextWrite returns the next range for write-behind, which starts at a block boundary and stops at the next extent. It
// covers whole blocks once threshold bytes are ready, and the partial last block only after RequestAll.
func (m *Map) NextWrite(threshold int64) (from, to int64, ok bool) {
	from = floorBlock(m.written)
	full := floorBlock(m.durable)
	switch {
	case m.written < m.target && m.durable >= m.target:
		to = m.durable
		if full >= m.target {
			to = full
		}
	case m.written < m.target, full-from >= threshold:
		to = full
	}
	if m.partialSuspect {
		to = max(to, m.written)
	}
	if m.HasExtents() {
		at := m.extents[0].from
		to = min(to, at)
		if full >= at { // The gap before the extent is complete, so the threshold does not apply.
			to = at
		}
	}
	to = min(to, from+MaxWrite)
	return from, to, to > m.written || m.partialSuspect
}

// BeginWrite records that write-behind has submitted the bytes below to.
func (m *Map) BeginWrite(to int64) {
	if m.HasExtents() && to > m.extents[0].from {
		invariant.Violated("S-2: write-behind to byte %d overlaps the extent from byte %d: %s",
			to, m.extents[0].from, m.describe())
	}
	if to > max(m.durable, m.written) || m.unresolved {
		invariant.Violated("S-26: write-behind to byte %d is premature: %s", to, m.describe())
	}
	m.submitted = max(m.submitted, to)
}

// CompleteWrite records that the file has data, which is the bytes [from, to) padded with zeros. The segment may have
// been truncated since BeginWrite, but not reset. It reports whether the write still counts.
func (m *Map) CompleteWrite(from, to int64, data []byte) bool {
	padded := to == m.size // The rest of the last block was zeroed.
	to = min(to, m.size)
	if to < m.written || to == m.written && !m.partialSuspect {
		return false
	}
	if from > m.written {
		invariant.Violated("S-1: the write of [%d, %d) leaves a gap: %s", from, to, m.describe())
	}
	m.ranges.Remove(from, ceilBlock(to))
	m.partialSuspect = false
	m.garbage = m.garbage && (!padded || from > floorBlock(to))
	m.written = to
	m.partial = slices.Clone(data[floorBlock(to)-from : to-from])
	m.check()
	return true
}

// Extent is whole blocks of a segment that write-behind does not write. It stops there, and Written skips the extent
// once that and its journal frame are both durable.
type Extent struct {
	from, to int64
	done     bool // its bytes are durable
}

// From returns the position of the first block of x.
func (x *Extent) From() int64 { return x.from }

// HasExtents reports whether Written has yet to pass an extent.
func (m *Map) HasExtents() bool { return len(m.extents) > 0 }

// AddExtent reserves the blocks [from, to) for a direct write.
func (m *Map) AddExtent(from, to int64) *Extent {
	valid := m.submitted <= from && from < to
	if mutant.Enabled(mutant.DirectRewrites) {
		valid = true
	}
	if !valid {
		invariant.Violated("S-14: the extent [%d, %d) is empty or overlaps submitted bytes: %s", from, to, m.describe())
	}
	x := &Extent{from: from, to: to}
	m.extents = append(m.extents, x)
	m.submitted = to
	return x
}

// CompleteExtent records that the direct write of x is durable. The segment may have discarded x meanwhile.
func (m *Map) CompleteExtent(x *Extent) {
	m.Extend(x.to)
	x.done = true
}

// AdvanceOverExtents advances Written over adjacent extents that are complete and durable, and returns by how much. If
// a truncation ended the segment inside an extent, memory keeps the partial block as usual.
func (m *Map) AdvanceOverExtents(tail Tail) (advanced int64) {
	before := m.written
	for m.HasExtents() {
		x := m.extents[0]
		to := min(x.to, m.size)
		if !x.done || x.from > m.written || to > m.durable {
			break
		}
		if to > m.written {
			partial := make([]byte, to-floorBlock(to))
			m.CopyBytes(partial, floorBlock(to), tail)
			m.written, m.partial = to, partial
			m.hasPartialCRC, m.partialSuspect = false, false
			if to == x.to && to == m.size { // The segment has no partial block now.
				m.garbage = false
			}
			m.check()
		}
		m.extents = slices.Delete(m.extents, 0, 1)
	}
	return m.written - before
}
