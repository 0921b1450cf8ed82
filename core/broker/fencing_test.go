package broker

import (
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

// A crashed broker is fenced immediately, even if the first liveness check hits a broken connection. A broker that
// only lost its connections is not.
func TestCluster_ADeadBrokerIsFencedAtOnce(t *testing.T) {
	for _, dies := range []bool{true, false} {
		c := newCluster(t, 3)
		c.start()
		lead := c.controller()
		victim := c.at(1 + lead.broker.manager.node%3)
		id := victim.broker.manager.node
		c.run(func() bool { return lead.broker.manager.active.session(id, lead.now).contacted })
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
