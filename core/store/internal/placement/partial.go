package placement

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/record"
)

// Partial returns the partial block below Written. It is empty if there is none, or if it has not been loaded. The
// caller must not modify it, and it stays valid.
func (m *Map) Partial() []byte { return m.partial }

// PartialSuspect reports whether the last block on disk may be torn or corrupt, and must be rewritten from Partial.
func (m *Map) PartialSuspect() bool { return m.partialSuspect }

// HasGarbage reports whether the last block on disk may have nonzero bytes after Size.
func (m *Map) HasGarbage() bool { return m.garbage }

// LoadPartial sets Partial to a copy of data, which was read from the file. data is empty if that has failed.
func (m *Map) LoadPartial(data []byte) {
	m.partial = slices.Clone(data)
	m.check()
}

// LosePartial puts zeros in place of a partial block that cannot be read. The caller must record the damage.
func (m *Map) LosePartial() {
	m.partial, m.partialSuspect = make([]byte, m.written%event.BlockSize), false
}

// SuspectPartial makes write-behind rewrite the last block of a segment that is fully written. The journal must get the
// block first (WAL4).
func (m *Map) SuspectPartial() {
	if len(m.partial) == 0 || m.written != m.size {
		invariant.Violated("S-4: the segment has no partial last block to rewrite: %s", m.describe())
	}
	m.partialSuspect = true
}

// ExamineGarbage sets HasGarbage from the bytes that follow Partial in its block on disk.
func (m *Map) ExamineGarbage(rest []byte) {
	m.garbage = slices.ContainsFunc(rest, func(b byte) bool { return b != 0 })
}

// ForgetGarbage lets the file be truncated inside its last block. The journal must have the partial block first (WAL4).
func (m *Map) ForgetGarbage() { m.garbage = false }

// ExpectPartial records the checksum that the checkpoint has for the partial block.
func (m *Map) ExpectPartial(crc uint32) { m.partialCRC, m.hasPartialCRC = crc, true }

// IsExpectedPartial reports whether data has that checksum, or none applies.
func (m *Map) IsExpectedPartial(data []byte) bool {
	return !m.hasPartialCRC || m.partialCRC == record.Checksum(data)
}

// ReplayPrefix takes the first bytes of the block at pos from the journal, because a rewrite may have torn the block.
func (m *Map) ReplayPrefix(pos int64, prefix []byte) {
	end := pos + int64(len(prefix))
	if m.unresolved { // The prefix ends exactly at the truncation point.
		m.endAt(end)
	}
	if floorBlock(m.written) == pos && end >= m.written {
		m.partial = slices.Clone(prefix[:m.written-pos])
		m.partialSuspect = len(m.partial) > 0
	}
	m.check()
}

// CompleteRecovery records that recovery has put all bytes into the file. The Map keeps the partial last block, and
// garbage says whether the file has more than zeros in the rest of that block.
func (m *Map) CompleteRecovery(partial []byte, garbage bool) {
	m.endAt(m.size)
	m.submitted = max(m.submitted, m.size)
	m.partial, m.hasPartialCRC, m.partialSuspect, m.garbage = partial, false, false, garbage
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
	m.partial, m.hasPartialCRC, m.partialSuspect = nil, false, false
	return gained
}
