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

// AckHolder is a broker that has taken writes with acks=1, and may stop without a handover.
type AckHolder struct {
	Node   event.NodeID
	Report *event.StopReport // nil if it has sent none
}

// AwaitISRs keeps the ELR from replacing holders (C-23). It applies to the partitions that have an ELR, and had a
// holder in the ISR of the earlier image since. A holder does not count for those that it has reported as replaceable.
func (c *Controller) AwaitISRs(im, since *metadata.Image, holders []AckHolder) (records []metadata.Record) {
	if mutant.Enabled(mutant.ShutdownLeavesELR) {
		return nil
	}
	replaceable := indexReplaceable(holders)
	for t := range im.StoredTopics() {
		if metadata.InternalTopic(t.Name) { // Coordinators acknowledge only committed records.
			continue
		}
		for p := range t.Partitions() {
			if len(p.ELR) == 0 || p.AwaitsISR {
				continue
			}
			tp := t.TP(p.Number)
			_, old := since.StoredPartition(tp)
			if old == nil {
				continue
			}
			isNeeded := func(h AckHolder) bool {
				reported := replaceable[reportedReplica{node: h.Node, tp: tp, leaderEpoch: old.LeaderEpoch}]
				// The report says nothing of the records that the broker has since copied from another leader.
				handedOver := old.Leader == h.Node && p.LeaderEpoch == old.LeaderEpoch+1
				isCurrent := p.LeaderEpoch == old.LeaderEpoch || handedOver
				return slices.Contains(old.ISR, h.Node) && (!reported || !isCurrent)
			}
			if !slices.ContainsFunc(holders, isNeeded) {
				continue
			}
			r := newPartitionChange(im.MinISR(), t, p).buildRecord()
			r.AwaitISR = true
			records = append(records, r)
		}
	}
	return records
}

// reportedReplica is an element of the event.StopReport of node.
type reportedReplica struct {
	node        event.NodeID
	tp          event.TP
	leaderEpoch int32
}

// indexReplaceable returns the set of replicas in the reports of holders. It must not be iterated.
func indexReplaceable(holders []AckHolder) map[reportedReplica]bool {
	set := map[reportedReplica]bool{}
	for _, h := range holders {
		if h.Report == nil {
			continue
		}
		for _, x := range h.Report.Replaceable {
			set[reportedReplica{node: h.Node, tp: x.TP, leaderEpoch: x.LeaderEpoch}] = true
		}
	}
	return set
}

// awaitsISR reports whether the ELR must wait for the return of an ISR member. It need not if the broker of one runs,
// because that replica has then failed or resigned. An empty ISR also means that its last member has resigned.
func (s *partitionChange) awaitsISR(im *metadata.Image) bool {
	resigned := len(s.isr) == 0
	if mutant.Enabled(mutant.EmptyISRAwaited) {
		resigned = false
	}
	isActive := func(n event.NodeID) bool { return im.Broker(n).IsActive() }
	return s.awaited && !resigned && !slices.ContainsFunc(s.isr, isActive)
}

// electFromELR elects the first active candidate in the ELR of a partition that awaits its ISR, and reports whether
// there is one. That gives up only uncommitted records, so the election is clean.
func (s *partitionChange) electFromELR(im *metadata.Image, candidates []event.NodeID) bool {
	s.awaited = false
	s.electLeader(im, candidates)
	return s.leader != metadata.NoLeader
}
