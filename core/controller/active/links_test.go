package active

import "testing"

func TestMetadataProgress_CountsOnlyIntervalsWithoutProgress(t *testing.T) {
	for _, c := range []struct {
		name              string
		offset, committed int64
		newInterval       bool
		want              int
	}{
		{"stuck", 5, 9, true, 3},
		{"queued heartbeat", 5, 9, false, 2},
		{"catching up", 6, 9, true, 0},
		{"idle cluster", 5, 5, true, 0},
	} {
		p := metadataProgress{offset: 5, intervals: 2}
		p.observe(c.offset, c.committed, c.newInterval)
		if p.intervals != c.want {
			t.Errorf("%s: got %d intervals, want %d", c.name, p.intervals, c.want)
		}
	}
}
