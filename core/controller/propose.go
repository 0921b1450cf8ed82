package controller

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// AlterPartition decides which of the in-sync sets that a leader proposes are committed (KIP-497, KIP-841, KIP-903). Codes are those of Kafka's
// controller. What one batch has no room for is answered with event.CodeRequestTimedOut: the leader asks again.
func (c *Controller) AlterPartition(im *metadata.Image, req *event.AlterPartition) ([]metadata.Record, *event.AlterPartitionReply) {
	if b := im.Broker(req.Broker); b == nil || b.Epoch != req.Epoch {
		return nil, &event.AlterPartitionReply{Code: event.CodeStaleBrokerEpoch}
	}
	records, room, least, named := []metadata.Record(nil), c.cfg.MaxBytes, im.MinISR(), partitionsOf(req)
	reply := &event.AlterPartitionReply{Codes: make([]event.Code, len(req.Partitions))}
	for i := range req.Partitions {
		q := &req.Partitions[i]
		if at, _ := slices.BinarySearchFunc(named, q.TP, event.TP.Compare); at+1 < len(named) && named[at+1] == q.TP {
			reply.Codes[i] = event.CodeInvalidRequest // no decision of this request rests on another one
			continue
		}
		var made metadata.Record
		switch reply.Codes[i] = judge(im, req, q); reply.Codes[i] {
		case event.CodeNone:
			made = accept(im, least, req.Broker, q)
		case event.CodeIneligibleReplica:
			if mutant.Enabled(mutant.ReplicaRefusalSettles) {
				continue
			}
			made = settle(im, q)
		default:
			continue
		}
		if room -= size([]metadata.Record{made}); room < 0 {
			reply.Codes[i] = event.CodeRequestTimedOut
			continue
		}
		records = append(records, made)
	}
	return records, reply
}

// partitionsOf lists the partitions that a request names, in order.
func partitionsOf(req *event.AlterPartition) []event.TP {
	tps := make([]event.TP, len(req.Partitions))
	for i := range req.Partitions {
		tps[i] = req.Partitions[i].TP
	}
	slices.SortFunc(tps, event.TP.Compare)
	return tps
}

// judge says why a proposal is not accepted. Who knows a later epoch than this image has asked a controller that is one no more.
func judge(im *metadata.Image, req *event.AlterPartition, q *event.ISRProposal) event.Code {
	t, p := im.Partition(q.TP)
	switch {
	case t == nil:
		return event.CodeUnknownTopicID
	case p == nil:
		return event.CodeUnknownTopicOrPartition
	case q.LeaderEpoch > p.LeaderEpoch || q.PartitionEpoch > p.PartitionEpoch:
		return event.CodeNotController
	case q.LeaderEpoch < p.LeaderEpoch || !resigns(p, req.Broker, q) && (p.Leader != req.Broker || p.LeaderBrokerEpoch != req.Epoch):
		return event.CodeFencedLeaderEpoch
	}
	stale := q.PartitionEpoch < p.PartitionEpoch
	if mutant.Enabled(mutant.StandingStaleProposal) {
		stale = false
	}
	if stale {
		return event.CodeInvalidUpdateVersion
	}
	return judgeMembers(im, p, q.ISR)
}

// resigns reports whether a follower proposes the in-sync set as it is, but without itself.
func resigns(p *metadata.Partition, n event.NodeID, q *event.ISRProposal) bool {
	return p.Leader != metadata.NoLeader && p.Leader != n && slices.Contains(p.Replicas, n) &&
		slices.EqualFunc(without(p.ISR, n), q.ISR, func(n event.NodeID, m event.ISRMember) bool { return m.Node == n })
}

// judgeMembers says why replicas cannot be the in-sync set of p. One that restarted is not the one that its leader saw in sync.
func judgeMembers(im *metadata.Image, p *metadata.Partition, isr []event.ISRMember) event.Code {
	leads := false
	for i, m := range isr {
		if !slices.Contains(p.Replicas, m.Node) || slices.ContainsFunc(isr[:i], func(o event.ISRMember) bool { return o.Node == m.Node }) {
			return event.CodeInvalidRequest
		}
		leads = leads || m.Node == p.Leader
	}
	if len(isr) == 0 && len(p.ISR) == 1 && len(p.ELR) > 0 { // the last one in sync lacks a part, and who is eligible has all that is committed
		if !slices.ContainsFunc(p.ELR, func(n event.NodeID) bool { return up(im.Broker(n)) }) {
			return event.CodeIneligibleReplica
		}
		return event.CodeNone
	}
	if len(isr) == 0 || !leads && slices.ContainsFunc(isr, func(m event.ISRMember) bool { return !slices.Contains(p.ISR, m.Node) }) {
		return event.CodeInvalidRequest // a leader that gives the partition up leaves it to who is in sync already
	}
	for _, m := range isr {
		b := im.Broker(m.Node)
		seen := up(b) && b.Epoch == m.BrokerEpoch
		if mutant.Enabled(mutant.StandingOldMember) {
			seen = up(b)
		}
		stays := up(b) && m.BrokerEpoch == -1 && slices.Contains(p.ISR, m.Node)
		if !seen && !stays {
			return event.CodeIneligibleReplica
		}
	}
	return event.CodeNone
}

// settle is the record of a refusal that might be none later: the set stays, and the partition gets another epoch. A copy of the proposal that comes
// when the member is up again is too old then. Its leader goes by the set that is committed, and may have committed without that member.
func settle(im *metadata.Image, q *event.ISRProposal) metadata.Record {
	_, p := im.Partition(q.TP)
	return &metadata.PartitionChangeRecord{
		Partition: q.TP.Partition, Topic: q.TP.Topic, Leader: metadata.LeaderUnchanged, Recovering: metadata.RecoveringUnchanged, ISR: p.ISR,
	}
}

// accept is the record of a proposal that holds. Whoever proposes a set without himself says that he lacks something, and nobody counts on him any more:
// if he leads, another member does from now on; if not, his leader begins another epoch, in which it has heard nothing of him. The record names the
// set also where that is the same: its leader waits for a newer partition epoch.
func accept(im *metadata.Image, least metadata.MinISR, by event.NodeID, q *event.ISRProposal) metadata.Record {
	t, p := im.Partition(q.TP)
	s := stand(least, t, p)
	isr := make([]event.NodeID, len(q.ISR))
	for i, m := range q.ISR {
		isr[i] = m.Node
	}
	s.become(isr)
	if !slices.Contains(isr, by) {
		s.elr, s.renewed = without(s.elr, by), true
		if by == p.Leader {
			s.elect(im, s.place.replicas)
		}
	}
	s.arrive(im)
	r := s.record()
	r.ISR = s.isr
	return r
}
