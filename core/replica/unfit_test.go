package replica

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
)

// The last in-sync replica offers a damaged partition to the eligible leader replicas by proposing an empty ISR.
func TestPropose_UnfitLastMemberOffersLeadership(t *testing.T) {
	for _, unfit := range []bool{false, true} {
		r := New(Config{Self: 1, Lag: event.Second}, log.New(log.Settings{}, 0), 0)
		r.Assign(0, event.Assignment{
			Leader: 1, Replicas: []event.NodeID{1, 2}, ISR: []event.NodeID{1}, ELR: []event.NodeID{2},
			Limits: event.TopicLimits{MinInsyncReplicas: 1},
		}, 0)
		r.unfit = unfit
		if p, ok := r.ProposeISRChange(2 * event.Second); ok != unfit || len(p.ISR) > 0 {
			t.Errorf("unfit=%v: got proposal %+v, %v", unfit, p, ok)
		}
	}
}

// A leader that hands over only because its disk hangs has lost nothing, and says so.
func TestPropose_OnlyStalledLeaderIsIntact(t *testing.T) {
	for _, unfit := range []bool{false, true} {
		r := New(Config{Self: 1, Lag: event.Second}, log.New(log.Settings{}, 0), 0)
		r.Assign(0, event.Assignment{
			Leader: 1, Replicas: []event.NodeID{1, 2}, ISR: []event.NodeID{1}, ELR: []event.NodeID{2},
			Limits: event.TopicLimits{MinInsyncReplicas: 1},
		}, 0)
		r.SetStalled(true)
		r.SetUnfitToLead(unfit)
		if p, ok := r.ProposeISRChange(2 * event.Second); !ok || p.Intact == unfit {
			t.Errorf("unfit=%v: got proposal %+v, %v", unfit, p, ok)
		}
	}
}
