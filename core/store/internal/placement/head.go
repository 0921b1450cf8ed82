package placement

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/record"
)

// Head returns the partial block below Written. It is empty if there is none, or if it has not been loaded. The caller
// must not modify it, and it stays valid.
func (m *Map) Head() []byte { return m.head }

// HeadSuspect reports whether the last block on disk may be torn or corrupt, and must be rewritten from Head.
func (m *Map) HeadSuspect() bool { return m.headSuspect }

// HasGarbage reports whether the last block on disk may have nonzero bytes after Size.
func (m *Map) HasGarbage() bool { return m.garbage }

// LoadHead sets Head to a copy of data, which was read from the file. data is empty if that has failed.
func (m *Map) LoadHead(data []byte) {
	m.head = slices.Clone(data)
	m.check()
}

// LoseHead puts zeros in place of a head that cannot be read. The caller must record the damage.
func (m *Map) LoseHead() { m.head = make([]byte, m.written%event.BlockSize) }

// SuspectHead makes write-behind rewrite the last block of a segment that is fully written. The journal must get the
// head first (WAL4).
func (m *Map) SuspectHead() {
	if len(m.head) == 0 || m.written != m.size {
		invariant.Violated("S-4: the segment has no partial last block to rewrite: %s", m.describe())
	}
	m.headSuspect = true
}

// ExamineGarbage sets HasGarbage from the bytes that follow the head in its block on disk.
func (m *Map) ExamineGarbage(rest []byte) {
	m.garbage = slices.ContainsFunc(rest, func(b byte) bool { return b != 0 })
}

// ForgetGarbage lets the file be truncated inside its last block. The journal must have the head first (WAL4).
func (m *Map) ForgetGarbage() { m.garbage = false }

// ExpectHead records the checksum that the checkpoint has for the head.
func (m *Map) ExpectHead(crc uint32) { m.headCRC, m.hasHeadCRC = crc, true }

// IsExpectedHead reports whether data has that checksum, or none applies.
func (m *Map) IsExpectedHead(data []byte) bool {
	return !m.hasHeadCRC || m.headCRC == record.Checksum(data)
}

// ReplayPrefix takes the first bytes of the block at pos from the journal, because a rewrite may have torn the block.
func (m *Map) ReplayPrefix(pos int64, prefix []byte) {
	for _, x := range m.extents { // A truncation may have torn the block after its direct write had completed.
		if x.from <= pos && pos < x.to {
			x.to = pos
		}
	}
	m.extents = slices.DeleteFunc(m.extents, func(x *Extent) bool { return x.from == x.to })
	end := pos + int64(len(prefix))
	if m.unresolved { // The prefix ends exactly at the truncation point.
		m.endAt(end)
	}
	if floorBlock(m.written) == pos && end >= m.written {
		m.head = slices.Clone(prefix[:m.written-pos])
		m.headSuspect = len(m.head) > 0
	}
	m.check()
}

// TrustFile implements the LengthTrusted mutant: it takes whatever the file has as written.
func (m *Map) TrustFile() {
	present := min(m.length, m.size)
	m.written = max(m.written, present)
	m.submitted = max(m.submitted, present)
	m.head, m.hasHeadCRC, m.headSuspect = nil, false, false
}
