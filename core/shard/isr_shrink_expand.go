package shard

import (
	"cmp"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/store"
)

// isrState drives ISR shrink and ISR expansion. The shard periodically checks every partition it leads and sends all
// changes in one AlterPartition request, with at most one request in flight. Package replica decides which followers
// are in sync.
type isrState struct {
	led       []*partition // led partitions that have other replicas, in order; nil if stale
	nextCheck event.Time   // time of the next check
	inFlight  []event.ISRProposal
	// giveUpAt is when stalled writes next fail unless the controller decides a proposal first; 0 if none is due.
	giveUpAt event.Time
	cutOff   bool // giveUpAt has passed at least once
	removals removalChecks
	// joinDeadline is no later than the JoinDeadline of any led partition; 0 if none has one.
	joinDeadline event.Time
}

// isrChecksPerLag is the number of ISR checks per Config.Lag.
const isrChecksPerLag = 16

// onRoleChanged must be called whenever the role or the assignment of p may have changed. It takes constant time, and
// leaves it to the next ISR check to list the led partitions.
func (s *Shard) onRoleChanged(p *partition) {
	s.isr.led = nil
	s.replication.count(p, roleOf(p))
}

// listLedPartitions rebuilds isrState.led if it is stale.
func (s *Shard) listLedPartitions(out *event.Buf) {
	if s.isr.led != nil {
		return
	}
	out.Touch(len(s.partitions))
	s.isr.led = make([]*partition, 0, s.replication.withFollowers)
	for _, p := range s.orderedPartitions() {
		if invariant.Expensive && p.counted != roleOf(p) {
			invariant.Violated("H-16: %s-%d is counted as %+v, but is %+v",
				p.name, p.tp.Partition, p.counted, roleOf(p))
		}
		if p.counted.withFollowers {
			s.isr.led = append(s.isr.led, p)
		}
	}
}

// isrCheckDeadline returns the time of the next ISR check.
func (s *Shard) isrCheckDeadline() event.Time {
	if s.replication.withFollowers == 0 && len(s.damage.parts) == 0 && len(s.isr.removals) == 0 {
		return event.Never
	}
	giveUp := min(cmp.Or(s.isr.giveUpAt, event.Never), cmp.Or(s.isr.joinDeadline, event.Never))
	if s.isr.inFlight != nil {
		return giveUp
	}
	return min(s.isr.nextCheck, giveUp)
}

// shrinkOrExpandISRs runs the ISR check, if it is due, and proposes the resulting changes to the controller.
func (s *Shard) shrinkOrExpandISRs(out *event.Buf) {
	next := s.now + max(s.cfg.Lag/isrChecksPerLag, event.Millisecond)
	s.listLedPartitions(out)
	out.Touch(len(s.isr.led))
	s.expireJoinWaits(out)
	if s.isr.giveUpAt != 0 && s.now >= s.isr.giveUpAt {
		s.isr.giveUpAt, s.isr.cutOff = next, true
		s.failStalledWrites(out)
	}
	if s.isr.inFlight != nil || s.now < s.isr.nextCheck {
		return
	}
	s.replication.resetLag()
	s.isr.nextCheck = next
	proposals := s.startRepairs(out)
	// A hung disk affects every partition of the shard. Each would otherwise move only after a write has waited for it.
	s.store.ProbeDisk(s.now, out)
	hung := s.store.StalledSince() <= s.now-store.StalledFlush
	if mutant.Enabled(mutant.HungDiskKeepsIdle) {
		hung = false
	}
	for _, p := range s.isr.led {
		p.replica.SetUnfitToLead(s.isImpaired(p))
		p.replica.SetStalled(hung)
		if p.replica.FullyReplicated() {
			continue
		}
		s.replication.addLag(p)
		x, due := p.replica.PendingProposal() // resend an unresolved proposal, which may have been lost
		if !due {
			x, due = p.replica.ProposeISRChange(s.now)
			s.isr.addJoinDeadline(p.replica.JoinDeadline())
		}
		if due {
			proposals = append(proposals, x)
		}
	}
	proposals = s.isr.removals.advance(s.store, proposals, out)
	if len(proposals) == 0 {
		s.isr.giveUpAt, s.isr.cutOff = 0, false
		return
	}
	out.Hit("shard/isr-proposed")
	s.isr.inFlight = proposals
	if s.isr.giveUpAt == 0 {
		s.isr.giveUpAt = s.now + s.cfg.Lag
	}
	out.SendMachine(event.MetadataManager, event.RequestID{}, &event.AlterPartition{
		Partitions: slices.Clone(proposals),
	})
}

func (i *isrState) addJoinDeadline(at event.Time) {
	if at < cmp.Or(i.joinDeadline, event.Never) {
		i.joinDeadline = at
	}
}

// expireJoinWaits commits the records that have waited too long for a follower outside the ISR. Unlike the ISR check,
// it also runs while the controller does not respond.
func (s *Shard) expireJoinWaits(out *event.Buf) {
	if s.isr.joinDeadline == 0 || s.now < s.isr.joinDeadline {
		return
	}
	s.isr.joinDeadline = 0
	for _, p := range s.isr.led {
		if p.replica.ExpireJoinWaits(s.now) {
			s.notifyProgress(p, out)
		}
		s.isr.addJoinDeadline(p.replica.JoinDeadline())
	}
}

// failStalledWrites fails the acks=all writes that wait for a follower which this leader cannot remove from the ISR,
// because the controller does not respond. The leader has probably been replaced without learning of it. The error
// makes clients look for the new one, instead of waiting for their request timeout. The records may still commit.
func (s *Shard) failStalledWrites(out *event.Buf) {
	if mutant.Enabled(mutant.CutOffLeaderWaits) {
		return
	}
	reply := notLeaderReply(event.UnknownLeader())
	reply.CutOff = true
	for _, p := range s.isr.led {
		for p.replica.HasLaggingMember(s.now) {
			x, ok := p.commitAcks.pop(math.MaxInt64)
			if !ok {
				break
			}
			out.Hit("shard/cut-off-leader")
			s.completeProduceItem(x.w, x.i, reply, out)
		}
	}
}

// onAlterPartitionReply handles the controller's response. An accepted ISR takes effect only when it arrives as an
// assignment, which orders it after every configuration change committed before it.
func (s *Shard) onAlterPartitionReply(m *event.AlterPartitionReply, out *event.Buf) {
	proposals := s.isr.inFlight
	s.isr.inFlight = nil
	if m.Code == event.CodeNone {
		s.isr.giveUpAt, s.isr.cutOff = 0, false
	}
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
			s.onRoleChanged(p)
		}
		if len(p.log.Damaged()) > 0 { // it may have become the only candidate
			s.damage.valid = false
		}
		s.notifyProgress(p, out)
	}
}
