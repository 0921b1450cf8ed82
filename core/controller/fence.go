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
	change := &metadata.BrokerRegistrationChangeRecord{Broker: node, Epoch: im.Broker(node).Epoch, Fenced: -1}
	if fence {
		change.Fenced = 1
		return deactivateBroker(Draft(im, []metadata.Record{change}), node, change)
	}
	return append(activateBroker(Draft(im, []metadata.Record{change}), node), change)
}

// visitsPerRecord is about how many unaffected partitions take as long as one that changes.
const visitsPerRecord = 32

// ScanCost returns the work of looking at every partition of im without changing any, in changed partitions.
func ScanCost(im *metadata.Image) int { return im.PartitionCount() / visitsPerRecord }

// deactivateBroker removes n from ISRs and elects new leaders. im must already reflect change, the registration
// change that makes n inactive or some of its shards offline, which is included in the result.
func deactivateBroker(im *metadata.Image, n event.NodeID, change ...metadata.Record) []metadata.Record {
	var before, after []metadata.Record // the registration change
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
			if s.leader == metadata.NoLeader { // only unfencing restores a leader
				after = s.appendIfChanged(after)
				continue
			}
			before = s.appendIfChanged(before)
		}
	}
	return slices.Concat(before, change, after)
}

// activateBroker elects n for the leaderless partitions that it can lead, and bumps the leader epochs that were
// granted to its previous incarnation.
func activateBroker(im *metadata.Image, n event.NodeID) (records []metadata.Record) {
	minISR, epoch, candidates := im.MinISR(), im.Broker(n).Epoch, []event.NodeID{n}
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			switch {
			case !canHost(im, p.Leader, t.TP(p.Number)): // includes a leader fenced just before a controller failover
				s := newPartitionChange(minISR, t, p)
				s.electLeader(im, candidates)
				if s.leader == metadata.NoLeader && p.AwaitsISR { // n may have returned without the replica's disk.
					s.electLeader(im, p.Replicas)
				}
				records = s.appendIfChanged(records)
			case p.Leader == n && p.LeaderBrokerEpoch != epoch:
				if mutant.Enabled(mutant.ControllerEpochKept) {
					continue
				}
				s := newPartitionChange(minISR, t, p)
				s.bumpLeaderEpoch = true
				records = s.appendIfChanged(records)
			}
		}
	}
	return records
}
