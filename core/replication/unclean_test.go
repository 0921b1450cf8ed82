package replication

import (
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// electDuringReset lets node 2 win an unclean election while its disk hangs, and a reset of its log is not durable.
func electDuringReset(t *testing.T) *cluster {
	t.Helper()
	c, old, winner := newPair()
	old.append(batchOfSize(50))
	c.run(event.Second)

	winner.stalled = true
	winner.step(func(out *event.Buf) { winner.set.resetLog(winner.p, 0, nil, out) })
	c.assignment.Recovering = true
	c.elect(2, 2)
	c.run(event.Second)
	if isr := c.assignment.ISR; len(isr) != 1 {
		t.Fatalf("the ISR is %v while a power loss would restore the leader's old log, want [2]", isr)
	}
	return c
}

func TestUncleanWinner_AdmitsFollowersOnceItsResetIsDurable(t *testing.T) {
	c := electDuringReset(t)
	c.node(2).stalled = false
	c.run(event.Second)
	if a := c.assignment; a.Leader != 2 || len(a.ISR) != 2 {
		t.Errorf("node %d leads with the ISR %v, want node 2 with [1 2]", a.Leader, a.ISR)
	}
}

func TestUncleanWinner_HandsOverIfItsDiskKeepsHanging(t *testing.T) {
	c := electDuringReset(t)
	c.node(2).append(batchOfSize(50))
	c.run(10 * event.Second)
	if a := c.assignment; a.Leader != 1 || slices.Contains(a.ISR, 2) {
		t.Errorf("node %d leads with the ISR %v, want node 1 with [1]", a.Leader, a.ISR)
	}
}

// checkFollowerWithLoweredHighWatermark lets node 3 lower its high watermark for one unclean leader, and then follow
// another, which lacks records below the stored one. The disk of node 3 hangs meanwhile.
func checkFollowerWithLoweredHighWatermark(*testing.T) error {
	c := newCluster(3)
	first, second, follower := c.node(1), c.node(2), c.node(3)
	c.elect(1, 1, 2, 3)
	first.append(batchOfSize(50))
	c.run(event.Second)
	first.isolated = true
	c.elect(2, 2, 3)
	for range 2 {
		second.append(batchOfSize(50))
		c.run(event.Second)
	}
	second.isolated = true

	c.assignment.Recovering = true
	c.elect(2, 2)
	follower.step(func(out *event.Buf) { follower.set.followHighWatermark(follower.p, 1, out) })
	if hw, stored := follower.p.replica.HighWatermark(), follower.p.stored.HighWater(); hw != 1 || stored < 2 {
		panic(fmt.Sprintf("the high watermark is %d and the stored one %d, want 1 and at least 2", hw, stored))
	}

	follower.stalled = true
	first.isolated = false
	c.elect(1, 1)
	c.run(event.Second)
	if isr := c.assignment.ISR; len(isr) != 1 {
		return fmt.Errorf("the ISR is %v while a power loss would restore the old log of node 3, want [1]", isr)
	}

	follower.stalled = false
	c.run(event.Second)
	if isr, end := c.assignment.ISR, follower.p.Log().End(); len(isr) != 2 || end != 1 {
		return fmt.Errorf("the ISR is %v and the log of node 3 ends at %d, want [1 3] and 1", isr, end)
	}
	if n := follower.set.stats.UncleanTruncations.Total; n != 1 {
		return fmt.Errorf("node 3 has reported %d unclean truncations, want 1", n)
	}
	return nil
}

func TestUncleanElection_FollowerJoinsOnceItsCommittedRecordsAreGone(t *testing.T) {
	if err := checkFollowerWithLoweredHighWatermark(t); err != nil {
		t.Error(err)
	}
}
