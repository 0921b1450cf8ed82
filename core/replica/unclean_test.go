package replica

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
)

// filledLog is a log that claims to have flushed records up to end.
type filledLog struct {
	*log.Log
	end int64
}

func (l filledLog) End() int64     { return l.end }
func (l filledLog) Flushed() int64 { return l.end }

// After an unclean election, a follower that has deleted all its records restarts at the leader's log start offset
// before it may join the ISR.
func TestReplica_EmptyFollowerResetsAfterUncleanElection(t *testing.T) {
	for _, offset := range []int64{6, 15} {
		a := event.Assignment{
			Leader: 1, LeaderEpoch: 9, Replicas: []event.NodeID{1, 2}, ISR: []event.NodeID{1}, Recovering: true,
			Limits: event.TopicLimits{MinInsyncReplicas: 1},
		}
		leader := New(Config{Self: 1, Lag: event.Second}, filledLog{log.New(log.Settings{}, 5), 15}, 15)
		leader.Assign(0, a, 0)
		fetch := func(start int64) (FetchDecision, bool) {
			follower := New(Config{Self: 2, Lag: event.Second}, log.New(log.Settings{}, start), start)
			follower.Assign(0, a, 0)
			f, _ := follower.NextFetch()
			decision := follower.OnFetchResponse(0, leader.OnFollowerFetch(f), nil)
			_, joins := leader.ProposeISRChange(0)
			return decision, joins
		}
		if d, joins := fetch(offset); d.Action != Reset || d.To != 5 || joins {
			t.Errorf("empty at %d: got %+v, joins=%t, want a reset to 5", offset, d, joins)
		}
		if d, _ := fetch(5); d.Action != Append {
			t.Errorf("after the reset from %d: got %+v, want an append", offset, d)
		}
	}
}

// newUnflushedUncleanLeader returns a cluster in which node 3 was elected uncleanly with a record that it has not
// flushed. Node 2 has stored a high watermark above that record, and has fetched from node 3. Node 1 is down.
func newUnflushedUncleanLeader(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(2)
	c.fence(3, true)
	learnAll(c)
	c.append(1, 1)
	c.flush(1)
	c.round(2)
	c.round(2)
	c.fetch(3)
	c.deliverOrDrop(true, nil)
	for _, id := range []event.NodeID{2, 1} {
		c.crash(id)
		c.fence(id, true)
	}
	c.fence(3, false)
	if !c.electUnclean(3) {
		t.Fatal("the unclean election failed")
	}
	c.start(2)
	c.fence(2, false)
	learnAll(c)
	c.round(2)
	if l := c.node(3).log; l.End() != 1 || l.Flushed() != 0 {
		t.Fatalf("the leader has%s, flushed to %d, want one unflushed record", l, l.Flushed())
	}
	c.node(2).log.hwDisk = 1 // core/store never lowers the stored high watermark of records that it keeps
	return c
}

func learnAll(c *cluster) {
	for _, n := range c.nodes {
		for c.applyNextAssignment(n.id) {
			continue
		}
	}
}

// A follower must not become electable with a high watermark above records that another electable replica can lose.
func TestCluster_UncleanLeaderLosesPowerBeforeItFlushes(t *testing.T) {
	for _, stalled := range []bool{false, true} {
		c := newUnflushedUncleanLeader(t)
		c.node(3).r.SetStalled(stalled)
		c.propose(3)
		c.deliverOrDrop(true, nil)
		for _, id := range []event.NodeID{2, 3} {
			c.crash(id)
			c.fence(id, true)
		}
		c.start(3)
		c.fence(3, false)
		if err := c.checkLiveness(); err != nil {
			t.Errorf("stalled=%t: %v", stalled, err)
		}
	}
}

// An unclean leader admits followers once it has flushed. If its disk hangs first, a follower replaces it.
func TestCluster_UncleanLeaderExpandsOrHandsOver(t *testing.T) {
	flush := func(c *cluster) { c.flush(3) }
	stall := func(c *cluster) { c.node(3).r.SetStalled(true) }
	lag := func(c *cluster) { c.now += 2 * event.Second }
	for name, test := range map[string]struct {
		step func(*cluster)
		want string
	}{
		"unflushed": {func(*cluster) {}, "leader 3, ISR [3], ELR []"},
		"flushed":   {flush, "leader 3, ISR [2 3], ELR []"},
		"stalled":   {stall, "leader 2, ISR [2], ELR []"},
		"lagging":   {lag, "leader 2, ISR [2], ELR []"},
	} {
		c := newUnflushedUncleanLeader(t)
		test.step(c)
		c.propose(3)
		c.deliverOrDrop(true, nil)
		if got := fmt.Sprintf("leader %d, ISR %v, ELR %v", c.a.Leader, c.a.ISR, c.elr); got != test.want {
			t.Errorf("%s: got %s, want %s", name, got, test.want)
		}
	}
}

//
func TestReplica_StoppedFollowerResumesOnlyAfterAnUncleanElection(t *testing.T) {
	a := event.Assignment{
		Leader: 1, LeaderEpoch: 3, UncleanEpoch: 3, Replicas: []event.NodeID{1, 2}, ISR: []event.NodeID{1},
		Limits: event.TopicLimits{MinInsyncReplicas: 1},
	}
	r := New(Config{Self: 2, Lag: event.Second}, filledLog{log.New(log.Settings{}, 0), 300}, 300)
	r.Assign(0, a, 0)
	r.decideTruncation(0, FetchResponse{ReplicaResponse: event.ReplicaResponse{Diverging: true, DivergingEnd: 100}})
	a.LeaderEpoch++
	r.Assign(0, a, 0)
	if offset, stopped := r.Divergence(); !stopped || offset != 100 || r.Role() != Offline {
		t.Fatalf("got %s, diverged %t at %d, want it stopped at 100", r.Role(), stopped, offset)
	}
	a.Leader, a.LeaderEpoch, a.UncleanEpoch = 2, 5, 5
	r.Assign(0, a, 0)
	if _, stopped := r.Divergence(); stopped || r.Role() != Leader {
		t.Errorf("got %s (%s), want the leader", r.Role(), r.Reason())
	}
}
