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

// A controller that cannot read what a follower lacks lets another voter lead, although it can still append.
func TestCluster_AControllerWithAHungReadResigns(t *testing.T) {
	for name, snapshotBytes := range map[string]int64{"log": 1 << 30, "snapshot": 1 << 10} {
		t.Run(name, func(t *testing.T) {
			if !resignsOnHungRead(t, snapshotBytes) {
				t.Error("the controller still leads 4s after a read began to hang, want it to resign")
			}
		})
	}
}

// A leader that cannot read the records for its own image begins no round, so none of its appends is ever refused.
func TestCluster_AControllerWithAHungReplayResigns(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	for _, w := range c.all {
		w.stop()
		w.down = true
	}
	for _, w := range c.all {
		w.boot()
	}
	hung := map[*world]bool{}
	var leader *world
	c.run(func() bool {
		for _, w := range c.all {
			if l := w.broker.manager.log; l != nil && l.ReadingSince() != event.Never && !hung[w] {
				hung[w] = true
				w.completions = w.completions[:len(w.completions)-1] // The read never completes.
			}
			if _, leads := w.broker.Leads(); leads && hung[w] {
				leader = w
			}
		}
		return leader != nil
	})
	before, _ := leader.broker.Leads()
	c.wait(4 * event.Second)
	if epoch, leads := leader.broker.Leads(); leads && epoch == before {
		t.Errorf("the controller still leads epoch %d 4s after its read began to hang, want it to resign", epoch)
	}
}

// resignsOnHungRead starts a follower that lacks records which the controller has only on its hung disk.
func resignsOnHungRead(t *testing.T, snapshotBytes int64) bool {
	c := newCluster(t, 3)
	for _, w := range c.all {
		change := w.change
		w.change = func(cfg *Config) {
			change(cfg)
			cfg.SnapshotBytes = snapshotBytes
		}
	}
	c.start()
	behind := c.at(3)
	c.kill(behind, false)
	c.run(func() bool { return c.at(1).broker.manager.image.Broker(3).Fenced })
	for i := range 10 {
		c.create(c.at(1), fmt.Sprintf("t%0200d", i), 1)
	}
	for _, w := range c.all[:2] { // A clean restart leaves no records in memory.
		w.stop()
		w.boot()
		c.run(c.ready)
	}
	old := c.controller()
	behind.boot()
	c.run(func() bool { return old.broker.manager.log.ReadingSince() != event.Never })
	old.hold = true
	c.wait(event.Second)
	if c.controller() != old {
		t.Fatal("the controller has resigned within 1s, want it to wait for a slow read")
	}
	c.wait(3 * event.Second)
	if c.controller() == old {
		return false
	}
	c.run(c.ready)
	return true
}
