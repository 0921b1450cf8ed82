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

func TestLoadReport_DividesFreeSpaceByDemand(t *testing.T) {
	const demand = 200e6
	for _, free := range []int64{1600e6, 100e12} {
		dirs := []event.DirSpace{{Shards: []int{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11}, Size: free, Free: free}}
		var l loadReporter
		l.demand[3] = demand
		l.demand[12] = free // This shard is on another disk.
		if got := l.freeShare(dirs, 3); got < 4*demand {
			t.Errorf("the busy shard got %d of %d bytes, want at least four times its demand", got, free)
		}
		if got := l.freeShare(dirs, 0); got < free/48 {
			t.Errorf("an idle shard got %d of %d bytes, want at least a quarter of an equal share", got, free)
		}
		var sum int64
		for _, shard := range dirs[0].Shards {
			sum += l.freeShare(dirs, shard)
		}
		if sum > free {
			t.Errorf("got shares of %d bytes in all, want at most %d", sum, free)
		}
	}
}
