package shard

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replica"
)

// ReplicationStats summarizes a shard's partitions as of its last ISR check.
type ReplicationStats struct {
	Led, Followed   int
	UnderReplicated int   // led partitions whose ISR is smaller than the replica set
	UnderMinISR     int   // led partitions whose ISR is too small to commit
	Lag             int64 // records that the slowest follower has not flushed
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

// roleCounter schedules countRoles.
type roleCounter struct {
	stale bool
	next  event.Time
}

// After a count, the next waits for a second per this many partitions, so that counting takes little of the shard's time.
const partitionsPerCountSecond = 100_000

// countRoles recomputes the partition counts after a role change.
func (s *Shard) countRoles() {
	if !s.roles.stale || s.now < s.roles.next {
		return
	}
	s.roles = roleCounter{next: s.now + event.Time(len(s.partitions)/partitionsPerCountSecond)*event.Second}
	s.replication.Led, s.replication.Followed, s.replication.TrashBytes = 0, 0, 0
	s.replication.UnderReplicated, s.replication.UnderMinISR, s.replication.Lag = 0, 0, 0
	for _, sp := range s.store.Partitions() {
		p := s.partitions[sp.TP()]
		switch {
		case p == nil:
		case p.deleted:
			s.replication.TrashBytes += p.localBytes()
		case p.replica.Role() == replica.Follower:
			s.replication.Followed++
		case p.replica.Role() == replica.Leader:
			s.replication.Led++
			s.replication.add(p)
		}
	}
}

// add counts one led partition, unless its topic is deleted.
func (v *ReplicationStats) add(p *partition) {
	if p.deleted {
		return
	}
	r := p.replica
	if a := r.Assignment(); len(a.ISR) < len(a.Replicas) {
		v.UnderReplicated++
	}
	if !r.EnoughReplicas() {
		v.UnderMinISR++
	}
	v.Lag = max(v.Lag, r.MaxFollowerLag())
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
