package controller

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func TestAcceptsTier_OnlyTheNextStateFromTheCurrentLeader(t *testing.T) {
	state := func(version, start, end int64) event.TierState {
		manifest := event.ObjectRef{Size: 1}
		return event.TierState{Version: version, Active: true, Start: start, End: end, Manifest: manifest}
	}
	p := &metadata.Partition{Leader: 1, LeaderEpoch: 5, Tier: state(3, 10, 20)}
	for _, c := range []struct {
		name  string
		from  event.NodeID
		epoch int32
		next  event.TierState
		want  bool
	}{
		{"current leader", 1, 5, state(4, 10, 30), true},
		{"another broker", 2, 5, state(4, 10, 30), false},
		{"earlier epoch", 1, 4, state(4, 10, 30), false},
		{"repeated version", 1, 5, state(3, 10, 30), false},
		{"skipped version", 1, 5, state(5, 10, 30), false},
		{"start moves back", 1, 5, state(4, 9, 30), false},
		{"end moves back", 1, 5, state(4, 10, 19), false},
	} {
		if got := acceptsTier(p, c.from, &event.TierCommit{LeaderEpoch: c.epoch, State: c.next}); got != c.want {
			t.Errorf("%s: accepted = %v", c.name, got)
		}
	}
}
