package external

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func TestCountCopies(t *testing.T) {
	type ids = []event.NodeID
	for name, tc := range map[string]struct {
		replicas, holders, wiped ids // Node 0 leads.
		enough, want             int
	}{
		"only the leader":      {ids{0, 1, 2}, ids{0}, nil, 2, 1},
		"a follower":           {ids{0, 1, 2}, ids{0, 2}, nil, 3, 2},
		"in the ISR and twice": {ids{2, 0, 1}, ids{0, 2}, nil, 3, 2},
		"no more than enough":  {ids{0, 1, 2}, ids{0, 1, 2}, nil, 2, 2},
		"a wiped replica":      {ids{0, 1, 2}, ids{0}, ids{2}, 2, 2},
		"a former replica":     {ids{0, 1, 2}, ids{0, 3}, nil, 2, 2},
		"a wiped bystander":    {ids{0, 1, 2}, ids{0}, ids{3}, 2, 1},
	} {
		p := &metadata.Partition{ISR: tc.replicas[:1], Replicas: tc.replicas}
		holds := func(id event.NodeID) bool { return slices.Contains(tc.holders, id) }
		wiped := func(id event.NodeID) bool { return slices.Contains(tc.wiped, id) }
		if got := countCopies(0, p, 4, tc.enough, holds, wiped); got != tc.want {
			t.Errorf("%s: got %d copies, want %d", name, got, tc.want)
		}
	}
}
