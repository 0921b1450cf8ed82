package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/controller/active"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// newStoppedCluster returns n brokers with empty disks, none of them running.
func newStoppedCluster(t *testing.T, n int) *cluster {
	c := newCluster(t, n)
	for _, w := range c.all {
		w.down = true
	}
	return c
}

// launch starts or restarts broker n with the given configured voters. Without any it is standalone.
func (c *cluster) launch(n event.NodeID, voters ...event.NodeID) *world {
	w := c.at(n)
	w.change = func(cfg *Config) {
		cfg.Node = n
		for _, v := range voters {
			cfg.Address = fmt.Sprint("h:", n)
			cfg.Quorum = append(cfg.Quorum, event.Voter{VoterID: event.VoterID{Node: v}, Address: fmt.Sprint("h:", v)})
		}
	}
	w.boot()
	return w
}

// startWithVoters starts n brokers that all have the given configured voters.
func startWithVoters(t *testing.T, n int, voters ...event.NodeID) *cluster {
	c := newStoppedCluster(t, n)
	for i := range n {
		c.launch(event.NodeID(i+1), voters...)
	}
	c.run(c.ready)
	return c
}

// mustAdmin retries a request through w until it succeeds.
func (c *cluster) mustAdmin(w *world, body event.Body) {
	c.t.Helper()
	var r event.AdminReply
	for range 10 {
		r = c.admin(w, body)
		if r.Code == event.CodeNone {
			return
		}
		c.wait(500 * event.Millisecond)
	}
	c.t.Fatalf("%+v: %+v", body, r)
}

func (c *cluster) wait(d event.Time) {
	end := c.all[0].now + d
	c.run(func() bool { return c.all[0].now >= end })
}

func (c *cluster) id(n event.NodeID) event.VoterID { return c.at(n).broker.manager.self().VoterID }

func (c *cluster) addVoter(n event.NodeID) {
	c.t.Helper()
	c.mustAdmin(c.at(n), &event.AddVoter{TimeoutMs: 20_000, Voter: event.Voter{VoterID: c.id(n)}})
}

// The standalone broker need not have the lowest ID, and is no longer needed once the others vote.
func TestMembership_StandaloneBrokerGrows(t *testing.T) {
	c := newStoppedCluster(t, 3)
	first := c.launch(2)
	c.run(c.ready)
	c.create(first, "before", 1)
	r := call[*event.CreateTopicsReply](first, &event.CreateTopics{TimeoutMs: 20_000, Topics: []event.CreateTopic{
		{Name: metadata.SchemasTopic, Partitions: 1, Replicas: 1},
	}}).Topics[0]
	if r.Code != event.CodeNone {
		t.Fatalf("%+v", r)
	}
	for n := range event.NodeID(3) {
		c.launch(n+1, 1, 2, 3)
	}
	c.run(c.ready)
	if got := c.voters(c.at(1)); len(got) != 1 || got[2] != c.id(2).Directory {
		t.Fatalf("got voters %v, want only broker 2", got)
	}
	c.addVoter(1)
	c.addVoter(3)
	c.run(func() bool { return len(first.broker.Image().TopicNamed(metadata.SchemasTopic).Partition(0).ISR) == 3 })
	c.kill(first, false)
	c.create(c.at(1), "after", 1)
	if c.at(1).broker.Image().TopicNamed("before") == nil {
		t.Error("the standalone broker's topic is missing")
	}
	c.launch(2)
	c.run(func() bool { return first.halted != nil })
	if !strings.Contains(first.halted.Text, "belongs to a cluster member") {
		t.Errorf("starting standalone again: %s", first.halted.Text)
	}
}

func TestMembership_StandaloneDirectoryCannotJoin(t *testing.T) {
	for _, voters := range [][]event.NodeID{{1}, {1, 2}} {
		c := newStoppedCluster(t, 2)
		c.launch(1, 1)
		c.launch(2)
		c.run(c.ready)
		w := c.launch(2, voters...)
		c.run(func() bool { return w.halted != nil })
		if !strings.Contains(w.halted.Text, "belongs to a standalone broker") {
			t.Errorf("voters %v: %s", voters, w.halted.Text)
		}
	}
}

func TestMembership_AddedVoterReplacesItsDisk(t *testing.T) {
	c := startWithVoters(t, 4, 1, 2, 3)
	c.addVoter(4)
	c.kill(c.at(4), true)
	c.at(4).boot()
	c.run(func() bool { return c.ready() && c.allVote() })
	if voters := c.at(1).broker.manager.log.Voters(); !slices.Contains(voters, c.at(4).broker.manager.self()) {
		t.Errorf("got voters %+v, want broker 4 with its address", voters)
	}
	if r := call[*event.DescribeQuorumReply](c.at(1), &event.DescribeQuorum{}); len(r.Observers) > 0 {
		t.Errorf("the lost directory is still listed: %+v", r.Observers)
	}
}

// Broker 4 is the only voter, and neither broker 3's log nor any configuration mentions it. All that broker 3 can
// reach is an observer.
func TestMembership_FindsLeaderAfterAllVotersChanged(t *testing.T) {
	for _, wiped := range []bool{false, true} {
		c := newStoppedCluster(t, 5)
		for n := range event.NodeID(3) {
			c.launch(n+1, 1, 2, 3)
		}
		c.run(c.ready)
		c.kill(c.at(3), wiped)
		c.launch(4, 1, 2, 3)
		c.launch(5, 1, 2, 3)
		c.run(c.ready)
		c.addVoter(4)
		for _, n := range []event.NodeID{3, 2, 1} {
			c.mustAdmin(c.at(4), &event.RemoveVoter{Voter: c.id(n)})
		}
		c.kill(c.at(1), false)
		c.kill(c.at(2), false)
		c.launch(3, 5)
		c.run(c.ready)
		c.create(c.at(3), "found", 1)
	}
}

func TestMembership_ObserversFollowNewControllerAtOnce(t *testing.T) {
	c := startWithVoters(t, 8, 1, 2, 3)
	c.kill(c.controller(), false)
	c.run(func() bool { return c.controller() != nil })
	c.run(func() bool { return len(c.packets) == 0 })
	for _, w := range c.all[3:] {
		if got, want := w.broker.manager.log.Leader(), c.controller().broker.manager.log.Leader(); got != want {
			t.Errorf("broker %d: got leader %+v, want %+v", w.broker.manager.node, got, want)
		}
	}
}

// The voters bootstrap another cluster if the first one's only record is wiped, so an observer must not have joined it.
func TestMembership_ObserverJoinsAfterTheFirstElection(t *testing.T) {
	c := newStoppedCluster(t, 4)
	hasCluster := func(n event.NodeID) bool { return !c.at(n).broker.manager.store.Hard().Cluster.IsZero() }
	for n := range event.NodeID(3) {
		c.launch(n+1, 1, 2, 3)
	}
	c.run(func() bool { return hasCluster(1) })
	c.kill(c.at(2), true)
	c.kill(c.at(3), true)
	c.launch(4, 1, 2, 3)
	c.wait(event.Second)
	if hasCluster(4) {
		t.Fatal("the observer has joined a cluster that one voter knows")
	}
	c.kill(c.at(1), true)
	for n := range event.NodeID(3) {
		c.launch(n+1, 1, 2, 3)
	}
	c.run(c.ready)
}

func TestMembership_UnregisteredBrokerIsForgotten(t *testing.T) {
	c := startWithVoters(t, 2, 1)
	c.kill(c.at(2), false)
	c.mustAdmin(c.at(1), &event.UnregisterBroker{Broker: 2})
	r := call[*event.DescribeQuorumReply](c.at(1), &event.DescribeQuorum{})
	if len(r.Observers) > 0 {
		t.Errorf("got observers %+v, want nothing of broker 2", r.Observers)
	}
}

func TestController_QueueIsBoundedWhileDiskHangs(t *testing.T) {
	c := startWithVoters(t, 2, 1)
	c.at(1).hold = true
	for range active.MaxQueued + 100 {
		c.deliver(packet{from: 2, to: 1, isRequest: true, address: "h:1", body: &event.RegisterBroker{Broker: 2}})
	}
	if n := c.at(1).broker.manager.active.Queued(); n != active.MaxQueued {
		t.Errorf("got %d queued requests, want %d", n, active.MaxQueued)
	}
}

func TestPublisher_ChangesAreBounded(t *testing.T) {
	p := publisher{image: metadata.New(event.UUID{1}), touched: make([]event.TP, maxUnpublishedChanges+1)}
	p.recordChanges(nil, nil)
	if len(p.touched) > 0 || !p.all {
		t.Errorf("got %d changes and all = %v, want a full assignment instead", len(p.touched), p.all)
	}
}
