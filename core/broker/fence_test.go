package broker

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// hangUp has everybody else see that the connections of a broker have ended.
func (c *cluster) hangUp(w *world) {
	for _, other := range c.all {
		if other != w && !other.down {
			other.step(event.Event{Kind: event.KindConnClosed, RequestID: event.RequestID{Conn: peerConn(w.broker.home.node)}})
		}
	}
}

// A broker whose process has ended is fenced at once, though who asks for it first does so on a connection that has ended as well. One that has only
// lost its connections is not.
func TestCluster_ADeadBrokerIsFencedAtOnce(t *testing.T) {
	for _, dies := range []bool{true, false} {
		c := newCluster(t, 3)
		c.start()
		lead := c.controller()
		victim := c.at(1 + lead.broker.home.node%3)
		id := victim.broker.home.node
		c.run(func() bool { return lead.broker.home.desk.sight(id, lead.now).here })
		begun := lead.now
		if dies {
			c.kill(victim, false)
			c.stale[id] = true
		}
		c.hangUp(victim)
		c.run(func() bool { return lead.broker.home.image.Broker(id).Fenced || lead.now > begun+5*event.Second })
		if took := lead.now - begun; dies != (took < 100*event.Millisecond) {
			t.Errorf("dies: %v; behind %s it is fenced: %v", dies, took, lead.broker.home.image.Broker(id).Fenced)
		}
	}
}
