package record

import (
	"testing"

	"pgregory.net/rapid"
)

// Combine matches a single pass over both inputs, including empty ones.
func TestCombine_MatchesSinglePass(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := rapid.SliceOfN(rapid.Byte(), 0, 9000).Draw(t, "bytes")
		cut := rapid.IntRange(0, len(p)).Draw(t, "cut")
		a, b := p[:cut], p[cut:]
		if got, want := Combine(Checksum(a), Checksum(b), int64(len(b))), Checksum(p); got != want {
			t.Fatalf("%d and %d bytes: %08x, want %08x", len(a), len(b), got, want)
		}
	})
}

// The 1 MiB case covers length bits that the randomized test does not reach.
func TestBatch_ChecksumCoversAllBytes(t *testing.T) {
	for _, size := range []int{0, 1, 4095, 1<<20 + 77} {
		b := Batch(make([]byte, HeaderSize+size))
		for i := range b {
			b[i] = byte(i * 31 >> 3)
		}
		b.Seal()
		b.Stamp(1<<40+3, 7)
		if got, want := b.Checksum(), Checksum(b); got != want {
			t.Errorf("%d bytes: %08x, want %08x", len(b), got, want)
		}
	}
}
