package controller

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// replicaSet is a partition's replicas. A reassignment has two steps (KIP-455), so that no replica is removed
// before all target replicas are in sync:
//
//	1 2 3              request: replace 2 with 4
//	1 4 2 3   +4 -2    4 catches up as a follower
//	1 4 3              the record that adds 4 to the ISR also removes 2
//
// A canceled or redirected reassignment starts from the original replicas, which are kept throughout.
type replicaSet struct {
	replicas    []event.NodeID // in order of preference
	directories []event.UUID   // parallel to replicas
	adding      []event.NodeID
	removing    []event.NodeID
}

func placementOf(p *metadata.Partition) replicaSet {
	return replicaSet{replicas: p.Replicas, directories: p.Directories, adding: p.Adding, removing: p.Removing}
}

// originalReplicas returns the replicas before the current reassignment, which canceling it restores.
func originalReplicas(p *metadata.Partition) []event.NodeID { return except(p.Replicas, p.Adding) }

// targetReplicas returns the replicas after the reassignment completes.
func (l *replicaSet) targetReplicas() []event.NodeID { return except(l.replicas, l.removing) }

// writeChanges sets the replica fields of r that differ from old.
func (l *replicaSet) writeChanges(r *metadata.PartitionChangeRecord, old *metadata.Partition) {
	if !slices.Equal(l.replicas, old.Replicas) {
		r.Replicas, r.Directories = l.replicas, l.directories
	}
	if !slices.Equal(l.adding, old.Adding) {
		r.Adding = l.adding
	}
	if !slices.Equal(l.removing, old.Removing) {
		r.Removing = l.removing
	}
}

// startReassignment starts moving the partition.
func (s *partitionChange) startReassignment(im *metadata.Image, to []event.NodeID) {
	from := originalReplicas(s.old)
	s.placement.adding, s.placement.removing = except(to, from), except(from, to)
	s.setReplicas(im, mergeReplicas(from, to))
	s.maybeCompleteReassignment(im)
}

// maybeCompleteReassignment removes the old replicas once all target replicas are in the ISR and one is active. It
// runs after every accepted ISR proposal. A leader that is to be removed hands over first.
//
// A replica can be in sync and have corruption that no read has found. One of the remaining copies must therefore be
// new, or have been verified.
func (s *partitionChange) maybeCompleteReassignment(im *metadata.Image) {
	to, l := s.placement.targetReplicas(), &s.placement
	missing := func(n event.NodeID) bool { return !slices.Contains(s.isr, n) }
	if mutant.Enabled(mutant.RemovalBeforeSync) {
		missing = func(n event.NodeID) bool {
			return !slices.Contains(s.isr, n) && (slices.Contains(l.adding, n) || len(intersect(s.isr, to)) < s.minISR)
		}
	}
	intact := len(l.adding) > 0 || s.verified
	if mutant.Enabled(mutant.RemovalUnverified) {
		intact = len(l.adding)+len(l.removing) > 0
	}
	if !intact || slices.ContainsFunc(to, missing) || firstDiverged(im, s.old, l.removing) != event.NoNode ||
		!slices.ContainsFunc(to, func(n event.NodeID) bool { return s.canHost(im, n) }) {
		return
	}
	handsOver := s.hasWorkingLeader(im) && !slices.Contains(to, s.leader)
	if mutant.Enabled(mutant.RemovalSkipsHandover) {
		handsOver = false
	}
	if handsOver {
		if !s.old.Handover.Pending {
			s.beginHandover(s.successorAmong(im, to))
		}
		return
	}
	l.adding, l.removing = []event.NodeID{}, []event.NodeID{}
	s.setReplicas(im, to)
}

// setReplicas replaces the replica set. Removed replicas leave the ISR and ELR, and a removed leader is replaced.
func (s *partitionChange) setReplicas(im *metadata.Image, replicas []event.NodeID) {
	directories := make([]event.UUID, len(replicas))
	for i, n := range replicas {
		if at := slices.Index(s.old.Replicas, n); at < 0 {
			directories[i] = directoryOf(im.Broker(n))
		} else if at < len(s.old.Directories) {
			directories[i] = s.old.Directories[at]
		}
	}
	s.placement.replicas, s.placement.directories = replicas, directories
	s.isr, s.elr = intersect(s.isr, replicas), intersect(s.elr, replicas)
	if s.leader != metadata.NoLeader && !slices.Contains(replicas, s.leader) {
		s.electLeader(im, replicas)
	}
}

// mergeReplicas returns the union of two lists, preserving both orders if possible, so that canceling a reassignment
// restores the preferred leader. If the orders conflict, that of to wins.
func mergeReplicas(from, to []event.NodeID) (all []event.NodeID) {
	stay := intersect(to, from)
	if !slices.Equal(stay, intersect(from, to)) {
		return slices.Concat(to, except(from, to))
	}
	for _, n := range stay {
		i, k := slices.Index(from, n), slices.Index(to, n)
		all = slices.Concat(all, from[:i], to[:k+1])
		from, to = from[i+1:], to[k+1:]
	}
	return slices.Concat(all, from, to)
}

// intersect returns the elements of list that are also in other.
func intersect(list, other []event.NodeID) []event.NodeID {
	return slices.DeleteFunc(slices.Clone(list), func(n event.NodeID) bool { return !slices.Contains(other, n) })
}

// except returns the elements of list that are not in other.
func except(list, other []event.NodeID) []event.NodeID {
	return slices.DeleteFunc(slices.Clone(list), func(n event.NodeID) bool { return slices.Contains(other, n) })
}
