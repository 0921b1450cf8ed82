package controller

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// replicaSet is a partition's replicas. A reassignment has two steps (KIP-455), so that no replica is removed
// before the new ones are in sync:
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

// isTargetInSync reports whether enough of the target replicas to are in the ISR for the reassignment to end (C-12).
//
// A replica that merely stays may be out of sync, as in Kafka (KAFKA-19975), because each copy that is removed has a
// new one in its place. That does not hold if the replication factor falls. The controller's own moves also wait for
// every replica: no operator has asked it to delete a good copy of a partition that is short of them.
func (s *partitionChange) isTargetInSync(im *metadata.Image, to []event.NodeID) bool {
	required := s.placement.adding
	if len(s.placement.removing) > len(s.placement.adding) || s.old.IsHealing() {
		required = to
	}
	if mutant.Enabled(mutant.RemovalBeforeSync) {
		required = nil
	}
	if len(except(required, s.isr)) > 0 {
		return false
	}
	if mutant.Enabled(mutant.RemovalBelowMinISR) {
		return true
	}
	// A higher replication factor can raise the effective minimum, so s.minISR does not apply.
	return len(intersect(to, s.isr)) >= im.MinISR().Of(s.topic, &metadata.Partition{Replicas: to})
}

// maybeCompleteReassignment removes the old replicas once enough target replicas are in the ISR and one of those is
// active. It runs after every accepted ISR proposal. A leader that is to be removed hands over first.
//
// A replica can be in sync and have corruption that no read has found. One of the remaining copies must therefore be
// new, or have been verified.
func (s *partitionChange) maybeCompleteReassignment(im *metadata.Image) {
	to, l := s.placement.targetReplicas(), &s.placement
	intact := len(l.adding) > 0 || s.verified
	if mutant.Enabled(mutant.RemovalUnverified) {
		intact = len(l.adding)+len(l.removing) > 0
	}
	if !intact || !s.isTargetInSync(im, to) || firstDiverged(im, s.old, l.removing) != event.NoNode ||
		!slices.ContainsFunc(intersect(to, s.isr), func(n event.NodeID) bool { return s.canHost(im, n) }) {
		return
	}
	handsOver := s.hasWorkingLeader(im) && !slices.Contains(to, s.leader)
	if mutant.Enabled(mutant.RemovalSkipsHandover) {
		handsOver = false
	}
	if handsOver {
		if n := s.successorAmong(im, to); !s.old.Handover.Pending && !im.IsStopping(n) {
			s.beginHandover(n)
		}
		return
	}
	hadLeader := s.leader != metadata.NoLeader
	l.adding, l.removing = []event.NodeID{}, []event.NodeID{}
	s.setReplicas(im, to)
	if len(s.isr) == 0 || s.leader == metadata.NoLeader && hadLeader {
		invariant.Violated("C-12: the reassignment of %s-%d to %v ends with leader %d and ISR %v",
			s.topic.Name, s.old.Number, to, s.leader, s.isr)
	}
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
