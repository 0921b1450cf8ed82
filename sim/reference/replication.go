package reference

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/linearizability/property"
)

// checkHighWatermark checks a new high watermark and extends the committed log.
func (m *Model) checkHighWatermark(r *replicaModel, prev, s *state) {
	below := s.path.below(s.hw)
	if s.damaged && s.role != replica.Leader {
		return
	}
	if !r.committed.hasPrefix(below) {
		// A leader may commit and hand over in one step.
		if s.role != replica.Leader && prev.role != replica.Leader || !below.hasPrefix(r.committed) {
			m.failf(property.ReplicationRules,
				"%s: high watermark covers records outside the committed log, which ends at %d: %s", r,
				r.committed.end(), s)
		}
		r.committed = below
		m.checkElectable(r.partition, s)
	}
	if s.role != replica.Leader || prev.log != s.log || s.hw <= max(prev.hw, s.start) {
		return
	}
	if len(s.isr) < s.minISR || s.hw > s.flushed {
		m.failf(property.ReplicationRules,
			"%s: high watermark advanced below the minimum ISR size or before the flush: %s", r, s)
	}
	for _, id := range s.isr {
		if got := r.replicas[id].reported[s.epoch]; id != m.node.id && got < s.hw {
			m.failf(property.ReplicationRules,
				"%s: high watermark advanced, but broker %d reported only offset %d in this epoch: %s", r, id, got, s)
		}
	}
}

// checkElectable checks that every ISR and ELR member has flushed all committed records. local, if not nil, is a
// new state of the current node.
func (m *Model) checkElectable(p *partition, local *state) {
	_, meta := m.latestImage().Partition(p.tp)
	if meta == nil || len(p.committed) == 0 {
		return
	}
	for _, set := range [][]event.NodeID{meta.ISR, meta.ELR} {
		for _, id := range set {
			s := p.replicas[id].last
			if id == m.node.id && local != nil {
				s = local
			}
			if (s == nil || !s.damaged && !s.path.below(s.flushed).hasPrefix(p.committed)) && !m.mayHaveLost(id, p.tp) {
				m.failf(property.ReplicationRules,
					"%s: broker %d is in ISR %v or ELR %v without the committed records below %d: %v", p, id, meta.ISR,
					meta.ELR, p.committed.end(), s)
			}
		}
	}
}

// checkRecovered compares a replica after a restart with its last state before.
func (m *Model) checkRecovered(r *replicaModel, old, s *state) {
	// A follower's reset to an empty log is not durable until the next flush.
	reset := old.role != replica.Leader && old.flushed == old.start
	if reset || r.removed || m.mayHaveLost(m.node.id, r.tp) {
		return
	}
	if s.start < old.start || !s.path.hasPrefix(old.path.below(old.flushed)) {
		m.failf(property.ReplicationRules, "%s: recovered %s, expected the log start offset and flushed records of %s",
			r, s, old)
	}
	if m.node.wasClean && !m.diskFaults && len(old.isr) > 1 && old.stopping && s.hw < r.savedHW {
		m.failf(property.ReplicationRules, "%s: recovered high watermark %d after a clean shutdown, expected %d", r,
			s.hw, r.savedHW)
	}
}

// localReplica returns the current node's replica of tp, or nil if it has none or tp is not modelled.
func (m *Model) localReplica(tp event.TP) *replicaModel {
	if p := m.partitions[tp]; p != nil && m.modelled(p) && p.replicas[m.node.id].current().log != nil {
		return &p.replicas[m.node.id]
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
		if got.Flushed > s.flushed || got.LeaderEpoch != s.epoch ||
			!s.damaged && (got.LogStart > s.start || got.HighWatermark > s.hw) {
			m.failf(property.ReplicationRules, "%s: follower reports %+v, but its state is %s", r, got, s)
		}
		// A request for a page counts as no progress, which keeps the follower out of the ISR. A follower whose disk
		// is full cannot store a page, and needs the leader's log start offset to free space.
		if got.ProducersCursor != s.pageCursor && !s.damaged && !m.storeOf(r.tp).Full() {
			m.failf(property.InheritedState,
				"%s: follower asks for producer state from cursor %d, but lacks it from cursor %d: %s",
				r, got.ProducersCursor, s.pageCursor, s)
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
		s, last := r.current(), r.batches[position{got.LastEpoch, got.Offset}]
		if last == nil || s.epoch != got.LeaderEpoch || s.damaged || got.Offset <= s.start {
			continue
		}
		epoch, end := s.epochEnd(got.LastEpoch)
		if got.Diverging == s.path.hasPrefix(last.path) ||
			got.Diverging && end > s.start && (got.DivergingEpoch != epoch || got.DivergingEnd != end) {
			m.failf(property.ReplicationRules,
				"%s: leader answers offset %d of epoch %d with diverging=%t (epoch %d, end %d), but its epochs are "+
					"%v: %s", r, got.Offset, got.LastEpoch, got.Diverging, got.DivergingEpoch, got.DivergingEnd,
				s.epochs, s)
		}
	}
}

// replicaLag is replica.lag.time.max.ms in simulated brokers.
const replicaLag = 2 * event.Second

// checkProposals checks that a leader adds only caught-up followers to the ISR, and gives members time to catch up.
func (m *Model) checkProposals(req *event.AlterPartition) {
	for _, q := range req.Partitions {
		r := m.localReplica(q.TP)
		if r == nil || r.current().role != replica.Leader || r.proposed > q.PartitionEpoch {
			continue // a repeated proposal was checked the first time
		}
		r.proposed = q.PartitionEpoch + 1
		s := r.current()
		for _, member := range q.ISR {
			if got := r.replicas[member.Node].reported[s.epoch]; !slices.Contains(s.isr, member.Node) &&
				got < max(s.hw, s.epochStart) {
				m.failf(property.ReplicationRules,
					"%s: leader adds broker %d to the ISR at offset %d, but its epoch starts at %d: %s", r, member.Node,
					got, s.epochStart, s)
			}
		}
		for _, id := range s.isr {
			stays := slices.ContainsFunc(q.ISR, func(o event.ISRMember) bool { return o.Node == id })
			if !stays && id != m.node.id {
				m.checkRemoval(r, s, id)
			}
			if !stays && id != m.node.id && m.now < s.epochSince+replicaLag {
				m.failf(property.ReplicationRules,
					"%s: leader removes broker %d from the ISR only %d ms into its epoch", r, id,
					(m.now-s.epochSince)/event.Millisecond)
			}
		}
	}
}
