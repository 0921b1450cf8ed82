package broker

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// measureDisks gives each broker a measurement of its free space.
func (c *cluster) measureDisks() {
	for _, w := range c.all {
		space := &event.DiskSpace{Dirs: []event.DirSpace{{Shards: []int{0}, Size: 1000, Free: 900}}}
		w.step(event.Event{Kind: event.KindMessage, To: event.MetadataManager, Body: space})
	}
}

// nextHeartbeat runs the cluster until node sends a heartbeat, and returns that.
func (c *cluster) nextHeartbeat(node event.NodeID) (heartbeat *event.BrokerHeartbeat) {
	c.run(func() bool {
		for _, p := range c.packets {
			if h, ok := p.body.(*event.BrokerHeartbeat); ok && p.from == node {
				heartbeat = h
			}
		}
		return heartbeat != nil
	})
	return heartbeat
}

// A broker that is elected before its next heartbeat sends none until it is deposed, which may be weeks later.
func TestLoadReport_IsNotSentAfterATermAsController(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	first := c.controller()
	c.isolated[first.broker.manager.node] = true
	var measuredAt event.Time
	c.run(func() bool {
		if first.now > measuredAt {
			measuredAt = first.now
			c.measureDisks()
		}
		return c.controller() != nil && c.controller() != first
	})
	second := c.controller()
	clear(c.isolated)
	end := second.now + 10*event.Second
	c.run(func() bool { return second.now > end })

	node := second.broker.manager.node
	c.isolated[node] = true
	c.run(func() bool { return c.controller() != nil && c.controller() != second })
	clear(c.isolated)
	if load := c.nextHeartbeat(node).Load; load != nil {
		t.Errorf("the former controller reports %+v, which it has measured 10 s ago", load.Disks)
	}
}
