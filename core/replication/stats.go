package replication

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/recent"
	"github.com/highwater-log/highwater/core/replica"
)

// Stats is a snapshot of a Set's metrics. It may be read on another goroutine.
type Stats struct {
	// The first five fields omit future replicas, and partitions for which Owner.IsCounted is false.
	Led, Followed   int
	UnderReplicated int   // led partitions whose ISR is smaller than the replica set
	UnderMinISR     int   // led partitions whose ISR is too small to commit
	Lag             int64 // records that the slowest follower has not flushed, as of the last ISR check
	Diverged        int   // followers that are stopped now, to keep their records

	// Congested is set while a commit is delayed by responses that wait in the network.
	Congested bool

	// These are totals since startup.
	Shrinks, Expansions uint64 // ISR changes of led partitions
	CopiedBytes         uint64 // bytes appended as a follower
	CompactionResets    uint64 // follower logs discarded because the leader had removed tombstones they lacked
	IncompleteLeaders   uint64 // elections of a replica that was still inheriting producer state

	Stopped            recent.List[Diverged]   // followers that stopped because committed records diverged
	UncleanTruncations recent.List[Diverged]   // followers that discarded records after an unclean election (REPL8)
	Repaired           recent.List[Repaired]   // damage repaired from other replicas
	Mismatches         recent.List[Mismatch]   // ranges in which a follower differs from this leader
	RolledBack         recent.List[RolledBack] // replicas that this leader has found to lack committed records
}

// Stats returns the current metrics. It visits no partition.
func (s *Set) Stats() Stats {
	stats := s.stats.Stats
	stats.Congested = s.admission.isCongested(s.now)
	return stats
}

// Diverged describes a follower whose committed records differ from its leader's log.
type Diverged struct {
	Name   string // topic name
	TP     event.TP
	Reason string
}

// counts keeps Stats up to date without visiting unchanged partitions.
type counts struct {
	Stats
	withFollowers int        // led partitions that have other replicas, whatever Owner.IsCounted returns
	slowest       *Partition // the one that determines Lag; nil if that is 0
}

// countedRole lists the counts that include a partition.
type countedRole struct {
	led, followed, underReplicated, underMinISR, withFollowers, stopped bool
}

func roleOf(p *Partition) countedRole {
	r, a := p.replica, p.replica.Assignment()
	leads := r.Role() == replica.Leader
	role := countedRole{withFollowers: leads && len(a.Replicas)+len(a.Futures) > 1}
	_, role.stopped = r.Divergence()
	if p.owner.IsCounted() && !a.IsFuture {
		role.led = leads
		role.followed = r.Role() == replica.Follower
		role.underReplicated = leads && len(a.ISR) < len(a.Replicas)
		role.underMinISR = leads && !r.EnoughReplicas()
	}
	return role
}

// count replaces the part that p has in the counts.
func (c *counts) count(p *Partition, role countedRole) {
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
	adjust(&c.Diverged, old.stopped, role.stopped)
	if p == c.slowest { // The next ISR check may be far away, and none follows the last led partition.
		c.resetLag()
	}
	c.addLag(p)
}

// addLag includes the followers of p in Lag.
func (c *counts) addLag(p *Partition) {
	if lag := p.replica.MaxFollowerLag(); p.counted.led && lag > c.Lag {
		c.Lag = lag
		c.slowest = p
	}
}

func (c *counts) resetLag() {
	c.Lag = 0
	c.slowest = nil
}

// countISRChange counts an ISR shrink or expansion of a led partition.
func (s *Set) countISRChange(p *Partition, before []event.NodeID) {
	after := p.replica.Assignment().ISR
	if len(before) == 0 || p.replica.Role() != replica.Leader {
		return
	}
	notIn := func(set []event.NodeID) func(event.NodeID) bool {
		return func(n event.NodeID) bool { return !slices.Contains(set, n) }
	}
	if slices.ContainsFunc(before, notIn(after)) {
		s.stats.Shrinks++
	}
	if slices.ContainsFunc(after, notIn(before)) {
		s.stats.Expansions++
	}
}
