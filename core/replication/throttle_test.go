package replication

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// Many turns can have the same time if the clock is coarse or stops. Each must respect the pause of those before it.
func TestThrottles_LeaderPausesWhileTheClockStandsStill(t *testing.T) {
	c, leader, follower := newPair()
	c.latency = 0
	c.run(event.Millisecond)
	c.assignment.Throttled = true
	c.throttle.Leader = 1000
	c.setISR(1)
	for range 5 {
		leader.append(batchOfSize(950))
	}
	leader.completeIO()

	c.run(0)
	if got := follower.p.Log().End(); got != 1 {
		t.Fatalf("the follower has %d batches before the clock advances, want 1", got)
	}
	c.run(event.Second)
	if got := follower.p.Log().End(); got != 2 {
		t.Errorf("the follower has %d batches after one second, want 2", got)
	}
}
