package placement

import (
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/store/internal/retained"
)

// Ranges returns the blocks that are in retained chunks and not in the file. The caller must not modify the result.
func (m *Map) Ranges() retained.Ranges { return m.ranges }

// Regroup passes the ranges, if there are any, to yield, for a merge or a split of their sets. Those move no byte.
func (m *Map) Regroup(yield func(*retained.Ranges) bool) (more bool) {
	return len(m.ranges) == 0 || yield(&m.ranges)
}

// Retain records that unwritten blocks stay in the chunks of a set. Write-behind skips them, as it does a direct write.
func (m *Map) Retain(r retained.Range) {
	if r.From < m.length || r.To > m.size || m.unresolved {
		invariant.Violated("S-1: the range [%d, %d) is not a hole in a file of %d bytes: %s",
			r.From, r.To, m.length, m.describe())
	}
	m.ranges.Add(r)
	m.AddExtent(r.From, r.To).done = true
}

// RestoreRange adds a range that the checkpoint lists.
func (m *Map) RestoreRange(r retained.Range) { m.ranges.Add(r) }

// Overwrite records that a move or a repair has put the whole blocks [from, to) into the file.
func (m *Map) Overwrite(from, to int64) { m.ranges.Remove(from, to) }

// DropRanges forgets the ranges of a segment whose file has been removed.
func (m *Map) DropRanges() { m.ranges.Drop() }
