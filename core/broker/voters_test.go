package broker

import (
	"fmt"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// voters returns each voter's directory ID according to w's log.
func (c *cluster) voters(w *world) map[event.NodeID]event.UUID {
	c.t.Helper()
	found := map[event.NodeID]event.UUID{}
	for _, v := range w.broker.manager.log.Voters() {
		if other, twice := found[v.Node]; twice {
			c.t.Fatalf("node %d votes with %v and with %v", v.Node, other, v.Directory)
		}
		found[v.Node] = v.Directory
	}
	return found
}

// allVote reports whether every running broker sees every broker's current directory as a voter.
func (c *cluster) allVote() bool {
	for _, w := range c.all {
		if w.down || w.broker.manager.log == nil {
			continue
		}
		known := c.voters(w)
		for _, other := range c.all {
			if h := other.broker.manager; known[h.node] != h.store.Hard().Directory {
				return false
			}
		}
	}
	return true
}

// Each broker in turn loses its disk and becomes a voter again, after which the cluster tolerates another failure.
func TestCluster_AWipedBrokerVotesAgain(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	for round := range 6 {
		victim := c.at(event.NodeID(1 + round%3))
		c.kill(victim, true)
		c.create(c.at(1+victim.broker.manager.node%3), fmt.Sprint("without", round), 1)
		victim.boot()
		c.run(func() bool { return c.ready() && c.allVote() })
		other := c.at(1 + victim.broker.manager.node%3)
		c.kill(other, false)
		c.create(victim, fmt.Sprint("with", round), 1) // needs the new directory's vote
		other.boot()
		c.run(c.ready)
	}
}

// All brokers crash between the removal of the old voter and the addition of the new one. The next leader resumes
// from the log or a snapshot.
func TestCluster_VoterReplacementResumesAfterOutage(t *testing.T) {
	for _, snapshots := range []int64{1 << 20, 1} {
		c := newCluster(t, 3)
		for _, w := range c.all {
			change := w.change
			w.change = func(cfg *Config) { change(cfg); cfg.SnapshotBytes = snapshots }
		}
		c.start()
		victim := c.at(1 + c.controller().broker.manager.node%3)
		c.kill(victim, true)
		victim.boot()
		c.run(func() bool {
			lead := c.controller()
			return lead != nil && len(lead.broker.manager.log.RejoiningVoters()) > 0 &&
				lead.broker.manager.log.HighWatermark() == lead.broker.manager.log.End()
		})
		for _, w := range c.all {
			c.kill(w, false)
		}
		c.start()
		c.run(c.allVote)
		if lead := c.controller(); lead != nil && len(lead.broker.manager.log.RejoiningVoters()) > 0 {
			t.Errorf("replacements still pending: %v", lead.broker.manager.log.RejoiningVoters())
		}
	}
}

// admin sends a cluster administration request through w.
func (c *cluster) admin(w *world, body event.Body) event.AdminReply {
	c.t.Helper()
	return *call[*event.AdminReply](w, body)
}

// member looks up node n with a DescribeQuorum request through w.
func (c *cluster) member(w *world, n event.NodeID) event.VoterID {
	c.t.Helper()
	r := call[*event.DescribeQuorumReply](w, &event.DescribeQuorum{})
	for _, m := range append(r.Voters, r.Observers...) {
		if m.Node == n {
			return m.VoterID
		}
	}
	c.t.Fatalf("node %d is not in the quorum: %+v", n, r)
	return event.VoterID{}
}

// Voter changes work through any broker, one at a time. A change that would lose the majority is rejected with a
// reason.
func TestCluster_OperatorsChangeTheVoters(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	must := func(what string, got event.AdminReply, code event.Code, reason string) {
		t.Helper()
		if got.Code != code || !strings.Contains(got.Reason, reason) {
			t.Errorf("%s: %+v", what, got)
		}
	}
	lead := c.controller()
	other := c.at(1 + lead.broker.manager.node%3)
	third := c.at(1 + other.broker.manager.node%3)
	quorum := call[*event.DescribeQuorumReply](other, &event.DescribeQuorum{})
	if quorum.Code != event.CodeNone || quorum.Leader.Node != lead.broker.manager.node || len(quorum.Voters) != 3 ||
		len(quorum.Observers) != 0 {
		t.Fatalf("%+v", quorum)
	}
	for _, v := range quorum.Voters {
		if v.LastCaughtUpMs < 0 || v.End < 0 || v.Address == "" || v.Directory.IsZero() {
			t.Errorf("incomplete voter description: %+v", v)
		}
	}
	id := c.member(third, third.broker.manager.node)
	remove, add := &event.RemoveVoter{Voter: id}, &event.AddVoter{TimeoutMs: 20_000, Voter: event.Voter{VoterID: id}}
	must("wrong cluster ID", c.admin(other, &event.RemoveVoter{Cluster: "x", Voter: id}),
		event.CodeInconsistentClusterID, "not x")
	must("duplicate voter", c.admin(other, add), event.CodeDuplicateVoter, "already")
	must("without a directory", c.admin(other, &event.RemoveVoter{Voter: event.VoterID{Node: id.Node}}),
		event.CodeVoterNotFound, "is not a voter")
	must("unknown node", c.admin(other, &event.AddVoter{TimeoutMs: 20_000, Voter: event.Voter{
		VoterID: event.VoterID{Node: 9, Directory: event.UUID{9}}, Address: "h:9",
	}}), event.CodeRequestTimedOut, "not recently caught up")
	must("unknown address", c.admin(other, &event.AddVoter{TimeoutMs: 20_000, Voter: event.Voter{
		VoterID: event.VoterID{Node: 9, Directory: event.UUID{9}},
	}}), event.CodeInvalidRequest, "specify its address")

	removeOther := &event.RemoveVoter{Voter: c.member(lead, other.broker.manager.node)}
	first, second := lead.send(remove), lead.send(removeOther)
	c.run(func() bool { return lead.replies[first] != nil && lead.replies[second] != nil })
	must("one change", *lead.replies[first].(*event.AdminReply), event.CodeNone, "")
	if len(c.voters(lead)) != 2 {
		t.Errorf("voters: %v", c.voters(lead))
	}
	c.run(func() bool { return c.ready() })
	for range 5 { // a removed voter is not added back automatically
		c.create(third, fmt.Sprint("t", third.seq), 1)
	}
	if len(c.voters(lead)) != 2 {
		t.Errorf("a voter that was removed came back: %v", c.voters(lead))
	}
	must("add the removed voter", c.admin(third, add), event.CodeNone, "")

	c.kill(third, false)
	c.run(func() bool { return lead.broker.manager.image.Broker(id.Node).Fenced })
	must("removal that loses the majority", c.admin(other,
		&event.RemoveVoter{Voter: c.member(other, other.broker.manager.node)}), event.CodeRequestTimedOut, "too few")
	must("remove a dead voter", c.admin(other, remove), event.CodeNone, "")
	// it has sole replicas
	must("unregistered", c.admin(other, &event.UnregisterBroker{Broker: id.Node}), event.CodeInvalidRequest,
		"only eligible replica")
	third.boot()
	c.run(c.ready)
	c.run(func() bool { return c.admin(other, add).Code == event.CodeNone })

	lead = c.controller()
	must("the leader itself", c.admin(lead, &event.RemoveVoter{Voter: c.member(lead, lead.broker.manager.node)}),
		event.CodeNone, "")
	c.run(func() bool { now := c.controller(); return now != nil && now != lead })
	c.create(lead, "without-its-vote", 1)
}

// Without a leader, DescribeQuorum fails promptly and lists the locally known voters.
func TestCluster_AQuorumWithoutALeaderIsDescribed(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	c.kill(c.at(2), false)
	c.kill(c.at(3), false)
	c.run(func() bool {
		_, leads := c.at(1).broker.manager.log.Leads()
		return !leads && c.at(1).broker.manager.log.Leader().Node == event.NoNode
	})
	begun := c.at(1).now
	r := call[*event.DescribeQuorumReply](c.at(1), &event.DescribeQuorum{})
	if r.Code == event.CodeNone || r.Reason == "" || r.Leader.Node != event.NoNode || len(r.Voters) != 3 ||
		c.at(1).now-begun > 5*event.Second {
		t.Errorf("after %v: %+v", c.at(1).now-begun, r)
	}
}

// A broker that was unregistered while isolated halts when it finds out, and registers again after a restart.
func TestCluster_UnregisteredBrokerHaltsAndRejoins(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	lead := c.controller()
	lost := c.at(1 + lead.broker.manager.node%3)
	id := lost.broker.manager.node
	if r := c.admin(lead, &event.UnregisterBroker{Broker: id}); r.Code != event.CodeInvalidRequest ||
		!strings.Contains(r.Reason, "is still running") {
		t.Errorf("unregistering a live broker: got %+v, want INVALID_REQUEST", r)
	}
	c.isolated[id] = true
	c.run(func() bool { return lead.broker.manager.image.Broker(id).Fenced })
	if r := c.admin(lead, &event.UnregisterBroker{Broker: id}); r.Code != event.CodeNone ||
		lead.broker.manager.image.Broker(id) != nil {
		t.Fatalf("%+v", r)
	}
	c.isolated[id] = false
	c.run(func() bool { return lost.halted != nil })
	if lost.halted.Halt != event.HaltRefused || !strings.Contains(lost.halted.Text, "was unregistered") {
		t.Errorf("got halt %+v, want a refusal because it was unregistered", lost.halted)
	}
	lost.boot()
	c.run(func() bool { return c.ready() && lead.broker.manager.image.Broker(id) != nil })
	c.create(lost, "back", 3)
}

// A broker starts without its disk and then with it. Its replicas are intact, but are no longer eligible to lead.
func TestCluster_AReplacedDirectoryReturns(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	c.create(c.at(1), "a", 3)
	w := c.at(3)
	original := w.disk
	c.kill(w, true)
	w.boot()
	c.run(func() bool { return c.ready() && c.allVote() })
	c.kill(w, false)
	w.disk = original
	w.boot()
	c.run(func() bool { return w.halted != nil || c.ready() && c.allVote() })
	if w.halted != nil {
		t.Fatal(w.halted)
	}
	for p := range w.broker.manager.image.TopicNamed("a").Partitions() {
		if (p.Replicas[0] == 3) != (p.Leader == event.NoNode) {
			t.Errorf("got %+v, want no leader exactly if broker 3 has the only replica", p)
		}
	}
}
