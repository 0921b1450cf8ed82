package shard

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replica"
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
		}
		requeueThrottled(s.followerSessions) // their followers may have joined the ISR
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
		s.replication.measureTrash()
		out.SendMachine(a.from, event.RequestID{}, &event.ShardAssigned{})
		s.assignments = slices.Delete(s.assignments, 0, 1)
	}
}

// applyShardSettings applies the parts of m that concern no single partition.
func (s *Shard) applyShardSettings(m *event.ShardAssign) {
	s.brokerEpoch = m.BrokerEpoch
	s.tier.SetCluster(m.Cluster, m.Purges)
	if m.RemoteRecords {
		s.tier.ExpectOwner()
	}
	s.throttles.setRates(s.now, m.Throttle)
	if m.Limits != nil {
		s.cleaner.setLimits(s.now, m.Limits)
		s.tier.SetCopyRate(m.Limits.CopyRate)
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
		sp := s.store.Get(a.TP)
		if sp == nil && s.readOnly {
			return // it is created after the next restart
		}
		if sp == nil {
			sp = s.store.Create(a.TP, 0, out)
		}
		p = &partition{tp: a.TP, log: sp}
		p.replica = replica.New(replica.Config{Self: s.cfg.Node, Lag: s.cfg.Lag}, sp.Log(), sp.HighWater())
		s.partitions[a.TP] = p
		s.ordered = nil
	}
	wasDeleted := p.deleted
	p.name, p.throttled, p.deleted = a.Name, a.Throttled, a.Deleted
	s.store.SetLevel(a.Level)
	s.store.AllowRetainedChunks()
	p.log.SetSegments(a.Limits.SegmentBytes, a.Limits.SegmentMs)
	epoch, oldISR := p.replica.Epoch(), p.replica.Assignment().ISR
	a = s.applyTruncation(p, a, out)
	p.replica.Assign(s.now, *a, s.brokerEpoch)
	if p.replica.Role() == replica.Leader && p.replica.Epoch() != epoch && p.producers().Missing() > 0 {
		s.count.producers.Incomplete++
	}
	s.countISRChange(p, oldISR)
	s.assignTier(p, a)
	s.assignmentSeq++
	p.assignmentSeq = s.assignmentSeq
	s.cleaner.enabled = s.cleaner.enabled || a.Limits.Compacted || s.cleaner.eraseAfter > 0
	if p.replica.Role() == replica.Leader && !s.readOnly {
		s.store.Rewriter().Inherit(p.log, event.Compaction{}, out) // an unclean election can end a copy midway
	}
	if p.replica.Epoch() != epoch || p.replica.Role() != replica.Leader {
		s.failPending(p, notLeaderReply(p.replica.LeaderHint()), out)
	}
	if p.deleted && !wasDeleted { // clients get the same responses as from removePartition
		s.failPending(p, notLeaderReply(unknownLeader()), out)
		s.refreshWatches(p)
	}
	s.addToFetcher(p)
	s.onRoleChanged(p)
	s.isr.removals.update(p, s.cfg.Node)
	if s.isImpaired(p) || len(s.damage.parts) > 0 {
		s.damage.valid = false
	}
	s.notifyProgress(p, out)
}

// removePartition deletes a partition. Waiting requests get NOT_LEADER_OR_FOLLOWER, even if the topic was deleted,
// because their outcome is unknown: another leader may already have committed and served the records.
func (s *Shard) removePartition(tp event.TP, leader event.Leader, out *event.Buf) {
	if p := s.partitions[tp]; p != nil {
		delete(s.partitions, tp)
		s.ordered = nil
		p.closeTier()
		p.owners.Prune(nil, &s.producerLimits.owned)
		s.removeFromFetcher(p)
		s.isr.led = nil
		s.isr.removals.forget(p)
		s.replication.count(p, countedRole{})
		s.failPending(p, notLeaderReply(leader), out)
		s.detachWatches(p)
	}
	if !s.readOnly { // otherwise it is deleted as a stray after the next restart
		s.store.Delete(tp, out)
	}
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
