package shard

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
)

// assignment is a ShardAssign message together with its sender.
type assignment struct {
	from    event.Machine
	message *event.ShardAssign
	applied int // elements of message.Assign
}

// onAssign queues an assignment, and starts applying it unless the store is still opening.
func (s *Shard) onAssign(from event.Machine, m *event.ShardAssign, out *event.Buf) {
	if s.canAssign() || s.store.State() == store.Opening {
		s.assignments = append(s.assignments, assignment{from: from, message: m})
		s.applyAssignments(out)
	}
}

func (s *Shard) canAssign() bool {
	return s.store.State() == store.Ready || s.store.State() == store.ReadOnly
}

// assignmentDeadline returns when applyAssignments has more to do.
func (s *Shard) assignmentDeadline() event.Time {
	if len(s.assignments) > 0 && s.canAssign() {
		return s.now
	}
	return event.Never
}

// applyAssignments adds and updates up to Config.AssignmentsPerStep partitions of each queued assignment. It confirms
// those that are complete to their senders.
func (s *Shard) applyAssignments(out *event.Buf) {
	for len(s.assignments) > 0 && s.canAssign() {
		a := &s.assignments[0]
		if a.applied == 0 {
			s.applyShardSettings(a.message)
			s.votersStopped = max(s.votersStopped, a.message.VotersStopped) // It falls after the new leaders apply.
		}
		s.replicas.Configure(a.message.BrokerEpoch, a.message.Throttle)
		part := a.message.Assign[a.applied:]
		part = part[:min(len(part), cmp.Or(s.cfg.AssignmentsPerStep, len(part)))]
		out.Touch(len(part))
		for i := range part {
			s.assignPartition(&part[i], out)
		}
		a.applied += len(part)
		if a.applied < len(a.message.Assign) {
			out.Hit("shard/assignment-continued")
			return
		}
		s.removeUnassigned(a.message, out)
		s.hasAssignment = true
		s.setVotersStopped(a.message.VotersStopped, out)
		s.trash.measure(s.partitions)
		out.SendMachine(a.from, event.RequestID{}, &event.ShardAssigned{})
		s.assignments = slices.Delete(s.assignments, 0, 1)
	}
}

// applyShardSettings applies the parts of m that concern no single partition.
func (s *Shard) applyShardSettings(m *event.ShardAssign) {
	s.tier.SetCluster(m.Cluster, m.Purges)
	if m.RemoteRecords {
		s.tier.ExpectOwner()
	}
	if m.Limits != nil {
		s.cleaner.setLimits(s.now, m.Limits)
		s.sending().SetBandwidth(s.now, m.Limits.Bandwidth)
		s.receiving().SetBandwidth(s.now, m.Limits.Bandwidth)
		s.tier.SetCopyRate(m.Limits.CopyRate)
		if m.Limits.ProducerExpiration < s.expiry.cfg.Expiration { // An operator may be waiting for room.
			s.expiry.at = s.now
		}
		s.expiry.cfg.Expiration = m.Limits.ProducerExpiration
	}
}

// removeUnassigned removes the partitions that m lists as removed. A full assignment also removes every unlisted
// partition: those were deleted while this broker was down.
func (s *Shard) removeUnassigned(m *event.ShardAssign, out *event.Buf) {
	out.Touch(len(m.Removed))
	for _, tp := range m.Removed {
		s.removePartition(tp, unknownLeader(), out)
	}
	if !m.Full {
		return
	}
	out.Touch(len(m.Assign))
	listed := make(map[event.TP]bool, len(m.Assign))
	for i := range m.Assign {
		listed[m.Assign[i].TP] = true
	}
	for _, tp := range m.Incoming {
		listed[tp] = true
	}
	for _, sp := range slices.Clone(s.store.Partitions()) {
		if !listed[sp.TP()] {
			out.Hit("shard/stray-deleted")
			s.removePartition(sp.TP(), unknownLeader(), out)
		}
	}
}

// assignPartition applies one partition's assignment. A new partition starts empty. A partition reassigned to other
// brokers is deleted, which is safe because a reassignment completes only after the new replicas have caught up.
func (s *Shard) assignPartition(a *event.Assignment, out *event.Buf) {
	p := s.partitions[a.TP]
	if !slices.Contains(a.Replicas, s.cfg.Node) {
		if p != nil {
			out.Hit("shard/moved-away")
			s.removePartition(a.TP, event.Leader{Node: a.Leader, Epoch: a.LeaderEpoch}, out)
		}
		return
	}
	if p != nil && a.IsFuture && !p.isFuture() { // The replica has moved away, and is now to move back.
		s.removePartition(a.TP, unknownLeader(), out)
		p = nil
	}
	if p == nil {
		p = &partition{}
		p.Partition = s.replicas.Add(a.TP, replicaOwner{s, p}, out)
		if p.Partition == nil {
			return // The store is read-only, so the log is created after the next restart.
		}
		if !s.hasAssignment {
			s.replicas.SetUnconfirmed(p.Partition)
		}
		s.partitions[a.TP] = p
		s.ordered = nil
	}
	s.replicas.Assign(p.Partition, a, out)
}

// removePartition deletes a partition. Waiting requests get NOT_LEADER_OR_FOLLOWER, even if the topic was deleted,
// because their outcome is unknown: another leader may already have committed and served the records.
func (s *Shard) removePartition(tp event.TP, leader event.Leader, out *event.Buf) {
	if p := s.partitions[tp]; p != nil {
		delete(s.partitions, tp)
		s.ordered = nil
		p.closeTier()
		p.owners.Prune(nil, &s.producerLimits.owned)
		s.failPending(p, notLeaderReply(leader), out)
		s.detachWatches(p)
	}
	s.replicas.Remove(tp, out)
}

// orderedPartitions returns the hosted partitions, sorted by TP. The caller must not modify the slice.
func (s *Shard) orderedPartitions() []*partition {
	if s.ordered == nil {
		s.ordered = make([]*partition, 0, len(s.partitions))
		for _, sp := range s.store.Partitions() {
			if p := s.partitions[sp.TP()]; p != nil {
				s.ordered = append(s.ordered, p)
			}
		}
	}
	return s.ordered
}
