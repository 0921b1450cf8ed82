package timer

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

const day = 86_400_000

func TestClock_DistrustsAStepForAnHour(t *testing.T) {
	type reading struct{ second, errorMs, aheadMs, behindMs int64 }
	for name, readings := range map[string][]reading{
		"a passing step back":    {{0, 0, 0, 0}, {1, -day, 0, day}, {600, -day, 0, day}, {601, 0, 0, 0}},
		"a lasting step back":    {{0, 0, 0, 0}, {1, -day, 0, day}, {3600, -day, 0, day}, {3601, -day, 0, 0}},
		"a passing step forward": {{0, 0, 0, 0}, {1, day, day, 0}, {600, 0, 0, 0}},
		"a lasting step forward": {{0, 0, 0, 0}, {1, day, day, 0}, {3600, day, day, 0}, {3601, day, 0, 0}},
		"small corrections":      {{0, 0, 0, 0}, {1, -4000, 0, 0}, {2, -8000, 0, 0}},
		"forward, and far back":  {{0, 0, 0, 0}, {1, day, day, 0}, {2, -day, 0, day}},
		"a second step":          {{0, 0, 0, 0}, {1, 9000, 9000, 0}, {3600, day, day, 0}, {3700, day, day, 0}},
	} {
		var c Clock
		for _, r := range readings {
			c.Observe(event.Time(r.second)*event.Second, 100*day+1000*r.second+r.errorMs)
			if got, want := c.Doubt(), (event.ClockDoubt{AheadMs: r.aheadMs, BehindMs: r.behindMs}); got != want {
				t.Errorf("%s, after %d s: got %+v, want %+v", name, r.second, got, want)
			}
		}
	}
}

func TestClock_DefersToOtherClocks(t *testing.T) {
	const wall = 100 * day
	for peers, want := range map[event.PeerClocks]event.ClockDoubt{
		{}:              {},
		{Awaited: true}: {AheadMs: wall + 7_200_000},
		{Known: true, EarliestMs: wall - day, LatestMs: wall + day}:   {},
		{Known: true, EarliestMs: wall - day, LatestMs: wall - 4000}:  {},
		{Known: true, EarliestMs: wall - 2*day, LatestMs: wall - day}: {AheadMs: day},
		{Known: true, EarliestMs: wall + day, LatestMs: wall + 2*day}: {BehindMs: day},
	} {
		var c Clock
		c.Observe(0, wall)
		c.SetPeers(peers)
		c.Observe(2*clockProbation, wall+int64(2*clockProbation/event.Millisecond))
		if got := c.Doubt(); got != want {
			t.Errorf("%+v: got %+v, want %+v", peers, got, want)
		}
	}
}
