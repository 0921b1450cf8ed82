package placement

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/store/internal/format"
	"github.com/highwater-log/highwater/core/store/internal/retained"
)

// Map says where the bytes of one segment are. All positions and sizes are in bytes. The zero value is an empty
// segment without a file. A Map must not be copied.
type Map struct {
	size      int64
	durable   int64
	written   int64
	submitted int64
	target    int64 // write at least up to here, even if that ends in a partial block
	length    int64

	partial        []byte
	partialCRC     uint32 // from the checkpoint; used only during recovery
	hasPartialCRC  bool
	partialSuspect bool
	garbage        bool

	extents    []*Extent // in order, those that written has not yet passed
	ranges     retained.Ranges
	unresolved bool
	resets     int
}

// Tail fills dst with the segment's bytes in memory from pos on, and returns how many it has.
type Tail func(dst []byte, pos int64) (n int)

// Size returns the size of all appended batches. While the segment is Unresolved, it is an upper bound.
func (m *Map) Size() int64 { return m.size }

// Durable returns the position below which the bytes are durable in the journal, and may be written.
func (m *Map) Durable() int64 { return m.durable }

// Written returns the position below which the bytes are in the file or in retained chunks.
func (m *Map) Written() int64 { return m.written }

// Unwritten returns the number of bytes from Written on.
func (m *Map) Unwritten() int64 { return m.size - m.written }

// Submitted returns the end of all writes, completed or in flight. A truncation does not lower it.
func (m *Map) Submitted() int64 { return m.submitted }

// Length returns the physical size of the file.
func (m *Map) Length() int64 { return m.length }

// UsedLength returns the end of the last block that the present use of the file has written.
func (m *Map) UsedLength() int64 { return ceilBlock(max(m.submitted, m.written)) }

// FinalLength returns the length to which the file can be truncated without rewriting a block.
func (m *Map) FinalLength() int64 {
	if m.garbage {
		return max(m.size, min(m.length, ceilBlock(m.size)))
	}
	return m.size
}

// Unresolved reports whether the segment is truncated at a byte position that is not yet known.
func (m *Map) Unresolved() bool { return m.unresolved }

// Resets returns how often the file was reused from byte 0. It identifies completions from an earlier use.
func (m *Map) Resets() int { return m.resets }

// SetLength records the physical size of the file, which was created, found, truncated or removed.
func (m *Map) SetLength(length int64) { m.length = length }

// Extend records that the file has at least the given length.
func (m *Map) Extend(length int64) { m.length = max(m.length, length) }

// Adopt makes an empty segment one of size bytes that are all in its file.
func (m *Map) Adopt(size int64) {
	if m.size != 0 || m.submitted != 0 {
		invariant.Violated("S-4: a segment that is in use adopts a file of %d bytes: %s", size, m.describe())
	}
	m.endAt(size)
	m.submitted = size
}

// Append adds n bytes, which are only in memory.
func (m *Map) Append(n int64) { m.size += n }

// MarkDurable records that the journal has made the bytes below end durable.
func (m *Map) MarkDurable(end int64) {
	m.durable = max(m.durable, end)
	m.check()
}

// CopyBytes fills dst with the segment's bytes from pos on, out of the partial block and the tail. pos must not
// precede that block.
func (m *Map) CopyBytes(dst []byte, pos int64, tail Tail) {
	n := 0
	if pos < m.written {
		n = copy(dst, m.partial[pos-floorBlock(m.written):])
	}
	if n < len(dst) {
		n += tail(dst[n:], pos+int64(n))
	}
	if n != len(dst) {
		invariant.Violated("S-1: bytes [%d, %d) are not all in memory: %s", pos, pos+int64(len(dst)), m.describe())
	}
}

// endAt makes the segment end at size, with nothing left to write.
func (m *Map) endAt(size int64) {
	m.size, m.durable, m.written, m.target = size, size, size, size
}

// check checks S-4 after a transition.
func (m *Map) check() {
	if m.written > m.size || m.durable > m.size ||
		len(m.partial) > 0 && int64(len(m.partial)) != m.written%event.BlockSize {
		invariant.Violated("S-4: the positions disagree: %s", m.describe())
	}
}

func (m *Map) describe() string {
	return fmt.Sprintf("the segment has written %d, partial %d, durable %d, submitted %d, size %d, unresolved %t",
		m.written, len(m.partial), m.durable, m.submitted, m.size, m.unresolved)
}

func floorBlock(n int64) int64 { return format.FloorBlock(n) }
func ceilBlock(n int64) int64  { return format.CeilBlock(n) }
