package replica

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// Both followers are caught up, but the controller has fenced follower 2, which is dead or only cut off from it.
func TestReplica_FencedFollowerDoesNotKeepAnotherOutOfTheISR(t *testing.T) {
	for _, dead := range []bool{true, false} {
		r, _ := newTestReplica()
		a := assignment(1, 1, 1)
		a.ISR = []event.NodeID{1}
		r.Assign(0, a, 7)
		rejections := 0
		for now := event.Time(0); now < 10*event.Second; now += event.Second {
			if !dead || now == 0 {
				r.OnFollowerFetch(fetchAt(2, 1, -1, 0))
			}
			r.OnFollowerFetch(fetchAt(3, 1, -1, 0))
			if _, ok := r.ProposeISRChange(now); !ok {
				continue
			}
			a.PartitionEpoch++
			if r.pendingISR.has(2) {
				rejections++
			} else {
				a.ISR = []event.NodeID{1, 3}
			}
			r.Assign(now, a, 7)
		}
		if !slices.Contains(a.ISR, 3) || dead && rejections != 1 {
			t.Errorf("dead %v: got ISR %v after %d rejections", dead, a.ISR, rejections)
		}
	}
}
