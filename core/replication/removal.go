package replication

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
)

// removalChecks lists the replicas that must verify their logs before a reassignment removes others without adding
// any. That is the task of the first replica that remains. Corruption that it finds is repaired as usual, while the
// other copies still exist.
type removalChecks []*Partition

// maxVerifications limits the logs that a shard verifies at a time. Each has one read in flight.
const maxVerifications = 4

// update must be called after each assignment of p.
func (c *removalChecks) update(p *Partition, self event.NodeID) {
	a := p.replica.Assignment()
	first := slices.IndexFunc(a.Replicas, func(n event.NodeID) bool { return !slices.Contains(a.Removing, n) })
	switch due := len(a.Removing) > 0 && len(a.Adding) == 0 && first >= 0 && a.Replicas[first] == self; {
	case !due || a.IsFuture:
		c.forget(p)
	case p.verification == nil:
		p.verification = &store.Verification{}
		*c = append(*c, p)
	}
}

func (c *removalChecks) forget(p *Partition) {
	if p.verification != nil {
		p.verification.Cancel()
		p.verification = nil
		*c = slices.DeleteFunc(*c, func(q *Partition) bool { return q == p })
	}
}

// advance continues the verifications, and appends a proposal for each removal that is now safe.
func (c *removalChecks) advance(s *store.Store, proposals []event.ISRProposal, out *event.Buf) []event.ISRProposal {
	out.Touch(len(*c))
	reading := 0
	for _, p := range *c {
		a := p.replica.Assignment()
		lags := func(n event.NodeID) bool { return !slices.Contains(a.Removing, n) && !slices.Contains(a.ISR, n) }
		if reading == maxVerifications || p.counted.stopped || slices.ContainsFunc(a.Replicas, lags) {
			continue
		}
		intact := s.Verify(p.stored, p.verification, out)
		if p.verification.IsReading() {
			reading++
		}
		// A leader repeats its pending proposal in this request, which may name a partition only once.
		if _, pending := p.replica.PendingProposal(); intact && !pending && !a.Handover.Pending {
			out.Hit("shard/verified-for-removal")
			proposals = append(proposals, event.ISRProposal{
				TP: p.tp, LeaderEpoch: a.LeaderEpoch, PartitionEpoch: a.PartitionEpoch, Kind: event.ProposeRemoval,
			})
		}
	}
	return proposals
}
