package shard

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replica"
)

// isrState drives ISR shrink and ISR expansion. The shard periodically checks every partition it leads and sends all
// changes in one AlterPartition request, with at most one request in flight. Package replica decides which followers
// are in sync.
type isrState struct {
	led       []*partition // led partitions that have other replicas, in order; nil if stale
	nextCheck event.Time   // time of the next check
	inFlight  []event.ISRProposal
}

// isrChecksPerLag is the number of ISR checks per Config.Lag.
const isrChecksPerLag = 16

// isrCheckDeadline returns the time of the next ISR check. It rebuilds the list of led partitions if that is stale.
func (s *Shard) isrCheckDeadline() event.Time {
	if s.isr.led == nil {
		s.countRoles()
		s.isr.led = []*partition{}
		for _, sp := range s.store.Partitions() {
			if p := s.partitions[sp.TP()]; p != nil && p.replica.Role() == replica.Leader &&
				len(p.replica.Assignment().Replicas) > 1 {
				s.isr.led = append(s.isr.led, p)
			}
		}
	}
	if len(s.isr.led) == 0 && len(s.damage.parts) == 0 || s.isr.inFlight != nil {
		return event.Never
	}
	return s.isr.nextCheck
}

// shrinkOrExpandISRs runs the ISR check, if it is due, and proposes the resulting changes to the controller.
func (s *Shard) shrinkOrExpandISRs(out *event.Buf) {
	if s.now < s.isrCheckDeadline() {
		return
	}
	s.replication.UnderReplicated, s.replication.UnderMinISR, s.replication.Lag = 0, 0, 0
	s.isr.nextCheck = s.now + max(s.cfg.Lag/isrChecksPerLag, event.Millisecond)
	out.Touch(len(s.isr.led))
	proposals := s.startRepairs(out)
	for _, p := range s.isr.led {
		if p.replica.FullyReplicated() {
			continue
		}
		s.replication.add(p.replica)
		x, due := p.replica.PendingProposal() // resend an unresolved proposal, which may have been lost
		if !due {
			x, due = p.replica.ProposeISRChange(s.now)
		}
		if due {
			proposals = append(proposals, x)
		}
	}
	if len(proposals) > 0 {
		out.Hit("shard/isr-proposed")
		s.isr.inFlight = proposals
		out.SendMachine(event.MetadataManager, event.RequestID{}, &event.AlterPartition{
			Partitions: slices.Clone(proposals),
		})
	}
}

// onAlterPartitionReply handles the controller's response. An accepted ISR takes effect only when it arrives as an
// assignment, which orders it after every configuration change committed before it.
func (s *Shard) onAlterPartitionReply(m *event.AlterPartitionReply, out *event.Buf) {
	proposals := s.isr.inFlight
	s.isr.inFlight = nil
	for i, code := range m.Codes {
		x := &proposals[i]
		p := s.partitions[x.TP]
		if p == nil {
			continue
		}
		led := p.replica.Role() == replica.Leader
		p.replica.OnProposalResponse(s.now, replica.ProposalResponse{
			LeaderEpoch: x.LeaderEpoch, PartitionEpoch: x.PartitionEpoch, Code: code,
		})
		if led && p.replica.Role() != replica.Leader {
			out.Hit("shard/leader-yielded")
			s.failPending(p, notLeaderReply(p.replica.LeaderHint()), out)
			s.isr.led = nil
		}
		s.notifyProgress(p, out)
	}
}
