package replication

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// writeWithDistantFollower produces every 20 ms until done, while node 3 is outside the ISR and gets records 50 ms
// late.
func writeWithDistantFollower(t *testing.T, done func(*cluster, *Partition) bool) (*cluster, *Partition) {
	c := newCluster(3)
	c.elect(1, 1, 2, 3)
	c.run(event.Second)
	leader := c.node(1)
	p := leader.p
	delayed := map[uint64]bool{}
	const removeAt = 10
	for seq := uint64(1); seq <= removeAt || !done(c, p); seq++ {
		if seq > 500 {
			t.Fatalf("the condition does not hold after 10 s; the ISR is %v", c.assignment.ISR)
		}
		if seq == removeAt {
			c.setISR(1, 2)
		}
		leader.append(batchOfSize(10))
		for end := c.now + 20*event.Millisecond; c.now < end; c.run(c.latency) {
			for i := range c.packets {
				if l := &c.packets[i]; l.to.id == 3 && !delayed[l.seq] {
					l.at += 50 * event.Millisecond
					delayed[l.seq] = true
				}
			}
		}
	}
	return c, p
}

func TestJoinWait_ADistantFollowerRejoins(t *testing.T) {
	writeWithDistantFollower(t, func(c *cluster, _ *Partition) bool { return slices.Contains(c.assignment.ISR, 3) })
}

func TestISRCheck_AddsFollowerSoonDespiteALongLagTime(t *testing.T) {
	c := newCluster(2)
	c.node(1).set.cfg.Lag = 3600 * event.Second
	c.node(2).stalled = true
	c.elect(1, 1)
	c.node(1).append(batchOfSize(10))
	c.run(event.Second)
	c.node(2).stalled = false
	c.node(2).completeIO()
	c.run(5 * event.Second)
	if !slices.Contains(c.assignment.ISR, 2) {
		t.Errorf("the ISR is %v 5 s after follower 2 has returned, want it to be included", c.assignment.ISR)
	}
}

// No write, fetch or ISR check follows the hang of the follower, so only the deadline can acknowledge the records.
func TestJoinWait_EndsWhileTheControllerIsSilent(t *testing.T) {
	c, p := writeWithDistantFollower(t, func(_ *cluster, p *Partition) bool {
		return p.Replica().HighWatermark() < p.Log().End()
	})
	c.node(3).stalled = true
	leader := c.node(1).set
	leader.isr.inFlight = []event.ISRProposal{{TP: event.TP{Partition: 1}}}
	c.run(leader.cfg.Lag / 2)
	if got, want := c.node(1).committed, p.Log().End(); got != want {
		t.Errorf("the owner knows of the high watermark %d, want %d", got, want)
	}
}

// A leader that is cut off rejects writes and does not pace them. That must not outlast its leadership.
func TestCutOff_EndsWhenTheShardLeadsNothing(t *testing.T) {
	c := newCluster(3)
	c.elect(1, 1, 2, 3)
	c.run(event.Second)
	c.elect(2, 1, 2, 3)
	c.run(event.Second)
	former := c.node(1).set
	former.isr.cutOff = true
	former.isr.giveUpAt = c.now + event.Millisecond
	c.run(former.cfg.Lag)
	if former.IsCutOff() {
		t.Error("got a former leader that is still cut off with no proposal in flight, want that to have ended")
	}
}
