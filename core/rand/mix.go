package rand

const (
	gamma = 0x9e3779b97f4a7c15 // 2^64 divided by the golden ratio, odd

	fnvOffset = 0xcbf29ce484222325
	fnvPrime  = 0x100000001b3
)

// scramble is the splitmix64 finalizer: a bijection in which every input bit affects every output bit.
func scramble(z uint64) uint64 {
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// absorb mixes key into the state h.
func absorb(h, key uint64) uint64 { return scramble((h ^ key) + gamma) }

// Mix hashes keys to a uniform 64-bit value. Their order and number matter.
func Mix(keys ...uint64) uint64 {
	h := uint64(len(keys))
	for _, k := range keys {
		h = absorb(h, k)
	}
	return h
}

// Mix2 is Mix(a, b), for hot paths.
func Mix2(a, b uint64) uint64 { return absorb(absorb(2, a), b) }

// Mix3 is Mix(a, b, c), for hot paths.
func Mix3(a, b, c uint64) uint64 { return absorb(absorb(absorb(3, a), b), c) }

// Label hashes a name to a key with FNV-1a.
func Label(name string) uint64 {
	h := uint64(fnvOffset)
	for i := range len(name) {
		h = (h ^ uint64(name[i])) * fnvPrime
	}
	return h
}
