package tier

import (
	"testing"

	"pgregory.net/rapid"
)

func TestEmptiedRanges_SkipExactlyTheAddedOffsets(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var ranges emptiedRanges
		var emptied [2 * maxEmptiedRanges]bool
		for range rapid.IntRange(1, 20).Draw(t, "ranges") {
			from := rapid.Int64Range(0, 50).Draw(t, "from")
			to := from + rapid.Int64Range(0, 8).Draw(t, "length")
			ranges.add(from, to)
			for offset := from; offset < to; offset++ {
				emptied[offset] = true
			}
		}
		for offset := range int64(len(emptied)) {
			want := offset
			for emptied[want] {
				want++
			}
			if got := ranges.skip(offset); got != want {
				t.Fatalf("%v skips from %d to %d, expected %d", ranges, offset, got, want)
			}
		}
	})
}

func TestEmptiedRanges_ForgetTheOldest(t *testing.T) {
	var ranges emptiedRanges
	for i := range int64(maxEmptiedRanges + 1) {
		ranges.add(2*i, 2*i+1)
	}
	if len(ranges) != maxEmptiedRanges || ranges.skip(0) != 0 || ranges.skip(2) != 3 {
		t.Errorf("got %v, expected all ranges but the first", ranges)
	}
}
