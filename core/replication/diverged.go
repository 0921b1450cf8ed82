package replication

import "github.com/highwater-log/highwater/core/event"

// reportDiverged appends a proposal for each stopped follower that the metadata does not list as diverged yet.
// The controller then keeps that replica, even while its broker is down.
func (s *Set) reportDiverged(proposals []event.ISRProposal, out *event.Buf) []event.ISRProposal {
	if s.stats.Diverged == 0 {
		return proposals
	}
	out.Touch(len(s.partitions))
	for _, p := range s.inOrder() {
		if a := p.replica.Assignment(); p.counted.stopped && !p.listedAsDiverged && !a.IsFuture {
			proposals = append(proposals, event.ISRProposal{
				TP: p.tp, LeaderEpoch: a.LeaderEpoch, PartitionEpoch: a.PartitionEpoch, Kind: event.ProposeDiverged,
			})
		}
	}
	return proposals
}
