package replication

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/mutant"
)

// An assignment can order the truncation of committed records (docs/internals/design/recovery.md#failback). The order
// stays in the partition's metadata, and every process applies it before its replica leads or follows. The leader
// epochs of the log tell whether that has been done, so a replica that crashes, or is down at the time, does it later.

// truncationState is a partition's volatile state for that truncation.
type truncationState struct {
	applied   int32             // the Epoch of the last truncation that this process has applied
	resetting bool              // the log has been reset, and that is not durable yet
	deferred  *event.Assignment // the newest assignment, while it waits for the truncation
}

// applyTruncation applies the truncation of a to p if that is due, and returns the assignment for its replica. That has
// no leader for as long as the truncation waits for the store.
func (s *Set) applyTruncation(p *Partition, a *event.Assignment, out *event.Buf) *event.Assignment {
	state := &p.truncation
	due := state.applied != a.Truncation.Epoch && hasDiscardedRecords(p.Log(), a.Truncation)
	if mutant.Enabled(mutant.FailbackKeepsTail) {
		due = false
	}
	if !due && !state.resetting && state.deferred == nil {
		state.applied = a.Truncation.Epoch
		return a
	}

	leaderless := *a
	leaderless.Leader = event.NoNode
	leaderless.LeaderAddress = ""
	p.replica.Assign(s.now, leaderless, s.brokerEpoch)
	if due && s.canTruncate(p) {
		s.discardRecords(p, a.Truncation, out)
		due = false
	}
	state.resetting = state.resetting && !s.store.IsCreateDurable(p.stored)
	if due || state.resetting {
		if state.deferred == nil {
			s.truncating = append(s.truncating, p)
		}
		state.deferred = new(*a)
		return &leaderless
	}

	state.applied = a.Truncation.Epoch
	state.deferred = nil
	s.openReplica(p, p.replica.HighWatermark())
	return a
}

func (s *Set) canTruncate(p *Partition) bool {
	return !s.isReadOnly() && s.canResetLog(nil) && !p.awaitsTrim()
}

// hasDiscardedRecords reports whether l has records that t discards, or lacks some that those have displaced.
func hasDiscardedRecords(l *log.Log, t event.Truncation) bool {
	predates := l.LastEpoch() >= 0 && l.LastEpoch() < t.Epoch
	return predates && max(l.End(), l.Compaction().Rewritten) > t.Offset
}

// discardRecords truncates the log of p. It empties the log instead if the rest would not be the prefix that the
// order describes. A follower then copies the leader's log.
func (s *Set) discardRecords(p *Partition, t event.Truncation, out *event.Buf) {
	l := p.Log()
	keepsPrefix := l.Start() < t.Offset && l.Compaction().Rewritten <= t.Offset &&
		log.EpochAt(l.Epochs(), t.Offset-1) == t.LastEpoch
	if keepsPrefix {
		out.Hit("shard/failback-truncated")
		s.store.Truncate(p.stored, t.Offset, t.Epoch, out)
	} else {
		out.Hit("shard/failback-reset")
		// After a crash the log could qualify for a truncation, so no other replica may follow the empty one yet.
		p.truncation.resetting = s.resetLog(p, 0, nil, out)
	}
	p.truncation.applied = t.Epoch
	if l := p.Log(); hasDiscardedRecords(l, t) {
		invariant.Violated("H-15: %s-%d ends at offset %d after a failback to offset %d",
			p.name, p.tp.Partition, l.End(), t.Offset)
	}
}

// ResumeAssignments applies the deferred assignments whose wait for the store has ended, and reports whether there
// were any.
func (s *Set) ResumeAssignments(out *event.Buf) (resumed bool) {
	if len(s.truncating) == 0 {
		return false
	}
	out.Touch(len(s.truncating))
	isOver := func(p *Partition) bool { return p.set != s || p.truncation.deferred == nil }
	for _, p := range s.truncating {
		ready := s.canTruncate(p)
		if p.truncation.resetting {
			ready = s.store.IsCreateDurable(p.stored)
		}
		if ready && !isOver(p) {
			s.Assign(p, p.truncation.deferred, out)
			resumed = true
		}
	}
	s.truncating = slices.DeleteFunc(s.truncating, isOver)
	return resumed
}
