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
func (m *Map) LoseHead() { m.head, m.headSuspect = make([]byte, m.written%event.BlockSize), false }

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

// CompleteRecovery records that recovery has put all bytes into the file. head is the partial last block, which the Map
// keeps, and garbage says whether the file has more than zeros in the rest of that block.
func (m *Map) CompleteRecovery(head []byte, garbage bool) {
	m.endAt(m.size)
	m.submitted = max(m.submitted, m.size)
	m.head, m.hasHeadCRC, m.headSuspect, m.garbage = head, false, false, garbage
	m.check()
}

// TrustFile implements the LengthTrusted mutant: it takes whatever the file has as written, and returns how much more
// that is.
func (m *Map) TrustFile() (gained int64) {
	if m.unresolved {
		return 0
	}
	gained = max(min(m.length, m.size)-m.written, 0)
	m.written += gained
	m.durable, m.submitted = max(m.durable, m.written), max(m.submitted, m.written)
	m.head, m.hasHeadCRC, m.headSuspect = nil, false, false
	return gained
}
