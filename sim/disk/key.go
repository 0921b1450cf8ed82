package disk

import "github.com/highwater-log/highwater/core/rand"

// key is a hierarchical random seed: crash seed, then operation or file, then block.
type key uint64

// with derives a child key.
func (k key) with(n uint64) key { return key(rand.Mix2(uint64(k), n)) }

// draw returns the random number for purpose a and ordinal b.
func (k key) draw(a, b uint64) uint64 { return rand.Mix3(uint64(k), a, b) }
