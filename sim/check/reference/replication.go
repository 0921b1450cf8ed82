package reference

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/waiver"
)

// checkHighWatermark checks a new high watermark.
func (m *Model) checkHighWatermark(r *replicaModel, prev, s *state) {
	if s.Damaged && s.Role != replica.Leader {
		return
	}
	if r.BranchWith(s.Path.Below(s.HW)) == nil {
		m.failf(property.ReplicationRules,
			"%s: high watermark covers records outside the committed log, which ends at %d: %s", r,
			r.BranchAt(s.Epoch).Committed.End(), s)
	}
	if s.Role != replica.Leader || prev.Log != s.Log || s.HW <= max(prev.HW, s.Start) {
		return
	}
	m.cl.Count(property.ReplicationRules)
	switch {
	case len(s.isr) < s.minISR:
		m.failf(property.ReplicationRules, "%s: high watermark advanced with fewer than %d replicas in the ISR: %s",
			r, s.minISR, s)
	case s.HW > s.Flushed:
		m.failf(property.ReplicationRules, "%s: high watermark advanced past the flushed offset %d: %s",
			r, s.Flushed, s)
	}
	for _, id := range s.isr {
		if got := r.on(id).reported[s.Epoch]; id != m.node.id && got < s.HW {
			m.failf(property.ReplicationRules,
				"%s: high watermark advanced, but broker %d reported only offset %d in this epoch: %s", r, id, got, s)
		}
	}
}

// checkTransition checks what an election and a truncation must not keep from the state before.
func (m *Model) checkTransition(r *replicaModel, prev, s *state) {
	if s.Damaged {
		return
	}
	if s.Role == replica.Leader && prev.Role != replica.Leader && s.HW > max(s.Flushed, s.Start) {
		m.failf(property.ReplicationRules, "%s: new leader offers consumers records that it has not flushed: %s", r, s)
	}
	if s.Log == prev.Log && s.Start < s.End && s.End < min(prev.End, prev.Rewritten) {
		m.failf(property.ReplicationRules, "%s: replica keeps records that were compacted together with the truncated "+
			"ones, up to offset %d: %s", r, prev.Rewritten, s)
	}
}

// checkElectable checks that every ISR and ELR member has flushed all committed records. local, if not nil, is a
// new state of the current node.
func (m *Model) checkElectable(p *partition, local *state) {
	_, meta := m.latestImage().StoredPartition(p.TP)
	if meta == nil {
		return
	}
	committed := p.BranchAt(meta.LeaderEpoch).Committed
	if len(committed) == 0 {
		return
	}
	for _, set := range [][]event.NodeID{meta.ISR, meta.ELR} {
		for _, id := range set {
			s := p.on(id).last
			if id == m.node.id && local != nil {
				s = local
			}
			if s == nil || !s.Damaged && !s.Path.Below(s.Flushed).HasPrefix(committed) {
				lost := m.lostCopy(id, p)
				m.unless(lost, m.uncleanElection(p)).failf(property.ReplicationRules,
					"%s: broker %d is in ISR %v or ELR %v without the committed records below %d: %v", p, id, meta.ISR,
					meta.ELR, committed.End(), s)
			}
		}
	}
}

// checkRecovered compares a replica after a restart with its last state before.
func (m *Model) checkRecovered(r *replicaModel, old, s *state) {
	// A follower's reset to an empty log is not durable until the next flush.
	reset := old.Role != replica.Leader && old.Flushed == old.Start
	if reset || r.removed {
		return
	}
	lost := m.lostCopy(m.node.id, r.partition)
	if s.Start < old.Start || !s.Path.HasPrefix(old.Path.Below(old.Flushed)) {
		causes := []waiver.Scope{lost}
		if s.mayRestartAtTier() || old.mayRestartAtTier() { // The restart happened, or was not durable yet.
			causes = append(causes, r.Replacement())
		}
		m.unless(causes...).failf(property.ReplicationRules,
			"%s: recovered %s, expected the log start offset and flushed records of %s", r, s, old)
	}
	// A process can stop cleanly before it has been assigned the replica, and then saves what it has recovered.
	stoppedCleanly := m.node.wasClean && r.lastBoot == m.node.boots-1
	if stoppedCleanly && len(old.isr) > 1 && old.Stopping && s.HW < r.savedHW {
		m.unless(lost, m.local(waiver.Disk|waiver.Writes)).failf(property.ReplicationRules,
			"%s: recovered high watermark %d after a clean shutdown, expected %d", r, s.HW, r.savedHW)
	}
}

// localReplica returns the current node's replica of tp, or nil if it has none or tp is not modelled.
func (m *Model) localReplica(tp event.TP) *replicaModel {
	if p := m.partitions[tp]; p != nil && !p.excluded && p.on(m.node.id).current().Log != nil {
		return p.on(m.node.id)
	}
	return nil
}

// checkReport checks the progress that a follower reports to its leader.
func (m *Model) checkReport(f *event.ReplicaFetch) {
	for _, got := range f.Partitions {
		r := m.localReplica(got.TP)
		if r == nil {
			continue
		}
		r.reported[got.LeaderEpoch] = max(r.reported[got.LeaderEpoch], got.Flushed)
		s := r.current()
		if got.Flushed > s.Flushed || got.LeaderEpoch != s.Epoch ||
			!s.Damaged && (got.LogStart > s.Start || got.HighWatermark > s.HW) {
			m.failf(property.ReplicationRules, "%s: follower reports epoch %d, log start %d, flushed %d and high "+
				"watermark %d, but its state is %s", r, got.LeaderEpoch, got.LogStart, got.Flushed, got.HighWatermark,
				s)
		}
		// A request for a page counts as no progress, which keeps the follower out of the ISR. A follower whose disk
		// is full cannot store a page, and needs the leader's log start offset to free space.
		reportsPosition := got.Offset >= 0 // Otherwise it asks for a reset, which begins again with the first page.
		if reportsPosition && got.ProducersCursor != s.PageCursor && !s.Damaged && !m.storeOf(r.TP).Full() {
			m.failf(property.InheritedState,
				"%s: follower asks for producer state from cursor %d, but lacks it from cursor %d: %s",
				r, got.ProducersCursor, s.PageCursor, s)
		}
		if reportsPosition {
			r.reset = unconfirmedReset{}
		}
	}
}

// checkDivergence checks that a leader reports divergence exactly to followers whose last batch it does not have.
func (m *Model) checkDivergence(f *event.ReplicaFetched) {
	for i := range f.Partitions {
		got := &f.Partitions[i]
		r := m.localReplica(got.TP)
		if r == nil || got.Code != event.CodeNone {
			continue
		}
		s, last := r.current(), r.Batch(got.LastEpoch, got.Offset)
		if last == nil || s.Epoch != got.LeaderEpoch || s.Damaged || got.Offset <= s.Start {
			continue
		}
		epoch, end := s.epochEnd(got.LastEpoch)
		if got.Diverging == s.Path.HasPrefix(last.Path) ||
			got.Diverging && end > s.Start && (got.DivergingEpoch != epoch || got.DivergingEnd != end) {
			m.failf(property.ReplicationRules,
				"%s: leader answers offset %d of epoch %d with diverging=%t (epoch %d, end %d), but its epochs are "+
					"%v: %s", r, got.Offset, got.LastEpoch, got.Diverging, got.DivergingEpoch, got.DivergingEnd,
				s.epochs, s)
		}
	}
}

// replicaLag is replica.lag.time.max.ms in simulated brokers.
const replicaLag = 2 * event.Second

// checkProposals checks that a leader adds only caught-up followers to the ISR.
func (m *Model) checkProposals(req *event.AlterPartition) {
	for _, q := range req.Partitions {
		r := m.localReplica(q.TP)
		if q.Kind == event.ProposeNewEpoch || q.Kind == event.ProposeRemoval {
			continue // These name no members.
		}
		if r == nil || r.current().Role != replica.Leader || r.proposed > q.PartitionEpoch {
			continue // a repeated proposal was checked the first time
		}
		r.proposed = q.PartitionEpoch + 1
		s := r.current()
		if q.Intact && s.Damaged {
			m.failf(property.ReplicationRules, "%s: leader with a damaged log asks to stay eligible: %s", r, s)
		}
		for _, id := range q.Incomplete {
			m.unless(m.lostCopy(id, r.partition).During(0, m.cl.Event())).failf(property.ReplicationRules,
				"%s: leader claims that broker %d has lost committed records: %s", r, id, s)
		}
		for _, member := range q.ISR {
			bound, name := s.HW, "high watermark"
			if s.epochStart > s.HW {
				bound, name = s.epochStart, "start of its epoch"
			}
			if got := r.on(member.Node).reported[s.Epoch]; !slices.Contains(s.isr, member.Node) && got < bound {
				m.failf(property.ReplicationRules,
					"%s: leader adds broker %d to the ISR at offset %d, below the %s, %d: %s",
					r, member.Node, got, name, bound, s)
			}
		}
	}
}
