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

// A report that arrived during a link's grace period takes effect when the period ends, without a further event.
func TestCluster_ControllerWakesWhenALinkReportCounts(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	lead := c.controller()
	mm := lead.broker.manager
	from, to := c.others()
	c.createOn("a", to, from, mm.node)
	c.run(func() bool { return !mm.active.round.open })
	counts := lead.now + event.Microsecond // earlier than any other timer
	mm.active.session(to, lead.now).linksCountFrom = counts
	mm.active.session(from, lead.now).linksCountFrom = 0
	heartbeat := c.at(from).broker.manager.newHeartbeat()
	heartbeat.Unreachable = []event.NodeID{to}
	c.deliver(packet{from: from, to: mm.node, isRequest: true, address: mm.address, body: heartbeat})
	if got := mm.active.nextDeadline(); got != counts || len(mm.active.links.Demoted) > 0 {
		t.Fatalf("got deadline %s and demoted brokers %v, want %s and none", got, mm.active.links.Demoted, counts)
	}
	c.setClock(counts)
	lead.step(event.Event{Kind: event.KindTick})
	if got := mm.active.links.Demoted; !slices.Equal(got, []event.NodeID{to}) || mm.active.nextDeadline() <= counts {
		t.Errorf("got demoted brokers %v and deadline %s, want [%d] and one after %s",
			got, mm.active.nextDeadline(), to, counts)
	}
}

// A broker that died before this controller took over is still active. Reports about it must move no leadership, which
// could otherwise go to another dead broker and remove the living replicas from the ISR.
func TestCluster_NewControllerIgnoresLinksToSilentBrokers(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	lead := c.controller()
	mm := lead.broker.manager
	from, to := c.others()
	*mm.active.session(from, lead.now) = brokerSession{node: from, contacted: true, unreachable: []event.NodeID{to}}
	*mm.active.session(to, lead.now) = brokerSession{node: to, lastSeen: lead.now}
	if links := mm.brokenLinks(mm.image); len(links) > 0 {
		t.Errorf("got broken links %v before broker %d has sent a heartbeat, want none", links, to)
	}
	mm.active.session(to, lead.now).contacted = true
	if links := mm.brokenLinks(mm.image); len(links) != 1 {
		t.Errorf("got broken links %v, want the one to broker %d", links, to)
	}
}

func TestMetadataProgress_CountsOnlyIntervalsWithoutProgress(t *testing.T) {
	for _, c := range []struct {
		name              string
		offset, committed int64
		newInterval       bool
		want              int
	}{
		{"stuck", 5, 9, true, 3},
		{"queued heartbeat", 5, 9, false, 2},
		{"catching up", 6, 9, true, 0},
		{"idle cluster", 5, 5, true, 0},
	} {
		p := metadataProgress{offset: 5, intervals: 2}
		p.observe(c.offset, c.committed, c.newInterval)
		if p.intervals != c.want {
			t.Errorf("%s: got %d intervals, want %d", c.name, p.intervals, c.want)
		}
	}
}
