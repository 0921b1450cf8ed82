package check

import (
	"sort"

	"github.com/highwater-log/highwater/core/event"
)

// clockHistory holds the readings of one broker's wall clock that are lower than all later ones, oldest first.
type clockHistory []clockReading

type clockReading struct {
	at   event.Time // simulated time
	wall int64      // milliseconds; negative if a fault has set the clock to before 1970
}

// add returns h with a reading that is not older than the others.
func (h clockHistory) add(at event.Time, wall int64) clockHistory {
	for len(h) > 0 && h[len(h)-1].wall >= wall {
		h = h[:len(h)-1]
	}
	return append(h, clockReading{at, wall})
}

// lowestSince returns the lowest reading at or after the simulated time at. There must be one.
func (h clockHistory) lowestSince(at event.Time) int64 {
	return h[sort.Search(len(h), func(i int) bool { return h[i].at >= at })].wall
}
