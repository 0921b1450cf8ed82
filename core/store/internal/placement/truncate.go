package placement

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// Shrink truncates the segment to a positive size. The bytes on disk after that become garbage.
func (m *Map) Shrink(size int64) {
	if size <= 0 || size > m.size {
		invariant.Violated("S-4: the segment cannot shrink to %d bytes: %s", size, m.describe())
	}
	m.unresolved = false
	m.ranges.Truncate(ceilBlock(size))
	m.garbage = size%event.BlockSize != 0
	m.cutUnwritten(size)
	if size < m.written {
		// At a block boundary no partial block remains, so there is none to rewrite either.
		from := floorBlock(size)
		if from < size && from == floorBlock(m.written) && int64(len(m.partial)) >= size-from {
			m.partial = m.partial[:size-from]
		} else {
			m.partial, m.partialSuspect = nil, false
		}
		m.written, m.hasPartialCRC = size, false
	}
	m.check()
}

// ShrinkToUnknown truncates the segment at a position that only a scan of the file can find. That position is not
// among the unwritten bytes, where it would be known.
func (m *Map) ShrinkToUnknown() {
	m.unresolved = true
	m.cutUnwritten(m.written)
}

// cutUnwritten lowers the size, and forgets the work for the bytes after it.
func (m *Map) cutUnwritten(size int64) {
	m.size = size
	m.extents = slices.DeleteFunc(m.extents, func(x *Extent) bool { return x.from >= size })
	m.durable = min(m.durable, size)
	m.target = min(m.target, size)
}

// Resolve ends an Unresolved truncation at size. partial is the partial block there, which the Map keeps.
func (m *Map) Resolve(size int64, partial []byte) {
	if !m.unresolved || size > m.written {
		invariant.Violated("S-4: no truncation can be resolved at byte %d: %s", size, m.describe())
	}
	m.unresolved = false
	m.ranges.Truncate(ceilBlock(size))
	m.garbage = size%event.BlockSize != 0
	m.partialSuspect = m.partialSuspect && floorBlock(size) == floorBlock(m.written) && len(partial) > 0
	m.partial = partial
	m.endAt(size)
	m.check()
}

// Reset prepares the file for reuse from byte 0. Its content on disk becomes garbage.
func (m *Map) Reset() {
	m.ranges.Truncate(0)
	*m = Map{length: m.length, ranges: m.ranges, resets: m.resets + 1}
}

// Retire discards the unwritten bytes of a segment that leaves its log. The file and the ranges stay until they are
// removed.
func (m *Map) Retire() {
	m.extents = nil
	m.cutUnwritten(m.written)
}
