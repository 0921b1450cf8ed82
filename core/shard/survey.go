package shard

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replica"
)

// Survey is how the partitions of a shard stood when the shard last looked at its in-sync sets, which it does many times a second.
type Survey struct {
	Led, Followed int
	Thin          int   // led, with fewer replicas in sync than there are
	Short         int   // led, with fewer in sync than it takes to commit anything
	Lag           int64 // records that are not on the disk of the slowest follower
	// Since the start: changes of the in-sync sets of what is led here, by which somebody left, or came.
	Shrinks, Expansions uint64
}

// Parted is a replica whose log and its leader's differ where it knows that records are committed.
type Parted struct {
	Name   string // of the topic
	TP     event.TP
	Reason string
}

// countRoles counts what is led and followed here. That changes with assignments only.
func (s *Shard) countRoles() {
	s.survey.Led, s.survey.Followed, s.survey.Thin, s.survey.Short, s.survey.Lag = 0, 0, 0, 0, 0
	for _, sp := range s.store.Partitions() {
		p := s.partitions[sp.TP()]
		switch {
		case p == nil:
		case p.replica.Role() == replica.Follower:
			s.survey.Followed++
		case p.replica.Role() == replica.Leader:
			s.survey.Led++
			s.survey.add(p.replica)
		}
	}
}

// add takes in how the followers of a leader stand.
func (v *Survey) add(r *replica.Replica) {
	if a := r.Assignment(); len(a.ISR) < len(a.Replicas) {
		v.Thin++
	}
	if !r.EnoughReplicas() {
		v.Short++
	}
	v.Lag = max(v.Lag, r.Behind())
}

// countChange counts who has left the in-sync set of a partition that is led here, and who has come.
func (s *Shard) countChange(p *partition, before []event.NodeID) {
	after := p.replica.Assignment().ISR
	if len(before) == 0 || p.replica.Role() != replica.Leader {
		return
	}
	lacks := func(set []event.NodeID) func(event.NodeID) bool {
		return func(n event.NodeID) bool { return !slices.Contains(set, n) }
	}
	if slices.ContainsFunc(before, lacks(after)) {
		s.survey.Shrinks++
	}
	if slices.ContainsFunc(after, lacks(before)) {
		s.survey.Expansions++
	}
}
