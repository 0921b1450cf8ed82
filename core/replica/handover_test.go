package replica

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// uncommittedLog has one record of epoch 0.
type uncommittedLog struct{ Log }

func (uncommittedLog) Start() int64     { return 0 }
func (uncommittedLog) End() int64       { return 1 }
func (uncommittedLog) Flushed() int64   { return 1 }
func (uncommittedLog) LastEpoch() int32 { return 0 }

// Broker 1 has an uncommitted record from the leader 2, which may have acknowledged it, and then becomes the leader.
func TestIsReplaceable_WithARecordOfThePredecessor(t *testing.T) {
	type nodes = []event.NodeID
	for _, x := range []struct {
		isr, elr nodes
		want     bool
	}{
		{nodes{1, 2}, nil, true},
		{nodes{1}, nodes{2}, true},
		{nodes{1, 2, 3}, nil, false},
		{nodes{1}, nodes{3}, false},
	} {
		r := New(Config{Self: 1, Lag: event.Second}, uncommittedLog{}, 0)
		a := event.Assignment{Leader: 2, Replicas: nodes{1, 2, 3}, ISR: nodes{1, 2, 3}}
		a.Limits.MinInsyncReplicas = 2
		r.Assign(0, a, 0)
		if r.IsReplaceable() {
			t.Error("the follower is replaceable, want it not to be")
		}

		a.Leader = 1
		a.ISR = x.isr
		a.ELR = x.elr
		for range 2 { // A further epoch of the same leader must change nothing.
			a.LeaderEpoch++
			r.Assign(0, a, 0)
			if got := r.IsReplaceable(); got != x.want || r.Role() != Leader {
				t.Errorf("ISR %v and ELR %v in epoch %d: got %t as %s, want %t as leader",
					x.isr, x.elr, a.LeaderEpoch, got, r.Role(), x.want)
			}
		}
	}
}
