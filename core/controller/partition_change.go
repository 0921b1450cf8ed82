package controller

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// partitionChange computes a partition's next leader, ISR and ELR, like Kafka's PartitionChangeBuilder. All ISR
// transitions go through it.
//
//	      shrinkISR, setISR
//	ISR --------------------> ELR
//	 ^                         |
//	 +-------------------------+
//	     electLeader, setISR
//
// Nothing is committed while the ISR is below minISR, so replicas that leave it then still have all committed records
// and stay eligible (KIP-966). The ELR is cleared when the ISR reaches minISR again.
type partitionChange struct {
	topic           *metadata.Topic
	old             *metadata.Partition
	minISR          int // effective min.insync.replicas
	leader          event.NodeID
	bumpLeaderEpoch bool            // even if the leader is unchanged
	isr             []event.NodeID  // empty only if all electable replicas lost their data
	elr             []event.NodeID  // empty if isr has minISR members
	awaited         bool            // the ISR may have acknowledged acks=1 records that the ELR lacks
	unclean         bool            // the leader may lack committed records
	verified        bool            // a replica that the reassignment keeps has just verified its log
	handover        *event.Handover // nil if it is unchanged
	placement       replicaSet
}

func newPartitionChange(minISR metadata.MinISR, t *metadata.Topic, p *metadata.Partition) *partitionChange {
	return &partitionChange{
		topic: t, old: p, minISR: minISR.Of(t, p), leader: p.Leader, isr: p.ISR, elr: p.ELR, placement: placementOf(p),
		awaited: p.AwaitsISR,
	}
}

// initialPartitionState returns the state of a new partition. Its log is empty, so all active replicas are in sync,
// and the first of them leads.
func initialPartitionState(
	im *metadata.Image, minISR metadata.MinISR, t *metadata.Topic, number int32, replicas []event.NodeID,
) *partitionChange {
	s := newPartitionChange(minISR, t, &metadata.Partition{
		Number: number, Replicas: replicas, ISR: replicas, Leader: metadata.NoLeader,
	})
	isr := slices.DeleteFunc(slices.Clone(replicas), func(n event.NodeID) bool { return !s.canHost(im, n) })
	if len(isr) == 0 { // the last member stays, as in shrinkISR
		isr = replicas[:1:1]
	}
	s.setISR(isr)
	s.electLeader(im, replicas)
	return s
}

func (s *partitionChange) canHost(im *metadata.Image, n event.NodeID) bool {
	return canHost(im, n, s.topic.TP(s.old.Number))
}

// setISR replaces the ISR. If it is below minISR, the other former ISR and ELR members form the new ELR.
func (s *partitionChange) setISR(isr []event.NodeID) {
	underMinISR := len(isr) < s.minISR
	if mutant.Enabled(mutant.ControllerELRKept) {
		underMinISR = true
	}
	elr := []event.NodeID{}
	for _, n := range s.placement.replicas {
		if underMinISR && !slices.Contains(isr, n) && s.inISROrELR(n) {
			elr = append(elr, n)
		}
	}
	s.isr, s.elr = isr, elr
}

// inISROrELR reports whether n is known to have all committed records.
func (s *partitionChange) inISROrELR(n event.NodeID) bool {
	return slices.Contains(s.isr, n) || slices.Contains(s.elr, n)
}

// shrinkISR removes an inactive replica from the ISR. The last member stays, as nothing can be committed without it.
func (s *partitionChange) shrinkISR(n event.NodeID) {
	if len(s.isr) > 1 && slices.Contains(s.isr, n) {
		s.setISR(without(s.isr, n))
	}
}

// removeLostReplica removes a replica that lost its data from the ISR and the ELR. If that empties the ISR, an ELR
// member takes its place.
func (s *partitionChange) removeLostReplica(n event.NodeID) {
	isr, elr := without(s.isr, n), without(s.elr, n)
	if mutant.Enabled(mutant.ControllerWipedEligible) {
		elr = s.elr
	}
	s.awaited = s.awaited && len(isr) == len(s.isr)
	s.isr, s.elr = isr, elr
	if len(s.isr) == 0 && len(s.elr) > 0 {
		s.setISR(s.elr[:1:1])
	}
}

// setUncleanLeader makes n the leader and the only electable replica, even if it lacks committed records (REPL8).
func (s *partitionChange) setUncleanLeader(n event.NodeID) {
	s.leader, s.isr, s.elr, s.unclean = n, []event.NodeID{n}, []event.NodeID{}, true
}

func without(set []event.NodeID, n event.NodeID) []event.NodeID {
	return slices.DeleteFunc(slices.Clone(set), func(m event.NodeID) bool { return m == n })
}

// electLeader picks the first active candidate in the ISR or, failing that, in the ELR. A leader from the ELR becomes
// the only ISR member. If no candidate qualifies, or the partition awaits its ISR, it has no leader. A stopping
// broker comes last, because it would have to hand over again.
func (s *partitionChange) electLeader(im *metadata.Image, candidates []event.NodeID) {
	if mutant.Enabled(mutant.VariantLastLeads) {
		candidates = slices.Clone(candidates)
		slices.Reverse(candidates)
	}
	if slices.ContainsFunc(candidates, im.IsStopping) {
		staying := slices.DeleteFunc(slices.Clone(candidates), im.IsStopping)
		candidates = append(staying, except(candidates, staying)...)
	}
	s.leader = metadata.NoLeader
	sets := [2][]event.NodeID{s.isr, s.elr}
	if s.awaitsISR(im) {
		sets[1] = nil
	}
	for _, set := range sets {
		for _, n := range candidates {
			eligible := slices.Contains(set, n)
			if mutant.Enabled(mutant.ControllerElectsAny) {
				eligible = true
			}
			if eligible && s.canHost(im, n) {
				s.leader = n
				if !slices.Contains(s.isr, n) {
					s.setISR([]event.NodeID{n})
				}
				return
			}
		}
	}
}

// buildRecord returns the change as a record. Setting Leader bumps the leader epoch, so it is set only if the leader
// changes, a bump was requested, or a replica is removed. A removed replica may be added back empty, and the new
// epoch fences its delayed fetches.
func (s *partitionChange) buildRecord() *metadata.PartitionChangeRecord {
	r := &metadata.PartitionChangeRecord{
		Partition: s.old.Number, Topic: s.topic.ID, Leader: metadata.LeaderUnchanged,
		Recovering: metadata.RecoveringUnchanged, Handover: s.handover,
	}
	removesReplica := slices.ContainsFunc(s.old.Replicas, func(n event.NodeID) bool {
		return !slices.Contains(s.placement.replicas, n)
	})
	if s.bumpLeaderEpoch || s.unclean || removesReplica || s.leader != s.old.Leader {
		r.Leader = s.leader
	}
	if s.unclean {
		r.UncleanEpoch = s.old.LeaderEpoch + 1
	}
	if !slices.Equal(s.isr, s.old.ISR) {
		r.ISR = s.isr
	}
	if !slices.Equal(s.elr, s.old.ELR) {
		r.ELR = s.elr
	}
	switch all := len(s.isr) == len(s.placement.replicas); {
	case s.unclean && !all:
		r.Recovering = 1
	case s.old.Recovering && all: // every replica now matches the leader
		r.Recovering = 0
	}
	s.placement.writeChanges(r, s.old)
	return r
}

// appendIfChanged appends the change record to records, unless it would change nothing.
func (s *partitionChange) appendIfChanged(records []metadata.Record) []metadata.Record {
	if r := s.buildRecord(); r.Leader != metadata.LeaderUnchanged || r.ISR != nil || r.ELR != nil ||
		r.Replicas != nil || r.Adding != nil || r.Removing != nil || r.Handover != nil {
		return append(records, r)
	}
	return records
}
