package replication

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/flow"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/store"
)

// Configure sets this incarnation's broker epoch and the throttle rates. It precedes the calls of Assign in a step.
func (s *Set) Configure(brokerEpoch int64, rates event.ThrottleRates) {
	s.brokerEpoch = brokerEpoch
	s.throttles.setRates(s.now, rates)
	for _, f := range s.sessions {
		f.requeueThrottled() // The assignments may add their followers to the ISR.
	}
}

// Add adds a replica of tp, which is offline until Assign. It continues the log that the store has recovered, or else
// creates an empty one. It returns nil if that fails because the store is read-only. The store must be open, and the
// Set must not have tp.
func (s *Set) Add(tp event.TP, owner Owner, out *event.Buf) *Partition {
	if state := s.store.State(); state != store.Ready && state != store.ReadOnly {
		invariant.Violated("H-19: adding %s while the store is %v", tp, state)
	}
	if s.partitions[tp] != nil {
		invariant.Violated("H-19: %s is added twice", tp)
	}

	stored := s.store.Get(tp)
	if stored == nil && s.isReadOnly() {
		return nil
	}
	if stored == nil {
		stored = s.store.Create(tp, 0, out)
	}
	p := &Partition{set: s, owner: owner, tp: tp, stored: stored}
	s.openReplica(p, stored.HighWater())
	s.partitions[tp] = p
	s.ordered = nil
	return p
}

// openReplica gives p a new, unassigned replica on its current log.
func (s *Set) openReplica(p *Partition, highWatermark int64) {
	unconfirmed := p.replica != nil && p.replica.IsUnconfirmed()
	cfg := replica.Config{Self: s.cfg.Node, Lag: s.cfg.Lag, DetectsRollback: true}
	p.replica = replica.New(cfg, p.Log(), highWatermark)
	if unconfirmed {
		p.replica.SetUnconfirmed()
	}
	p.recency = flow.NewRecency(p.Log().End())
}

// Assign makes p lead or follow as the committed assignment a says, which must list this broker as a replica of p. If
// a orders a truncation that must wait for the store, p has no leader until ResumeAssignments has applied a again.
func (s *Set) Assign(p *Partition, a *event.Assignment, out *event.Buf) {
	s.checkMember(p)
	if a.TP != p.tp || !slices.Contains(a.Replicas, s.cfg.Node) {
		invariant.Violated("H-19: %s on broker %d is given the assignment of %s to brokers %d",
			p.tp, s.cfg.Node, a.TP, a.Replicas)
	}

	p.name = a.Name
	p.throttled = a.Throttled
	p.listedAsDiverged = slices.Contains(a.Diverged, s.cfg.Node)
	s.store.SetLevel(a.Level)
	s.store.AllowRetainedChunks()
	p.stored.SetSegments(a.Limits.SegmentBytes, a.Limits.SegmentMs)

	oldEpoch, oldISR := p.replica.Epoch(), p.replica.Assignment().ISR
	a = s.applyTruncation(p, a, out)
	led := p.replica.Role() == replica.Leader
	p.replica.Assign(s.now, *a, s.brokerEpoch)
	s.noteComparison(p)
	leads, isNewEpoch := p.replica.Role() == replica.Leader, p.replica.Epoch() != oldEpoch
	if leads && isNewEpoch && p.Producers().Missing() > 0 {
		s.stats.IncompleteLeaders++
	}
	if isNewEpoch {
		p.positions = nil // The followers learn of the epoch from the metadata, and then report again.
	}
	s.countISRChange(p, oldISR)
	if leads && !s.isReadOnly() {
		// An unclean election can end the copy of a compacted log midway.
		s.store.Rewriter().Inherit(p.stored, event.Compaction{}, out)
	}
	p.owner.OnAssigned(a, isNewEpoch || !leads, out)

	if led && !leads && slices.Contains(a.Slow, s.cfg.Node) {
		s.throttles.pausedUntil = s.now + demotionPauseLags*s.cfg.Lag
	}
	s.addToFetcher(p, s.keepsCatchingUp(p) || s.throttles.limitsFetching(p))
	s.onRoleChanged(p)
	s.checkHandover(p)
	s.removals.update(p, s.cfg.Node)
	if s.isImpaired(p) || len(s.damage.parts) > 0 {
		s.damage.valid = false
	}
	s.notifyProgress(p, out)
}

// Remove deletes the log of tp, also if the Set has no replica on it. The owner gets no further call. A read-only store
// keeps the log, so the caller removes it again after the next restart.
func (s *Set) Remove(tp event.TP, out *event.Buf) {
	if p := s.partitions[tp]; p != nil {
		delete(s.partitions, tp)
		p.set = nil
		s.ordered = nil
		s.isr.led = nil
		s.removeFromFetcher(p)
		s.removals.forget(p)
		s.admission.update(&s.cfg, p)
		s.stats.count(p, countedRole{})
	}
	if !s.isReadOnly() {
		s.store.Delete(tp, out)
	}
}

// checkMember verifies that p is in s (H-19).
func (s *Set) checkMember(p *Partition) {
	if p.set != s {
		invariant.Violated("H-19: %s-%d has been removed, or belongs to another shard", p.name, p.tp.Partition)
	}
}
