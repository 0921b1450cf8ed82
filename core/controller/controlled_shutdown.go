package controller

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// BeginControlledShutdown starts a controlled shutdown. Like Fence, it removes the broker from ISRs and moves its
// leaderships, but the broker stays unfenced until it exits, and can redirect its clients. It returns no records if
// the broker is already inactive.
func (c *Controller) BeginControlledShutdown(im *metadata.Image, node event.NodeID) []metadata.Record {
	b := im.Broker(node)
	if !b.IsActive() {
		return nil
	}
	change := &metadata.BrokerRegistrationChangeRecord{Broker: node, Epoch: b.Epoch, InControlledShutdown: 1}
	return deactivateBroker(Draft(im, []metadata.Record{change}), node, change)
}

// AwaitISRs keeps the ELR from replacing the brokers in stopping, which have acknowledged records with acks=1 and may
// stop without a handover (C-23). It applies to the partitions that had one of those brokers in the ISR of the earlier
// image since, and whose ELR still has a member from that time: that replica has not followed the leader.
func (c *Controller) AwaitISRs(im, since *metadata.Image, stopping []event.NodeID) (records []metadata.Record) {
	if mutant.Enabled(mutant.ShutdownLeavesELR) {
		return nil
	}
	for t := range im.StoredTopics() {
		if metadata.InternalTopic(t.Name) { // Coordinators acknowledge only committed records.
			continue
		}
		for p := range t.Partitions() {
			if len(p.ELR) == 0 || p.AwaitsISR {
				continue
			}
			_, old := since.StoredPartition(t.TP(p.Number))
			if old == nil || len(intersect(old.ISR, stopping)) == 0 || len(intersect(old.ELR, p.ELR)) == 0 {
				continue
			}
			r := newPartitionChange(im.MinISR(), t, p).buildRecord()
			r.AwaitISR = true
			records = append(records, r)
		}
	}
	return records
}

// awaitsISR reports whether the ELR must wait for the return of an ISR member. It need not if the broker of one runs,
// because that replica has then failed or resigned.
func (s *partitionChange) awaitsISR(im *metadata.Image) bool {
	isActive := func(n event.NodeID) bool { return im.Broker(n).IsActive() }
	return s.awaited && !slices.ContainsFunc(s.isr, isActive)
}

// electFromELR elects the first active candidate in the ELR of a partition that awaits its ISR, and reports whether
// there is one. That gives up only uncommitted records, so the election is clean.
func (s *partitionChange) electFromELR(im *metadata.Image, candidates []event.NodeID) bool {
	s.awaited = false
	s.electLeader(im, candidates)
	return s.leader != metadata.NoLeader
}
