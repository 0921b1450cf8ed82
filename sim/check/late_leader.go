package check

import (
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
)

// This file checks each broker against its own state (timely-progress,
// docs/internals/design/simulator.md#what-a-seed-contains). That needs no fault model, so it also applies during them.
// It is only for dense runs, in which no budget, quota or transaction makes a write wait.

const (
	leaderLimit    = 200 * event.Millisecond
	leaderInterval = leaderLimit / 4 // between two looks at the brokers
)

// leaderTask is work for which a broker lacks nothing. Progress changes its offset, and so makes it another task.
type leaderTask struct {
	node   int
	tp     event.TP        // of a commit
	write  event.RequestID // of a response
	offset int64
}

// lookAtLeaders notes the tasks of each broker that runs. It is a Hooks.OnStepped.
func (c *lateChecker) lookAtLeaders(cl *cluster.Cluster, _ int) {
	if cl.Now() < c.leadersAt {
		return
	}
	c.cl = cl
	c.leadersAt = cl.Now() + leaderInterval
	c.previousKnown, c.known = c.known, c.previousKnown
	clear(c.known)
	for node := range cl.NodeCount() {
		if s := cl.Status(node); s.Listening && s.Ready && cl.Now() > cl.PausedUntil(node) {
			c.lookAtLeader(node)
		}
	}
}

func (c *lateChecker) lookAtLeader(node int) {
	cl := c.cl
	idle, committed := !cl.WaitsForDisk(node), int64(0)
	for held := range cl.Replicas(node) {
		r := held.Replica
		if r.Role() != replica.Leader {
			continue
		}
		cl.Count(property.TimelyProgress)
		hw := r.HighWatermark()
		idle = idle && hw == held.Log.End()
		committed += hw
		awaitsJoin := r.JoinDeadline() != event.Never && cl.NodeTime(node) < r.JoinDeadline()
		flushed := min(held.Log.Flushed(), flushedByFollowers(r, event.NodeID(node)))
		mayCommit := hw < flushed && r.EnoughReplicas() && !awaitsJoin && !r.IsComparing()
		if mayCommit && c.isLate(leaderTask{node: node, tp: held.TP, offset: hw}) {
			cl.Failf(property.TimelyProgress, "broker %d has known for %d ms that all in-sync replicas of %s have "+
				"flushed up to offset %d, but its high watermark is %d", node, leaderLimit/event.Millisecond, held.TP,
				flushed, hw)
		}
	}
	for _, id := range c.writes[node] {
		if idle && c.isLate(leaderTask{node: node, write: id, offset: committed}) {
			cl.Failf(property.TimelyProgress, "a Produce request has waited for %d ms on broker %d, which has "+
				"committed all its records and has no disk operation in flight", leaderLimit/event.Millisecond, node)
		}
	}
}

// flushedByFollowers returns the offset up to which a leader knows the other members of its ISR to have flushed, and
// those that it has proposed.
func flushedByFollowers(r replica.View, self event.NodeID) int64 {
	members := slices.Clone(r.Assignment().ISR)
	proposal, _ := r.PendingProposal()
	for _, m := range proposal.ISR {
		members = append(members, m.Node)
	}
	flushed := int64(math.MaxInt64)
	for _, id := range members {
		if id != self {
			flushed = min(flushed, r.FollowerFlushed(id))
		}
	}
	return flushed
}

// isLate records that x is ready, and reports whether it has been at every look for longer than leaderLimit.
func (c *lateChecker) isLate(x leaderTask) bool {
	since, known := c.previousKnown[x]
	if !known || since <= c.cl.PausedUntil(x.node) {
		since = c.cl.Now()
	}
	c.known[x] = since
	waited := c.cl.Now() - since
	c.notePeak("ms-before-a-leader-acts", int64(waited/event.Millisecond), int64(leaderLimit/event.Millisecond))
	return waited > leaderLimit
}
