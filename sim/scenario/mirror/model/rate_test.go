package model

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func TestMeter_FindsExcess(t *testing.T) {
	const s = event.Second
	for name, c := range map[string]struct {
		transfers []*transfer
		now       event.Time
		want      int64
	}{
		"at the rate":              {[]*transfer{{0, 100}, {s, 100}, {2 * s, 100}}, 3 * s, 0},
		"one second ahead":         {[]*transfer{{0, 100}}, 0, 0},
		"steadily too fast":        {[]*transfer{{0, 140}, {s, 140}, {2 * s, 140}}, 3 * s, 420},
		"soon after a large batch": {[]*transfer{{0, 1000}}, 8 * s, 1000},
		"long after a large batch": {[]*transfer{{0, 1000}}, 9 * s, 0},
		"a burst after idle time":  {[]*transfer{{0, 0}, {60 * s, 80}, {60 * s, 80}}, 60 * s, 160},
	} {
		m := meter{share: 100, transfers: c.transfers}
		if got, _ := m.findExcess(c.now); got != c.want {
			t.Errorf("%s: got an excess of %d bytes, want %d", name, got, c.want)
		}
	}
}
