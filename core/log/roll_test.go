package log

import (
	"testing"

	"github.com/highwater-log/highwater/core/record"
)

// Only small segments depend on the clock, so replicas of a busy partition still roll at the same offsets.
func TestClaimRoll_DefersOnlySmallSegments(t *testing.T) {
	for size, want := range map[int]int{10: 3, 2000: 20, 40_000: 20} {
		l := New(Settings{SegmentBytes: 32_000, SegmentMs: 1000, IndexInterval: 4096, EarlyRolls: 2}, 0)
		for i := range int64(20) {
			w := record.NewBuilder()
			w.Add(i*2000, nil, make([]byte, size))
			b := w.Build()
			b.Stamp(l.End(), 0)
			if l.ClaimRoll(int64(len(b)), b.MaxTimestamp(), 0) {
				l.Roll()
			}
			l.Append(b)
		}
		if got := len(l.Segments()); got != want {
			t.Errorf("records of %d bytes make %d segments, want %d", size, got, want)
		}
	}
}
