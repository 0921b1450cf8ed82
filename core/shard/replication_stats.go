package shard

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replica"
)

// ReplicationStats summarizes a shard's partitions.
type ReplicationStats struct {
	Led, Followed   int
	UnderReplicated int   // led partitions whose ISR is smaller than the replica set
	UnderMinISR     int   // led partitions whose ISR is too small to commit
	Lag             int64 // records that the slowest follower has not flushed, as of the last ISR check
	TrashBytes      int64 // in the replicas of deleted topics, as of the last assignment
	// ISR changes of led partitions since startup.
	Shrinks, Expansions uint64
}

// Diverged describes a follower whose committed records differ from its leader's log.
type Diverged struct {
	Name   string // topic name
	TP     event.TP
	Reason string
}

// replicationCounts keeps ReplicationStats up to date without visiting unchanged partitions.
type replicationCounts struct {
	ReplicationStats
	withFollowers int          // led partitions that have other replicas, including those of deleted topics
	stopped       int          // followers that have stopped to keep their records
	slowest       *partition   // the one that determines Lag; nil if that is 0
	trash         []*partition // includes all whose topics are deleted
}

// countedRole lists the counts that include a partition.
type countedRole struct {
	led, followed, underReplicated, underMinISR, withFollowers, stopped, inTrash bool
}

func roleOf(p *partition) countedRole {
	r, a := p.replica, p.replica.Assignment()
	leads := r.Role() == replica.Leader
	role := countedRole{withFollowers: leads && len(a.Replicas)+len(a.Futures) > 1, inTrash: p.deleted}
	_, role.stopped = r.Divergence()
	if !p.deleted && !a.IsFuture {
		role.led, role.followed = leads, r.Role() == replica.Follower
		role.underReplicated, role.underMinISR = leads && len(a.ISR) < len(a.Replicas), leads && !r.EnoughReplicas()
	}
	return role
}

// count replaces the part that p has in the counts.
func (c *replicationCounts) count(p *partition, role countedRole) {
	adjust := func(n *int, before, after bool) {
		if after && !before {
			*n++
		} else if before && !after {
			*n--
		}
	}
	old := p.counted
	p.counted = role
	adjust(&c.Led, old.led, role.led)
	adjust(&c.Followed, old.followed, role.followed)
	adjust(&c.UnderReplicated, old.underReplicated, role.underReplicated)
	adjust(&c.UnderMinISR, old.underMinISR, role.underMinISR)
	adjust(&c.withFollowers, old.withFollowers, role.withFollowers)
	adjust(&c.stopped, old.stopped, role.stopped)
	if role.inTrash && !old.inTrash {
		c.trash = append(c.trash, p)
	}
	if p == c.slowest { // the next ISR check may be far away, and none follows the last led partition
		c.resetLag()
	}
	c.addLag(p)
}

// addLag includes the followers of p in Lag.
func (c *replicationCounts) addLag(p *partition) {
	if lag := p.replica.MaxFollowerLag(); p.counted.led && lag > c.Lag {
		c.Lag, c.slowest = lag, p
	}
}

func (c *replicationCounts) resetLag() { c.Lag, c.slowest = 0, nil }

// measureTrash updates TrashBytes.
func (c *replicationCounts) measureTrash() {
	c.trash = slices.DeleteFunc(c.trash, func(p *partition) bool { return !p.counted.inTrash })
	c.TrashBytes = 0
	for _, p := range c.trash {
		c.TrashBytes += p.localBytes()
	}
}

// countISRChange counts an ISR shrink or expansion of a led partition.
func (s *Shard) countISRChange(p *partition, before []event.NodeID) {
	after := p.replica.Assignment().ISR
	if len(before) == 0 || p.replica.Role() != replica.Leader {
		return
	}
	notIn := func(set []event.NodeID) func(event.NodeID) bool {
		return func(n event.NodeID) bool { return !slices.Contains(set, n) }
	}
	if slices.ContainsFunc(before, notIn(after)) {
		s.replication.Shrinks++
	}
	if slices.ContainsFunc(after, notIn(before)) {
		s.replication.Expansions++
	}
}
