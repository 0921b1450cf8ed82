package kafka

import "hash/maphash"

// Interner converts topic names to strings, usually without allocating, since clients repeat the same few names. It
// is a fixed-size, direct-mapped cache, so clients cannot make it grow, and results do not depend on its contents
// . The zero value is ready to use. It is not safe for concurrent use.
type Interner struct {
	seed   maphash.Seed
	cache  [internerSize]string
	seeded bool
}

const (
	// internerSize is the number of cache entries, a power of two.
	internerSize = 64
	// maxTopicName is the maximum length of a topic name, in bytes. Longer names are not cached.
	maxTopicName = 249
)

// Intern returns b as a string.
func (n *Interner) Intern(b []byte) string {
	if len(b) == 0 {
		return ""
	}
	if len(b) > maxTopicName {
		return string(b)
	}
	if !n.seeded {
		n.seed, n.seeded = maphash.MakeSeed(), true
	}
	entry := &n.cache[maphash.Bytes(n.seed, b)%internerSize]
	if *entry != string(b) {
		*entry = string(b)
	}
	return *entry
}
