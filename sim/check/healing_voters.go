package check

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
)

// voterWaits checks that the controller waits before it moves a vote on its own (healing-policy).
type voterWaits struct {
	timeoutMs int64 // for the replacement of a broker
	nodes     []voterNode
	requested map[event.NodeID]bool // an operator has asked to change this node's vote; never iterated
	steppedAt event.Time
}

type voterNode struct {
	isDown   bool
	downFor  event.Time // all of its outages together
	activeAt event.Time // when it was last unfenced; 0 while it is fenced
	stalled  bool       // its metadata log has once lagged without advancing for the timeout
	led      ledQuorum
}

// ledQuorum is the quorum after the previous step of its leader.
type ledQuorum struct {
	epoch     int32
	voters    []event.NodeID
	rejoining bool
	lags      map[event.VoterID]replicaLag // since is 0 while the member has all committed records; never iterated
}

func attachVoterWaits(r *run) cluster.Hooks {
	c := &voterWaits{
		timeoutMs: r.header.Healing.TimeoutMs, nodes: make([]voterNode, r.header.NodeCount()),
		requested: map[event.NodeID]bool{},
	}
	return cluster.Hooks{OnRequest: c.onRequest, OnStepped: c.onStepped}
}

func (c *voterWaits) onRequest(_ *cluster.Cluster, _ int, ev *event.Event) {
	switch req := ev.Body.(type) {
	case *event.AddVoter:
		c.requested[req.Voter.Node] = true
	case *event.RemoveVoter:
		c.requested[req.Voter.Node] = true
	}
}

func (c *voterWaits) trackOutages(now event.Time, im *metadata.Image) {
	for i := range c.nodes {
		n, b := &c.nodes[i], im.Broker(event.NodeID(i))
		if n.isDown {
			n.downFor += now - c.steppedAt
		}
		n.isDown = b == nil || b.Fenced || len(b.Offline) > 0
		n.activeAt = cmp.Or(n.activeAt, now)
		if b == nil || b.Fenced {
			n.activeAt = 0
		}
	}
	c.steppedAt = now
}

func (c *voterWaits) onStepped(cl *cluster.Cluster, node int) {
	im, b := cl.Ledger().Image(), cl.Broker(node)
	if im == nil || b == nil {
		return
	}
	c.trackOutages(cl.Now(), im)
	l, _ := b.Quorum()
	if l == nil {
		return
	}
	epoch, leads := l.Leads()
	if !leads {
		return
	}
	led := &c.nodes[node].led
	if led.lags == nil || led.epoch != epoch {
		*led = ledQuorum{epoch: epoch, lags: map[event.VoterID]replicaLag{}}
	}
	var voters []event.NodeID
	for _, r := range l.Replicas() {
		if r.IsVoter {
			voters = append(voters, r.ID.Node)
		}
		lag := led.lags[r.ID]
		if hasPassed(cl, lag.since, c.timeoutMs) {
			c.nodes[r.ID.Node].stalled = true
		}
		if lag.flushed != r.End {
			lag = replicaLag{flushed: r.End}
		}
		if r.End < l.HighWatermark() {
			lag.since = cmp.Or(lag.since, cl.Now())
		}
		led.lags[r.ID] = lag
	}
	// A voter that has returned with a new directory is replaced at once.
	rejoining := len(l.RejoiningVoters()) > 0
	if led.voters != nil && len(voters) != len(led.voters) && !rejoining && !led.rejoining {
		report(cl, c.checkChange(cl, im, led.voters, voters))
	}
	led.voters, led.rejoining = voters, rejoining
}

// checkChange checks that a voter has been lost for the timeout, or else that all nodes involved have worked for a
// while.
func (c *voterWaits) checkChange(cl *cluster.Cluster, im *metadata.Image, old, next []event.NodeID) violation {
	isLost := func(id event.NodeID) bool {
		n := &c.nodes[id]
		return n.stalled || im.Broker(id) == nil || n.isDown && hasPassed(cl, cl.Now()-n.downFor, c.timeoutMs)
	}
	isUnsteady := func(id event.NodeID) bool {
		return !hasPassed(cl, c.nodes[id].activeAt, min(60_000, c.timeoutMs))
	}
	cl.Count(property.HealingPolicy)
	added, removed := without(next, old), without(old, next)
	switch {
	case c.requested[slices.Concat(added, removed)[0]]:
	case slices.ContainsFunc(removed, isLost), len(added) > 0 && slices.ContainsFunc(old, isLost):
		cl.Hit("check/lost-voter-timed")
	case slices.ContainsFunc(slices.Concat(old, added), isUnsteady):
		return violated(property.HealingPolicy, "the controller changes the voters from %v to %v before one has "+
			"been down or stalled for the timeout, or all have worked for a minute or for the timeout", old, next)
	}
	return violation{}
}
