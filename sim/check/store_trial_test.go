package check

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/producer"
)

func TestWithoutDisplaced_ExcusesOnlyTheOldestTrimmedBatches(t *testing.T) {
	live := []producer.Batch{{Base: 0, End: 1}, {Base: 1, End: 2}, {Base: 2, End: 3}}
	for _, c := range []struct {
		name    string
		got     []producer.Batch
		start   int64
		excused bool
	}{
		{"oldest, trimmed", live[2:], 2, true},
		{"oldest, still in the log", live[2:], 1, false},
		{"middle", []producer.Batch{live[0], live[2]}, 3, false},
		{"newest", live[:2], 3, false},
		{"whole producer", nil, 3, false},
	} {
		if excused := slices.Equal(c.got, withoutDisplaced(live, c.got, c.start)); excused != c.excused {
			t.Errorf("%s: excused %t, want %t", c.name, excused, c.excused)
		}
	}
}
