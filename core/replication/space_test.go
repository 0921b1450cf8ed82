package replication

import (
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func TestFullDisk(t *testing.T) {
	for name, check := range map[string]func(*testing.T) error{
		"Follower": checkFullFollower, "Leader": checkFullLeader,
	} {
		t.Run(name, func(t *testing.T) {
			if err := check(t); err != nil {
				t.Error(err)
			}
		})
	}
}

func (n *node) setFull(full bool) {
	shortage := event.ShortageNone
	if full {
		shortage = event.ShortagePartial
	}
	n.step(func(*event.Buf) {
		n.store.SetNeighborShortage(shortage)
		n.set.SetStaysFull(full)
	})
}

// A follower whose disk is full downloads nothing, still deletes what its leader has deleted, and returns with space.
func checkFullFollower(*testing.T) error {
	c, leader := newTriple(event.Millisecond, 0)
	leader.offer(10*event.Millisecond, 100*event.Millisecond, nil)
	c.run(event.Second)
	follower, stored := c.node(3), leader.p.Log().End()
	follower.setFull(true)
	leader.offer(10*event.Millisecond, 6*event.Second, nil)
	c.run(3 * event.Second)

	before := leader.sent
	leader.step(func(out *event.Buf) { leader.set.Trim(leader.p, stored/2, out) })
	c.run(2 * event.Second)
	if got := leader.sent - before; got > 0 || slices.Contains(c.assignment.ISR, 3) {
		return fmt.Errorf("a full follower gets %d bytes with the ISR %d, want 0 and [1 2]", got, c.assignment.ISR)
	}
	if got := follower.p.Log().Start(); got != stored/2 {
		return fmt.Errorf("the log of a full follower starts at %d, want %d", got, stored/2)
	}
	follower.setFull(false)
	c.run(2 * event.Second)
	if len(c.assignment.ISR) != 3 {
		return fmt.Errorf("the ISR is %d after space was freed, want all three", c.assignment.ISR)
	}
	return nil
}

func checkFullLeader(*testing.T) error {
	for _, test := range []struct {
		full   []event.NodeID
		leader event.NodeID
		isr    int
	}{
		{full: []event.NodeID{1}, leader: 2, isr: 2},
		{full: []event.NodeID{2, 1}, leader: 3, isr: 2}, // One of the full replicas is needed for the minimum ISR.
		{full: []event.NodeID{2, 3, 1}, leader: 1, isr: 3},
		{full: []event.NodeID{2}, leader: 1, isr: 3},
	} {
		c, leader := newTriple(event.Millisecond, 0)
		leader.offer(10*event.Millisecond, 100*event.Millisecond, nil)
		c.run(event.Second)
		for _, id := range test.full {
			c.node(id).setFull(true)
			c.run(10 * event.Millisecond)
		}
		c.run(10 * event.Second)
		if a := &c.assignment; a.Leader != test.leader || len(a.ISR) < test.isr || a.LeaderEpoch > 1 ||
			len(test.full) == 1 && len(a.ISR) != test.isr {
			return fmt.Errorf("with the disks %d full, got leader %d in epoch %d and the ISR %d; want leader %d "+
				"after at most one election, and %d members",
				test.full, a.Leader, a.LeaderEpoch, a.ISR, test.leader, test.isr)
		}
	}
	return nil
}
