package broker

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// others returns the two brokers of three that are not the active controller.
func (c *cluster) others() (a, b event.NodeID) {
	a = 1 + c.controller().broker.manager.node%3
	return a, 1 + a%3
}

// A broker whose metadata disk hangs still sends heartbeats, but never learns of the partitions that it should lead.
func TestCluster_ABrokerThatAppliesNoMetadataIsDemoted(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	lead := c.controller()
	mm := lead.broker.manager
	hung, other := c.others()
	c.at(hung).hold = true
	r := call[*event.CreateTopicsReply](lead, &event.CreateTopics{TimeoutMs: 20_000, Topics: []event.CreateTopic{{
		Name: "a", Partitions: -1, Replicas: -1,
		Assignment: []event.PartitionAssignment{{Replicas: []event.NodeID{hung, other, mm.node}}},
	}}}).Topics[0]
	if r.Code != event.CodeNone || c.partition("a").Leader != hung {
		t.Fatalf("got %+v and %+v, want a topic led by broker %d", r, c.partition("a"), hung)
	}
	end := lead.now + 3*event.Second
	c.run(func() bool { return lead.now >= end })
	if p := c.partition("a"); p.Leader != other || slices.Contains(p.ISR, hung) || mm.image.Broker(hung).Fenced {
		t.Fatalf("after 3s: got %+v and fenced=%t, want leader %d, and broker %d unfenced but out of the ISR",
			p, mm.image.Broker(hung).Fenced, other, hung)
	}
	c.at(hung).hold = false
	c.run(func() bool { return c.partition("a").Leader == hung })
}

func TestCluster_FencesAHungBrokerAfterTheConfiguredSession(t *testing.T) {
	for _, session := range []event.Time{600 * event.Millisecond, 9 * event.Second} {
		c := newCluster(t, 3)
		for _, w := range c.all {
			change := w.change
			w.change = func(cfg *Config) {
				change(cfg)
				cfg.SessionTimeout = session
				cfg.HeartbeatInterval = 2 * event.Second
			}
		}
		c.start()
		lead := c.controller()
		hung, _ := c.others()
		isFenced := func() bool { return lead.broker.manager.image.Broker(hung).Fenced }
		begin := lead.now + 2*session
		c.run(func() bool { return lead.now >= begin || isFenced() })
		c.hung = hung
		c.kill(c.at(hung), false)
		c.run(isFenced)
		if took := lead.now - begin; took < session*2/3 || took > session*3/2 {
			t.Errorf("the broker is fenced after %s, want about %s", took, session)
		}
	}
}
