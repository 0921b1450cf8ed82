package replication

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/store"
)

// isrState drives ISR shrink and ISR expansion. The Set periodically checks every partition it leads and sends all
// changes in one AlterPartition request, with at most one request in flight. Package replica decides which followers
// are in sync.
type isrState struct {
	led       []*Partition // led partitions that have other replicas, in order; nil if stale
	nextCheck event.Time   // time of the next check
	inFlight  []event.ISRProposal
	// giveUpAt is when stalled writes next fail unless the controller decides a proposal first; 0 if none is due.
	giveUpAt event.Time
	cutOff   bool // giveUpAt has passed at least once
	// joinDeadline is no later than the JoinDeadline of any led partition; 0 if none has one.
	joinDeadline event.Time
	// comparisonDeadline is the same for their ComparisonDeadline.
	comparisonDeadline event.Time
}

const (
	isrChecksPerLag = 16 // the number of ISR checks per Config.Lag
	// A check also adds followers and notices a hung disk, and a long Config.Lag must delay neither.
	maxISRCheckInterval = 2 * event.Second
)

// onRoleChanged runs whenever the role or the assignment of p may have changed. It takes constant time, and
// leaves it to the next ISR check to list the led partitions.
func (s *Set) onRoleChanged(p *Partition) {
	s.isr.led = nil
	s.stats.count(p, roleOf(p))
	s.admission.update(&s.cfg, p)
	s.admission.onFlushed(s.now, p)
}

// listLedPartitions rebuilds isrState.led if it is stale.
func (s *Set) listLedPartitions(out *event.Buf) {
	if s.isr.led != nil {
		return
	}
	out.Touch(len(s.partitions))
	s.isr.led = make([]*Partition, 0, s.stats.withFollowers)
	for _, p := range s.inOrder() {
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
func (s *Set) isrCheckDeadline() event.Time {
	// These waits must also end on a shard that has lost its last leader, or they would apply to its next one.
	due := min(cmp.Or(s.isr.giveUpAt, event.Never), cmp.Or(s.isr.joinDeadline, event.Never))
	isIdle := s.stats.withFollowers == 0 && len(s.damage.parts) == 0 && len(s.removals) == 0 && s.stats.Diverged == 0
	if isIdle || s.isr.inFlight != nil {
		return min(due, cmp.Or(s.isr.comparisonDeadline, event.Never))
	}
	return min(s.isr.nextCheck, due)
}

// shrinkOrExpandISRs runs the ISR check, if it is due, and proposes the resulting changes to the controller.
func (s *Set) shrinkOrExpandISRs(out *event.Buf) {
	next := s.now + min(max(s.cfg.Lag/isrChecksPerLag, event.Millisecond), maxISRCheckInterval)
	s.listLedPartitions(out)
	out.Touch(len(s.isr.led))
	s.expireJoinWaits(out)
	s.expireComparisons(out)
	if s.isr.giveUpAt != 0 && s.now >= s.isr.giveUpAt {
		s.isr.giveUpAt = next
		s.isr.cutOff = true
		s.admission.changes++
		s.reportCutOff(out)
	}
	if s.isr.inFlight != nil || s.now < s.isr.nextCheck {
		return
	}
	s.stats.resetLag()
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
		p.replica.SetResetPending(!s.logCreationDurable(p))
		p.replica.SetDiskFull(s.space.staysFull)
		if p.replica.FullyReplicated() {
			continue
		}
		s.stats.addLag(p)
		s.observeFollowers(p)
		x, due := p.replica.PendingProposal() // An unresolved proposal may have been lost.
		if !due {
			x, due = s.proposeChange(p, out)
			s.isr.addJoinDeadline(p.replica.JoinDeadline())
		}
		if due {
			proposals = append(proposals, x)
		}
	}
	proposals = s.removals.advance(s.store, proposals, out)
	proposals = s.reportDiverged(proposals, out)
	if len(proposals) == 0 {
		s.isr.giveUpAt = 0
		s.isr.cutOff = false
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

// observeFollowers tells the leader p which of its followers work.
func (s *Set) observeFollowers(p *Partition) {
	for i := range p.positions {
		f := p.positions[i].session
		p.replica.ObserveFollower(s.now, p.replica.FollowerID(f.node, f.shard), f.flushedAt)
	}
	if !p.throttled { // An operator's limit on a copy must not become one on the writes.
		s.admission.setCopiers(p, p.replica.NeededFollowers(s.now))
	}
}

func (i *isrState) addJoinDeadline(at event.Time) {
	if at < cmp.Or(i.joinDeadline, event.Never) {
		i.joinDeadline = at
	}
}

// expireJoinWaits commits the records that have waited too long for a follower outside the ISR. Unlike the ISR check,
// it also runs while the controller does not respond.
func (s *Set) expireJoinWaits(out *event.Buf) {
	if s.isr.joinDeadline == 0 || s.now < s.isr.joinDeadline {
		return
	}
	s.isr.joinDeadline = 0
	for _, p := range s.isr.led {
		advanced := p.replica.ExpireJoinWaits(s.now)
		if advanced {
			out.Hit("shard/join-wait-expired")
			s.notifyProgress(p, out)
		}
		s.isr.addJoinDeadline(p.replica.JoinDeadline())
	}
}

// CannotCommit reports whether the commits of p wait for a follower which this leader cannot remove from the ISR,
// because the controller does not respond.
func (s *Set) CannotCommit(p *Partition) bool {
	if mutant.Enabled(mutant.CutOffLeaderWaits) {
		return false
	}
	return s.isr.cutOff && p.replica.HasLaggingMember(s.now)
}

// reportCutOff tells the owners of the partitions that cannot commit.
func (s *Set) reportCutOff(out *event.Buf) {
	for _, p := range s.isr.led {
		if s.CannotCommit(p) {
			out.Hit("shard/leader-cut-off")
			p.owner.OnCutOff(out)
		}
	}
}

// HasFollowers reports whether the shard leads a partition that has other replicas.
func (s *Set) HasFollowers() bool { return s.stats.withFollowers > 0 }

// IsCutOff reports whether the controller has left an ISR change undecided for longer than Config.Lag.
func (s *Set) IsCutOff() bool { return s.isr.cutOff }

// OnAlterPartitionReply handles the controller's response. An accepted ISR takes effect only when it arrives as an
// assignment, which orders it after every configuration change committed before it.
func (s *Set) OnAlterPartitionReply(m *event.AlterPartitionReply, out *event.Buf) {
	proposals := s.isr.inFlight
	if len(m.Codes) > len(proposals) {
		invariant.Violated("H-22: the controller has decided %d proposals, but %d are in flight",
			len(m.Codes), len(proposals))
	}
	s.isr.inFlight = nil
	if m.Code == event.CodeNone {
		s.isr.giveUpAt = 0
		s.isr.cutOff = false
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
			p.owner.OnDeposed(out)
			s.onRoleChanged(p)
		}
		if len(p.stored.Damaged()) > 0 { // It may have become the only candidate.
			s.damage.valid = false
		}
		s.notifyProgress(p, out)
	}
}

// probeDeadline returns when a shard whose partitions have no other replicas next probes its disk. A shard with
// replicated partitions does that in its ISR check, or when it measures its load.
func (s *Set) probeDeadline() event.Time {
	if c := &s.stats; c.Led == 0 || c.withFollowers > 0 || c.Followed > 0 {
		return event.Never
	}
	return s.store.ProbeDeadline()
}
