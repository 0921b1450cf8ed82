package controller

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// AlterPartition validates and applies ISR shrink and expand requests (KIP-497, KIP-841, KIP-903), with the error
// codes of Kafka's controller. Changes that do not fit in the batch get event.CodeRequestTimedOut, and the leader
// retries.
func (c *Controller) AlterPartition(
	im *metadata.Image, req *event.AlterPartition,
) ([]metadata.Record, *event.AlterPartitionReply) {
	if b := im.Broker(req.Broker); b == nil || b.Epoch != req.Epoch {
		return nil, &event.AlterPartitionReply{Code: event.CodeStaleBrokerEpoch}
	}
	records, budget, minISR, named := []metadata.Record(nil), c.cfg.MaxBytes, im.MinISR(), partitionsOf(req)
	reply := &event.AlterPartitionReply{Codes: make([]event.Code, len(req.Partitions))}
	for i := range req.Partitions {
		q := &req.Partitions[i]
		if at, _ := slices.BinarySearchFunc(named, q.TP, event.TP.Compare); at+1 < len(named) && named[at+1] == q.TP {
			reply.Codes[i] = event.CodeInvalidRequest // duplicate partition; entries must be independent
			continue
		}
		var change metadata.Record
		reply.Codes[i] = validateProposal(im, req, q)
		switch reply.Codes[i] {
		case event.CodeNone:
			change = acceptProposal(im, minISR, req.Broker, q)
		case event.CodeIneligibleReplica:
			if mutant.Enabled(mutant.ReplicaRefusalSettles) {
				continue
			}
			change = bumpPartitionEpoch(im, q)
		default:
			continue
		}
		budget -= encodedSize([]metadata.Record{change})
		if budget < 0 {
			reply.Codes[i] = event.CodeRequestTimedOut
			continue
		}
		records = append(records, change)
	}
	return records, reply
}

// partitionsOf returns the request's partitions, sorted.
func partitionsOf(req *event.AlterPartition) []event.TP {
	tps := make([]event.TP, len(req.Partitions))
	for i := range req.Partitions {
		tps[i] = req.Partitions[i].TP
	}
	slices.SortFunc(tps, event.TP.Compare)
	return tps
}

// validateProposal returns the error code for a proposal. An epoch newer than the image's means that this node is no
// longer the active controller.
func validateProposal(im *metadata.Image, req *event.AlterPartition, q *event.ISRProposal) event.Code {
	t, p := im.StoredPartition(q.TP)
	switch {
	case t == nil:
		return event.CodeUnknownTopicID
	case p == nil:
		return event.CodeUnknownTopicOrPartition
	case q.LeaderEpoch > p.LeaderEpoch || q.PartitionEpoch > p.PartitionEpoch:
		return event.CodeNotController
	case q.Kind == event.ProposeDiverged:
		return validateDivergence(p, req.Broker, q)
	case q.LeaderEpoch < p.LeaderEpoch ||
		!mayFollowerPropose(p, req.Broker, q) && (p.Leader != req.Broker || p.LeaderBrokerEpoch != req.Epoch):
		return event.CodeFencedLeaderEpoch
	}
	stale := q.PartitionEpoch < p.PartitionEpoch
	if mutant.Enabled(mutant.ControllerStaleProposal) {
		stale = false
	}
	if stale {
		return event.CodeInvalidUpdateVersion
	}
	switch q.Kind {
	case event.ProposeISR:
		if q.Successor != nil {
			return validateSuccessor(im, q.TP, p, q.Successor)
		}
		return validateISR(im, q.TP, p, q.ISR)
	case event.ProposeSwitch:
		return validateSwitch(im, p, q.Future)
	case event.ProposeHandover:
		if p.Handover.Pending {
			return event.CodeNone
		}
	case event.ProposeNewEpoch, event.ProposeRemoval:
		if mayFollowerPropose(p, req.Broker, q) && im.Broker(req.Broker).IsActive() {
			return event.CodeNone
		}
	}
	return event.CodeInvalidRequest
}

// mayFollowerPropose reports whether broker n may propose q without being the leader.
func mayFollowerPropose(p *metadata.Partition, n event.NodeID, q *event.ISRProposal) bool {
	switch q.Kind {
	case event.ProposeISR:
		return q.Successor == nil && isFollowerLeavingISR(p, n, q)
	case event.ProposeNewEpoch:
		_, moving := p.FutureShard(n)
		return moving
	case event.ProposeRemoval:
		return len(p.Removing) > 0 && slices.Contains(p.ISR, n) && !slices.Contains(p.Removing, n)
	}
	return false
}

// isFollowerLeavingISR reports whether n is a follower that proposes the current ISR without itself.
func isFollowerLeavingISR(p *metadata.Partition, n event.NodeID, q *event.ISRProposal) bool {
	return p.Leader != metadata.NoLeader && p.Leader != n && slices.Contains(p.Replicas, n) &&
		slices.EqualFunc(without(p.ISR, n), q.ISR, func(n event.NodeID, m event.ISRMember) bool { return m.Node == n })
}

// validateISR checks the proposed members. Each must be active and still have the broker epoch that the leader saw.
func validateISR(im *metadata.Image, tp event.TP, p *metadata.Partition, isr []event.ISRMember) event.Code {
	leads := false
	for i, m := range isr {
		duplicate := slices.ContainsFunc(isr[:i], func(o event.ISRMember) bool { return o.Node == m.Node })
		if duplicate || !slices.Contains(p.Replicas, m.Node) {
			return event.CodeInvalidRequest
		}
		leads = leads || m.Node == p.Leader
	}
	if len(isr) == 0 && len(p.ISR) == 1 && len(p.ELR) > 0 { // the last ISR member hands over to the ELR
		if !slices.ContainsFunc(p.ELR, func(n event.NodeID) bool { return canHost(im, n, tp) }) {
			return event.CodeIneligibleReplica
		}
		return event.CodeNone
	}
	expands := slices.ContainsFunc(isr, func(m event.ISRMember) bool { return !slices.Contains(p.ISR, m.Node) })
	// A leader that steps down cannot also add members, unless it is the only one since an unclean election.
	if len(isr) == 0 || !leads && expands && (!p.Recovering || len(p.ISR) > 1) {
		return event.CodeInvalidRequest
	}
	for _, m := range isr {
		b, active := im.Broker(m.Node), canHost(im, m.Node, tp)
		sameIncarnation := active && b.Epoch == m.BrokerEpoch
		if mutant.Enabled(mutant.ControllerStaleMember) {
			sameIncarnation = active
		}
		stays := active && m.BrokerEpoch == -1 && slices.Contains(p.ISR, m.Node)
		if !sameIncarnation && !stays {
			return event.CodeIneligibleReplica
		}
	}
	return event.CodeNone
}

// bumpPartitionEpoch returns the record for a rejection with a transient cause. It keeps the ISR but invalidates
// duplicates of the proposal. Otherwise one could be accepted when the rejected replica returns, after the leader has
// committed records without it.
func bumpPartitionEpoch(im *metadata.Image, q *event.ISRProposal) metadata.Record {
	_, p := im.StoredPartition(q.TP)
	return &metadata.PartitionChangeRecord{
		Partition: q.TP.Partition, Topic: q.TP.Topic, Leader: metadata.LeaderUnchanged,
		Recovering: metadata.RecoveringUnchanged, ISR: p.ISR,
	}
}

// acceptProposal returns the record for a valid proposal. A proposer that omits itself also leaves the ELR, unless it
// states that its log is intact. If it is the leader, another replica is elected; otherwise the leader epoch is bumped
// to reset its progress. A record is produced even for an unchanged ISR, because the leader waits for a new partition
// epoch.
func acceptProposal(
	im *metadata.Image, minISR metadata.MinISR, proposer event.NodeID, q *event.ISRProposal,
) metadata.Record {
	t, p := im.StoredPartition(q.TP)
	s := newPartitionChange(minISR, t, p)
	switch q.Kind {
	case event.ProposeSwitch:
		return s.switchToFuture(q.Future.Node)
	case event.ProposeHandover:
		s.completeHandover(im)
		return s.buildRecord()
	case event.ProposeDiverged:
		r := s.buildRecord()
		r.Diverged = append(slices.Clone(p.Diverged), proposer)
		return r
	case event.ProposeNewEpoch:
		s.bumpLeaderEpoch = true
		return s.buildRecord()
	case event.ProposeRemoval:
		s.verified = true
		s.maybeCompleteReassignment(im)
		return s.buildRecord()
	}
	if q.Successor != nil {
		s.electSuccessor(q.Successor.Node)
		return s.buildRecord()
	}
	isr := make([]event.NodeID, len(q.ISR))
	for i, m := range q.ISR {
		isr[i] = m.Node
	}
	s.setISR(isr)
	s.elr = slices.DeleteFunc(s.elr, func(n event.NodeID) bool { return slices.Contains(q.Incomplete, n) })
	if !slices.Contains(isr, proposer) {
		s.bumpLeaderEpoch = true
		if !q.Intact {
			s.elr = without(s.elr, proposer)
		}
		if proposer == p.Leader {
			s.electLeader(im, without(s.placement.replicas, proposer))
		}
	}
	s.maybeCompleteReassignment(im)
	r := s.buildRecord()
	r.ISR = s.isr
	return r
}
