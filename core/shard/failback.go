package shard

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
)

// A failback truncates committed records (ADR 0082). The truncation stays in the partition's metadata, and every
// process applies it before its replica leads or follows. The leader epochs of the log tell whether that has been done,
// so a replica that crashes, or is down at the time, does it later.

// failbackState is a partition's volatile state for that truncation.
type failbackState struct {
	applied   int32             // the Epoch of the last truncation that this process has applied
	resetting bool              // the log has been reset, and that is not durable yet
	deferred  *event.Assignment // the newest assignment, while it waits for the truncation
}

// applyTruncation applies the truncation of a to p if that is due, and returns the assignment for its replica. That has
// no leader for as long as the truncation waits for the store.
func (s *Shard) applyTruncation(p *partition, a *event.Assignment, out *event.Buf) *event.Assignment {
	state := &p.failback
	due := state.applied != a.Truncation.Epoch && hasDiscardedRecords(p.log.Log(), a.Truncation)
	if mutant.Enabled(mutant.FailbackKeepsTail) {
		due = false
	}
	if !due && !state.resetting && state.deferred == nil {
		state.applied = a.Truncation.Epoch
		return a
	}

	leaderless := *a
	leaderless.Leader, leaderless.LeaderAddress = event.NoNode, ""
	p.replica.Assign(s.now, leaderless, s.brokerEpoch)
	if due && s.canTruncate(p) {
		s.discardRecords(p, a.Truncation, out)
		due = false
	}
	state.resetting = state.resetting && !s.store.IsCreateDurable(p.log)
	if due || state.resetting {
		if state.deferred == nil {
			s.truncating = append(s.truncating, p)
		}
		state.deferred = new(*a)
		return &leaderless
	}

	state.applied, state.deferred = a.Truncation.Epoch, nil
	p.replica = replica.New(replica.Config{Self: s.cfg.Node, Lag: s.cfg.Lag}, p.log.Log(), p.replica.HighWatermark())
	return a
}

func (s *Shard) canTruncate(p *partition) bool {
	return !s.readOnly && s.canResetLog(nil) && !p.awaitsTrim()
}

// hasDiscardedRecords reports whether l has records that t discards, or lacks some that those have displaced.
func hasDiscardedRecords(l *log.Log, t event.Truncation) bool {
	predates := l.LastEpoch() >= 0 && l.LastEpoch() < t.Epoch
	return predates && max(l.End(), l.Compaction().Rewritten) > t.Offset
}

// discardRecords truncates the log of p. It empties the log instead if the rest would not be the prefix that the
// failback has examined. A follower then copies the leader's log, and a leader the source's.
func (s *Shard) discardRecords(p *partition, t event.Truncation, out *event.Buf) {
	l := p.log.Log()
	keepsPrefix := l.Start() < t.Offset && l.Compaction().Rewritten <= t.Offset &&
		log.EpochAt(l.Epochs(), t.Offset-1) == t.LastEpoch
	if keepsPrefix {
		out.Hit("shard/failback-truncated")
		s.store.Truncate(p.log, t.Offset, t.Epoch, out)
	} else {
		out.Hit("shard/failback-reset")
		// After a crash the log could qualify for a truncation, so no other replica may follow the empty one yet.
		p.failback.resetting = s.resetLog(p, 0, nil, out)
	}
	p.failback.applied = t.Epoch
	if l := p.log.Log(); hasDiscardedRecords(l, t) {
		invariant.Violated("H-15: %s-%d ends at offset %d after a failback to offset %d",
			p.name, p.tp.Partition, l.End(), t.Offset)
	}
}

// resumeTruncations applies the deferred assignments whose wait for the store has ended, and reports whether there
// were any.
func (s *Shard) resumeTruncations(out *event.Buf) (resumed bool) {
	out.Touch(len(s.truncating))
	isOver := func(p *partition) bool { return s.partitions[p.tp] != p || p.failback.deferred == nil }
	for _, p := range s.truncating {
		ready := s.canTruncate(p)
		if p.failback.resetting {
			ready = s.store.IsCreateDurable(p.log)
		}
		if ready && !isOver(p) {
			s.assignPartition(p.failback.deferred, out)
			resumed = true
		}
	}
	s.truncating = slices.DeleteFunc(s.truncating, isOver)
	return resumed
}

// precedesTruncation reports whether the record at offset was written before the last failback of p.
func (p *partition) precedesTruncation(offset int64) bool {
	l, t := p.log.Log(), p.replica.Assignment().Truncation
	return offset < t.Offset && (offset < l.Start() || log.EpochAt(l.Epochs(), offset) < t.Epoch)
}

// checkFailback returns the error for a batch that no mirror has copied, if a failback keeps it out of the log of p.
func checkFailback(p *partition, item *event.ShardProduceItem) (event.Code, string) {
	role, batch := p.replica.Assignment().Mirror, record.Batch(item.Batch)
	if role == event.NotMirrored {
		return event.CodeNone, ""
	}
	fenced := role == event.FailingBack
	if mutant.Enabled(mutant.FailbackLeavesWritable) {
		fenced = false
	}
	isOwnAbort := item.Internal && item.Marker == nil // from abortMirrored
	switch {
	case fenced && !batch.Control():
		return event.CodePolicyViolation, fmt.Sprintf("topic %s is read-only during a failback: repeat highwater "+
			"mirror failback to finish it, or add --cancel", p.name)
	case batch.Transactional() && !isOwnAbort && p.hasReopened(batch.ProducerID()):
		// The producer's next transaction would otherwise share an outcome with that one. Clients retry this code.
		return event.CodeNotEnoughReplicas, "the producer's transaction from before a failback is being aborted"
	}
	return event.CodeNone, ""
}

// hasReopened reports whether a producer has an open transaction in p because a failback has discarded its marker.
func (p *partition) hasReopened(producerID int64) bool {
	truncatedAt := p.replica.Assignment().Truncation.Offset
	if p.producers().LastStable(max(truncatedAt, p.log.Log().End())) >= truncatedAt {
		return false
	}
	return slices.ContainsFunc(openMirrored(p), func(x event.ProducerState) bool { return x.ID == producerID })
}
