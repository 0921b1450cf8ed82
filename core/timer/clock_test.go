package timer

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func TestSetBack(t *testing.T) {
	const day = 86_400_000
	type reading struct{ second, errorMs, wantMs int64 }
	for name, readings := range map[string][]reading{
		"a passing step back":         {{0, 0, 0}, {1, -day, day}, {600, -day, day}, {601, 0, 0}},
		"a lasting step back":         {{0, 0, 0}, {1, -day, day}, {3600, -day, day}, {3601, -day, 0}},
		"small corrections":           {{0, 0, 0}, {1, -50_000, 0}, {2, -100_000, 0}},
		"a passing step forward":      {{0, 0, 0}, {1, day, 0}, {600, 0, 0}},
		"forward, and then far back":  {{0, 0, 0}, {1, day, 0}, {2, -day, day}},
		"a wrong start, then correct": {{0, -day, 0}, {1, 0, 0}, {3601, 0, 0}, {3602, -day, day}},
	} {
		var s SetBack
		for _, r := range readings {
			got := s.Observe(event.Time(r.second)*event.Second, 100*day+1000*r.second+r.errorMs)
			if got != r.wantMs {
				t.Errorf("%s, after %d s: got %d ms behind, want %d", name, r.second, got, r.wantMs)
			}
		}
	}
}
