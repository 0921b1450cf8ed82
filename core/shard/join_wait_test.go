package shard

import (
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// writeWithDistantFollower produces every 20 ms until done, while node 3 is outside the ISR and gets records 50 ms
// late.
func writeWithDistantFollower(t *testing.T, done func(*cluster, *partition) bool) (*cluster, *partition) {
	c := newCluster(t, 3)
	c.lead(1, 1)
	c.run(event.Second)
	leader := c.node(1)
	p := leader.s.partitions[partitionOf(1)]
	delayed := map[uint64]bool{}
	const removeAt = 10
	for seq := uint64(1); seq <= removeAt || !done(c, p); seq++ {
		if seq > 500 {
			t.Fatalf("the condition does not hold after 10 s; the ISR is %v", c.topics[0].isr)
		}
		if seq == removeAt {
			c.topics[0].isr = []event.NodeID{1, 2}
			c.topics[0].partitionEpoch++
			c.publish(1)
		}
		leader.now = c.now
		leader.produce(1, seq, -1, batch(1, 10, -1, 0), 1)
		c.collect(leader)
		for end := c.now + 20*event.Millisecond; c.now < end; c.run(c.latency) {
			for i := range c.packets {
				if l := &c.packets[i]; l.to == 3 && !delayed[l.seq] {
					l.at += 50 * event.Millisecond
					delayed[l.seq] = true
				}
			}
		}
	}
	return c, p
}

func TestJoinWait_ADistantFollowerRejoins(t *testing.T) {
	writeWithDistantFollower(t, func(c *cluster, _ *partition) bool { return slices.Contains(c.topics[0].isr, 3) })
}

// No write, fetch or ISR check follows the hang of the follower, so only the deadline can acknowledge the records.
func TestJoinWait_EndsWhileTheControllerIsSilent(t *testing.T) {
	c, p := writeWithDistantFollower(t, func(_ *cluster, p *partition) bool {
		return p.replica.HighWatermark() < p.log.Log().End()
	})
	c.node(3).stalled = true
	leader := c.node(1).s
	leader.isr.inFlight = []event.ISRProposal{{TP: partitionOf(2)}}
	c.run(leader.cfg.Lag / 2)
	end := p.log.Log().End()
	if _, waiting := p.commitAcks.pop(end); waiting || p.replica.HighWatermark() != end {
		t.Errorf("got high watermark %d and waiting producers %t, want %d and false; the last steps:\n%s",
			p.replica.HighWatermark(), waiting, end, strings.Join(c.transcript[len(c.transcript)-10:], "\n"))
	}
}
