package compact

import "crypto/sha256"

// KeyBytes is the memory charged for each key in the key map: 25 bytes in a hash table that has just doubled, and the
// key's share of keyMap.replaced.
const KeyBytes = 56

// offsetsPerKey bounds keyMap.replaced, in bits for each key that the map may hold.
const offsetsPerKey = 16

// digest identifies a key. A collision would delete a record, so the hash is cryptographic.
type digest [16]byte

func digestOf(key []byte) digest {
	sum := sha256.Sum256(key)
	return digest(sum[:])
}

// keyMap holds the highest offset of each key in a range of the log.
type keyMap struct {
	base   int64            // first offset of the range
	limit  int              // number of keys
	latest map[digest]int64 // never iterated
	// replaced has a bit for each of the first offsets from base, which is set once its key is put again. It saves a
	// second hash and cache miss for each record, which are most of the cost of a pass over small records.
	replaced []uint64
}

func newKeyMap(base, bytes int64) keyMap {
	return keyMap{base: base, limit: int(max(bytes/KeyBytes, 1)), latest: map[digest]int64{}}
}

// bit locates offset in replaced. ok is false if it is out of that range.
func (m *keyMap) bit(offset int64) (word int, mask uint64, ok bool) {
	n := uint64(offset - m.base)
	return int(n / 64), 1 << (n % 64), offset >= m.base && n/offsetsPerKey < uint64(m.limit)
}

// put records key at offset, which must exceed all earlier ones. It returns false if the key is new and does not fit.
func (m *keyMap) put(key []byte, offset int64) bool {
	d := digestOf(key)
	previous, known := m.latest[d]
	if !known && len(m.latest) == m.limit {
		return false
	}
	m.latest[d] = offset
	if word, mask, ok := m.bit(previous); known && ok {
		for len(m.replaced) <= word {
			m.replaced = append(m.replaced, 0)
		}
		m.replaced[word] |= mask
	}
	return true
}

// hasLater reports whether key was put at a higher offset. An offset from base on must itself have been put.
func (m *keyMap) hasLater(key []byte, offset int64) bool {
	if word, mask, ok := m.bit(offset); ok {
		return word < len(m.replaced) && m.replaced[word]&mask != 0
	}
	return m.latest[digestOf(key)] > offset
}
