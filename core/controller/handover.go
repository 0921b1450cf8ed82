package controller

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
)

// A leader that works is replaced in two steps, so that its successor has the records acknowledged with acks=1 (C-22,
// docs/internals/design/replication.md#handover). The first record only names the successor, and the second follows the
// leader's event.ProposeHandover. Failovers do not wait: any change of the leader ends the handover.

// hasWorkingLeader reports whether the present leader can be expected to confirm a handover.
func (s *partitionChange) hasWorkingLeader(im *metadata.Image) bool {
	return s.leader == s.old.Leader && s.canHost(im, s.leader)
}

// successorAmong returns the replica that electLeader would choose, or metadata.NoLeader.
func (s *partitionChange) successorAmong(im *metadata.Image, candidates []event.NodeID) event.NodeID {
	trial := *s
	trial.electLeader(im, candidates)
	return trial.leader
}

// beginHandover asks the leader to hand over to n, unless it has been asked to.
func (s *partitionChange) beginHandover(n event.NodeID) {
	if n == s.leader || !s.inISROrELR(n) {
		invariant.Violated("C-22: leader %d of %s-%d is to hand over to %d, with ISR %v and ELR %v",
			s.leader, s.topic.Name, s.old.Number, n, s.isr, s.elr)
	}
	if h := (event.Handover{Pending: true, To: n}); h != s.old.Handover {
		s.handover = &h
	}
}

// completeHandover elects the successor. If that is no longer active, or stops before the leader, it cancels the
// handover.
func (s *partitionChange) completeHandover(im *metadata.Image) {
	s.handover = &event.Handover{}
	if to := s.old.Handover.To; s.canHost(im, to) && (!im.IsStopping(to) || im.IsStopping(s.leader)) {
		s.electLeader(im, []event.NodeID{to})
		if !slices.Contains(s.placement.removing, to) {
			s.maybeCompleteReassignment(im)
		}
	}
}

// PlanHandovers splits the records of a planned decision on im. For each that would replace a working leader, it lists
// the partition in waiting, and returns a record in handovers unless that handover is pending. It returns the other
// records in rest.
func PlanHandovers(
	im *metadata.Image, records []metadata.Record,
) (handovers, rest []metadata.Record, waiting []event.TP) {
	minISR := im.MinISR()
	for _, r := range records {
		change, ok := r.(*metadata.PartitionChangeRecord)
		if !ok || change.Leader < 0 {
			rest = append(rest, r)
			continue
		}
		t, p := im.StoredPartition(event.TP{Topic: change.Topic, Partition: change.Partition})
		s := newPartitionChange(minISR, t, p)
		if change.Leader == p.Leader || !s.hasWorkingLeader(im) {
			rest = append(rest, r)
			continue
		}
		s.beginHandover(change.Leader)
		handovers = s.appendIfChanged(handovers)
		waiting = append(waiting, t.TP(p.Number))
	}
	return handovers, rest, waiting
}

// Stopping is a broker that has asked for a controlled shutdown, and is still active.
type Stopping struct {
	Node  event.NodeID
	Since *metadata.Image // The image at its request.
}

// mayHaveSoleCopy reports whether b leads p since before its request. Later it acknowledges only committed records.
func (b Stopping) mayHaveSoleCopy(t *metadata.Topic, p *metadata.Partition) bool {
	if p.Leader != b.Node {
		return false
	}
	_, old := b.Since.StoredPartition(t.TP(p.Number))
	return old != nil && old.LeaderEpoch == p.LeaderEpoch
}

// HandOverAll begins a handover for each partition that the broker stopping[i] leads and another broker could. done
// reports that there is no such partition, and that no other stopping leader needs the broker to copy its records.
//
// The earlier brokers of the list hand over first. One of them becomes a successor only to confirm that the ISR has the
// acknowledged records, so that two brokers do not keep choosing each other.
func (c *Controller) HandOverAll(
	im *metadata.Image, stopping []Stopping, i int,
) (records []metadata.Record, done bool) {
	node := stopping[i].Node
	var earlier []event.NodeID
	for _, b := range stopping[:i] {
		earlier = append(earlier, b.Node)
	}
	minISR := im.MinISR()
	done = true
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			if p.Leader != node {
				needsCopy := func(b Stopping) bool { return b.mayHaveSoleCopy(t, p) }
				if slices.Contains(p.ISR, node) && slices.ContainsFunc(stopping, needsCopy) {
					done = false
				}
				continue
			}
			s, others := newPartitionChange(minISR, t, p), without(p.Replicas, node)
			if s.successorAmong(im, others) == metadata.NoLeader {
				continue
			}
			done = false
			if p.Handover.Pending && s.canHost(im, p.Handover.To) {
				continue
			}
			n := s.successorAmong(im, except(others, earlier))
			if n == metadata.NoLeader && stopping[i].mayHaveSoleCopy(t, p) {
				n = s.successorAmong(im, others)
			}
			if n != metadata.NoLeader {
				s.beginHandover(n)
				records = s.appendIfChanged(records)
			}
		}
	}
	return records, done
}

// ExpireHandovers ends the handovers that were already pending in the earlier image before. A leader that has been
// demoted for a slow disk is replaced without its confirmation, and any other stays.
func (c *Controller) ExpireHandovers(im, before *metadata.Image) (records []metadata.Record) {
	minISR := im.MinISR()
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			if !p.Handover.Pending {
				continue
			}
			_, old := before.StoredPartition(t.TP(p.Number))
			if old == nil || old.Handover != p.Handover || old.LeaderEpoch != p.LeaderEpoch {
				continue
			}
			s := newPartitionChange(minISR, t, p)
			s.handover = &event.Handover{}
			if b := im.Broker(p.Leader); b != nil && b.Slow {
				s.completeHandover(im)
			}
			records = s.appendIfChanged(records)
		}
	}
	return records
}
