package rand

import "math/bits"

// Source is a stream of pseudorandom values. Create it with New or Split.
//
// Stable API: only Uint64. The rest may change in any release.
type Source struct {
	seed  uint64 // constant; Split derives children from it
	state uint64
}

// New returns the stream for seed.
func New(seed uint64) *Source { return &Source{seed: seed, state: seed} }

// Uint64 returns a uniform 64-bit value.
func (s *Source) Uint64() uint64 {
	s.state += gamma
	return scramble(s.state)
}

// Uint64N returns a value in [0, n), or 0 if n is 0.
func (s *Source) Uint64N(n uint64) uint64 { return Scale(s.Uint64(), n) }

// IntN returns a value in [0, n), or 0 if n is not positive.
func (s *Source) IntN(n int) int { return int(s.Uint64N(uint64(max(n, 0)))) }

// Chance returns true with probability num/den: never if num is 0, always if num >= den > 0.
func (s *Source) Chance(num, den uint64) bool { return s.Uint64N(den) < num }

// Split returns the child stream for label. It does not depend on how many values s has produced.
func (s *Source) Split(label string) *Source { return New(Mix2(s.seed, Label(label))) }

// Scale maps a 64-bit draw to [0, n), or to 0 if n is 0. It accepts a bias below n/2^64 so that one draw always
// suffices.
func Scale(draw, n uint64) uint64 {
	hi, _ := bits.Mul64(draw, n)
	return hi
}
