// Package external has the checkers that need no plan. They watch requests and responses at the brokers, and assume
// nothing about the clients, which may come from outside the simulator. Package check uses some of them too.
package external

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/cluster"
)

// Checkers covers the metadata quorum, replicas, acknowledged and fetched batches, committed offsets and the outcomes
// of transactions in one cluster.
type Checkers struct {
	quorum      Quorum
	convergence Convergence
	seen        seenBatches
	commits     commitChecker
}

// New returns the checkers for one cluster. offsetRetention is offsets.retention.minutes.
func New(offsetRetention event.Time) *Checkers {
	return &Checkers{
		seen: seenBatches{
			batches: map[event.TP]map[int64]seenBatch{},
			txns:    txnOutcomes{ended: map[event.Producer]bool{}, served: map[servedBatch]bool{}},
		},
		commits: commitChecker{
			retention: offsetRetention, groups: map[event.GroupID]*groupCommits{}, arrived: map[request]uint64{},
		},
	}
}

// Groups returns the groups that have committed offsets. The caller should fetch their offsets at the end of the run.
func (c *Checkers) Groups() []string { return c.commits.names }

// Hooks returns the hooks that attach the checkers to a cluster.
func (c *Checkers) Hooks() cluster.Hooks {
	return cluster.Combine(
		c.quorum.Hooks(),
		cluster.Hooks{OnEvent: c.commits.onEvent, OnReply: c.onReply, OnStopped: c.seen.onStopped},
		c.convergence.Hooks(),
		NewReplicas().Hooks(),
		Durability(nil),
	)
}

// request identifies a request within a cluster.
type request struct {
	node int
	id   event.RequestID
}

func (c *Checkers) onReply(cl *cluster.Cluster, node int, id event.RequestID, req, reply event.Body) {
	c.commits.onReply(cl, request{node, id}, req, reply)
	c.seen.onReply(cl, node, req, reply)
}
