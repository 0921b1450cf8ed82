package shard

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replica"
)

// insync is how a leader sees to it that the in-sync sets of its partitions are true. Every so often it looks at all of them, and asks for all
// changes together; one request is under way at a time.
type insync struct {
	led   []*partition // that have other replicas, in order; nil: to be listed anew
	at    event.Time   // when it looks next
	asked []event.ISRProposal
}

// insyncPeriod is the time between two looks, as a part of the window of the in-sync rule.
const insyncPeriod = 16

// insyncDue is when the next look is due.
func (s *Shard) insyncDue() event.Time {
	if s.insync.led == nil {
		s.countRoles()
		s.insync.led = []*partition{}
		for _, sp := range s.store.Partitions() {
			if p := s.partitions[sp.TP()]; p != nil && p.replica.Role() == replica.Leader && len(p.replica.Assignment().Replicas) > 1 {
				s.insync.led = append(s.insync.led, p)
			}
		}
	}
	if len(s.insync.led) == 0 && len(s.hurt.parts) == 0 || s.insync.asked != nil {
		return event.Never
	}
	return s.insync.at
}

// propose looks, if it is time to, and asks for what should change.
func (s *Shard) propose(out *event.Buf) {
	if s.now < s.insyncDue() {
		return
	}
	s.survey.Thin, s.survey.Short, s.survey.Lag = 0, 0, 0
	s.insync.at = s.now + max(s.cfg.Lag/insyncPeriod, event.Millisecond)
	out.Touch(len(s.insync.led))
	asks := s.heal(out)
	for _, p := range s.insync.led {
		if p.replica.Calm() {
			continue
		}
		s.survey.add(p.replica)
		x, due := p.replica.Proposal() // one that nobody has settled: perhaps it was lost
		if !due {
			x, due = p.replica.Propose(s.now)
		}
		if due {
			asks = append(asks, x)
		}
	}
	if len(asks) > 0 {
		out.Hit("shard/isr-proposed")
		s.insync.asked = asks
		out.SendMachine(event.MetadataManager, event.RequestID{}, &event.AlterPartition{Partitions: slices.Clone(asks)})
	}
}

// onAltered takes the controller's word. What it has committed comes as the next assignment, and only that counts: it comes behind every change of
// the configuration that was committed before it.
func (s *Shard) onAltered(m *event.AlterPartitionReply, out *event.Buf) {
	asked := s.insync.asked
	s.insync.asked = nil
	for i, code := range m.Codes {
		x := &asked[i]
		p := s.partitions[x.TP]
		if p == nil {
			continue
		}
		led := p.replica.Role() == replica.Leader
		p.replica.OnProposalResponse(s.now, replica.ProposalResponse{LeaderEpoch: x.LeaderEpoch, PartitionEpoch: x.PartitionEpoch, Code: code})
		if led && p.replica.Role() != replica.Leader {
			out.Hit("shard/leader-yielded")
			s.abandon(p, notLeader(p.replica.LeaderHint()), out)
			s.insync.led = nil
		}
		s.release(p, out)
	}
}
