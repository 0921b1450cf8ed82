package controller

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// Fence fences or unfences a broker. Fencing removes it from ISRs and moves its leaderships to active, electable
// replicas (C-7). Unfencing elects it for the leaderless partitions that it can lead.
//
// The records may span several batches, with a controller failover in between. The registration change therefore
// comes after the records that would not be revisited otherwise: until it is committed, the next controller repeats
// the decision (C-10).
func (c *Controller) Fence(im *metadata.Image, node event.NodeID, fence bool) []metadata.Record {
	change := &metadata.BrokerRegistrationChangeRecord{Broker: node, Epoch: im.Broker(node).Epoch, Fenced: 1}
	if !fence {
		change.Fenced = -1
		return append(activateBroker(Draft(im, []metadata.Record{change}), node), change)
	}
	return deactivateBroker(Draft(im, []metadata.Record{change}), node, change)
}

// deactivateBroker removes n from ISRs and elects new leaders. im must already reflect change, the registration
// change that makes n inactive or some of its shards offline, which is included in the result.
func deactivateBroker(im *metadata.Image, n event.NodeID, change ...metadata.Record) []metadata.Record {
	var withLeader, leaderless []metadata.Record
	minISR := im.MinISR()
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			if p.Leader != n && !slices.Contains(p.ISR, n) || canHost(im, n, t.TP(p.Number)) {
				continue
			}
			s := newPartitionChange(minISR, t, p)
			s.shrinkISR(n)
			needsLeader := p.Leader == n
			if mutant.Enabled(mutant.ControllerFencedLeads) {
				needsLeader = false
			}
			if needsLeader {
				s.electLeader(im, p.Replicas)
			}
			if s.leader == metadata.NoLeader { // goes after change: only unfencing restores a leader
				leaderless = s.appendIfChanged(leaderless)
				continue
			}
			withLeader = s.appendIfChanged(withLeader)
		}
	}
	return slices.Concat(withLeader, change, leaderless)
}
