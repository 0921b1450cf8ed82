package broker

import (
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// hangUp closes w's connections on all other brokers.
func (c *cluster) hangUp(w *world) {
	for _, other := range c.all {
		if other != w && !other.down {
			other.step(event.Event{
				Kind: event.KindConnClosed, RequestID: event.RequestID{Conn: peerConn(w.broker.manager.node)},
			})
		}
	}
}

// awaitHeartbeat runs the cluster until the controller has received another heartbeat from node.
func (c *cluster) awaitHeartbeat(node event.NodeID) {
	heartbeat := c.nextHeartbeat(node)
	c.run(func() bool {
		return !slices.ContainsFunc(c.packets, func(p packet) bool { return p.body == heartbeat })
	})
}

// A crashed broker is fenced immediately, even if the first liveness check hits a broken connection. A broker that
// only lost its connections is not.
func TestCluster_ADeadBrokerIsFencedAtOnce(t *testing.T) {
	for _, dies := range []bool{true, false} {
		c := newCluster(t, 3)
		c.start()
		lead := c.controller()
		victim := c.at(1 + lead.broker.manager.node%3)
		id := victim.broker.manager.node
		c.awaitHeartbeat(id)
		begun := lead.now
		if dies {
			c.kill(victim, false)
			c.stale[id] = true
		}
		c.hangUp(victim)
		c.run(func() bool { return lead.broker.manager.image.Broker(id).Fenced || lead.now > begun+5*event.Second })
		if took := lead.now - begun; dies != (took < 100*event.Millisecond) {
			t.Errorf("crashed=%v: after %s fenced=%v; want fencing within 100ms only after a crash",
				dies, took, lead.broker.manager.image.Broker(id).Fenced)
		}
	}
}

// A ping that the controller postponed during an outage must not fence the broker again when it has returned.
func TestCluster_AHeartbeatCancelsAPostponedPing(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	lead := c.controller()
	mm := lead.broker.manager
	id, _ := c.others()
	c.awaitHeartbeat(id)
	heartbeat := c.at(id).broker.manager.newHeartbeat()
	c.kill(c.at(id), false)
	c.run(func() bool { return mm.image.Broker(id).Fenced && mm.active.IsIdle() })
	c.hangUp(c.at(id)) // schedules a ping, which would fail

	c.deliver(packet{from: id, to: mm.node, isRequest: true, address: mm.address, body: heartbeat})
	c.run(func() bool { return !mm.image.Broker(id).Fenced })
	c.wait(100 * event.Millisecond)
	if mm.image.Broker(id).Fenced {
		t.Error("the broker was fenced again 100ms after its heartbeat")
	}
}

// A controller whose disk hangs commits through the other voters until its journal is full, and then lets them lead.
func TestCluster_AControllerWithAHungDiskResigns(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	old := c.controller()
	other := c.at(1 + old.broker.manager.node%3)
	old.hold = true
	for i := 0; c.controller() == old; i++ {
		if i == 500 {
			t.Fatal("the controller still leads after 500 requests")
		}
		topic := event.CreateTopic{Name: fmt.Sprintf("t%0200d", i), Partitions: 1, Replicas: -1}
		other.send(&event.CreateTopics{TimeoutMs: 1000, Topics: []event.CreateTopic{topic}})
		c.wait(50 * event.Millisecond)
	}
	c.run(func() bool { return c.controller() != nil })
	c.create(other, "after", 1)
}
