package shard

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/replication"
	"github.com/highwater-log/highwater/core/store"
)

// retention is the state of the periodic job that enforces retention.bytes and retention.ms. Each pass visits the
// partitions in order, spread over consecutive steps to keep each step short.
type retention struct {
	period event.Time // 0 disables retention
	at     event.Time // when the next step is due
	from   event.TP   // partition at which the next step resumes
}

// Limits on one retention step.
const (
	retentionStepPartitions = 64
	retentionStepSegments   = 2048
	// retentionBackoff is the wait for journal space, or for a trim to become durable when more segments remain to
	// delete.
	retentionBackoff = 10 * event.Millisecond
)

// retentionDeadline returns the time of the next retention step.
func (s *Shard) retentionDeadline() event.Time {
	if s.retention.period == 0 || len(s.partitions) == 0 || s.store.State() != store.Ready {
		return event.Never
	}
	return s.retention.at
}

// runRetention runs one retention step, if it is due.
func (s *Shard) runRetention(out *event.Buf) {
	r := &s.retention
	list := s.store.Partitions()
	at, _ := slices.BinarySearchFunc(list, r.from, func(p *store.Partition, tp event.TP) int {
		return p.TP().Compare(tp)
	})
	partitions, segments := 0, 0
	for ; at < len(list); at++ {
		r.from = list[at].TP()
		partitions++
		if partitions > retentionStepPartitions || segments > retentionStepSegments {
			r.at = s.now
			return
		}
		p := s.partitions[r.from]
		if p == nil || p.Replica().Role() != replica.Leader || p.isTiered() {
			continue
		}
		segments += len(p.Log().Segments())
		if !s.applyRetention(p, out) {
			r.at = s.now + retentionBackoff
			return
		}
	}
	r.from, r.at = event.TP{}, s.now+r.period
}

// applyRetention advances the log start offset of p as its retention limits require, never beyond the high watermark.
// It reports whether p is finished for this pass.
func (s *Shard) applyRetention(p *partition, out *event.Buf) (all bool) {
	limits := &p.Replica().Assignment().Limits
	if !limits.Deleted || limits.RetentionBytes < 0 && limits.RetentionMs < 0 {
		return true
	}
	policy := log.Retention{Bytes: limits.RetentionBytes, Ms: limits.RetentionMs}
	if mutant.Enabled(mutant.RetentionEarly) {
		policy.Bytes -= policy.Bytes / 8
	}
	if mutant.Enabled(mutant.RetentionLate) {
		policy.Ms = -1
	}
	start, more := p.Log().RetentionStart(policy, p.Replica().HighWatermark(), s.reached, s.now)
	if start <= p.Log().Start() {
		return true
	}
	result := s.replicas.Trim(p.Partition, start, out)
	switch result {
	case replication.TrimAwaitsRepair:
		return true
	case replication.TrimAwaitsJournal:
		out.Hit("shard/retention-held")
		return false
	}
	out.Hit("shard/retention-deleted")
	return !more
}
