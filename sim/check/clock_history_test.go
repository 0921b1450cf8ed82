package check

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func TestClockHistory_LowestSince(t *testing.T) {
	walls := []int64{5, 6, 6, -9, -1, 0, 100, 101, 7, 8}
	var h clockHistory
	for now, wall := range walls {
		h = h.add(event.Time(now), wall)
		for since := range now + 1 {
			if got, want := h.lowestSince(event.Time(since)), slices.Min(walls[since:now+1]); got != want {
				t.Errorf("from time %d to %d: got %d, want %d", since, now, got, want)
			}
		}
	}
}
