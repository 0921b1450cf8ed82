package replication

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/mutant"
)

// truncateFollower performs follower truncation (KIP-101, KIP-279): it removes the records of p at and after offset
// to, where package replica found that the log diverges from the leader's. If nothing would remain, it resets the log
// instead. resp is the response that reported the divergence.
//
// While a trim is pending or the store cannot truncate, truncateFollower does nothing, and the next fetch response
// triggers it again.
func (s *Set) truncateFollower(p *Partition, to int64, resp *event.ReplicaResponse, out *event.Buf) {
	if p.awaitsTrim() {
		p.retryAt = s.now + fetchBackoff
		return
	}

	l := p.Log()
	start := l.Start()
	// After an unclean election, the logs may diverge in records that this replica has deleted.
	mayBeStale := start > 0 && p.replica.MayDiscardCommitted()
	// A reset keeps only one page of producer state, and this replica may be elected before it has fetched the rest.
	keepsProducers := to == start && start > 0 && !mayBeStale
	// Truncating compacted records would not restore those that they displaced.
	resets := to <= start && !keepsProducers || to < min(l.Compaction().Rewritten, l.End())
	switch {
	case resets && mayBeStale:
		s.resetLog(p, resp.LogStart, inheritedProducers(resp), out)
	case resets:
		s.resetLog(p, start, s.producerSnapshot(p, start, s.store.MaxBatch()), out)
	case !s.store.CanTruncate(p.stored):
		p.retryAt = s.now + fetchBackoff
	default:
		out.Hit("shard/replica-truncated")
		s.store.Truncate(p.stored, to, p.replica.Epoch(), out)
		s.trackUnflushed(p)
	}
}

// truncatesStoredCommits reports whether offset to is below the stored high watermark of p, which an unclean election
// lowers only in memory. A power loss could undo that truncation after p has joined the ISR, so p must reset its log
// instead: it reports no position until a reset is durable.
func (p *Partition) truncatesStoredCommits(to int64) bool {
	if mutant.Enabled(mutant.TruncatesBelowStoredHW) {
		return false
	}
	return p.replica.MayDiscardCommitted() && to < p.stored.HighWater()
}

// awaitsTrim reports whether a truncation of p must wait, because it would expose a log start offset that is not
// durable (H-7).
func (p *Partition) awaitsTrim() bool {
	if mutant.Enabled(mutant.TruncationExposesTrim) {
		return false
	}
	return p.stored.HasPendingTrim()
}

// inheritedProducers returns the producer snapshot for a log that restarts at resp.LogStart. A leader that reports a
// diverging epoch may expect a truncation and send none. The result is then empty, so that the follower asks for it.
func inheritedProducers(resp *event.ReplicaResponse) []byte {
	if resp.Producers == nil && resp.Diverging && resp.DivergingEpoch >= 0 && resp.LogStart > 0 {
		return []byte{}
	}
	return resp.Producers
}

// canResetLog reports whether the journal has space for a log reset with the given producer snapshot. If the file
// system is full, the snapshot is fetched later.
func (s *Set) canResetLog(snapshot []byte) bool {
	return s.store.CanTrim() && (s.store.Full() || s.store.AppendCapacityAfterReset() >= int64(len(snapshot)))
}

// resetLog discards the log of p and restarts it, empty, at start. snapshot is the producer state below
// start, needed to detect duplicates of deleted batches. Fetching resumes once the reset is durable.
//
// Each reset takes a journal frame, from the reserve if necessary. Without space resetLog returns false, and the next
// fetch response triggers it again.
func (s *Set) resetLog(p *Partition, start int64, snapshot []byte, out *event.Buf) (ok bool) {
	if !s.canResetLog(snapshot) {
		out.Hit("shard/replica-reset-deferred")
		p.retryAt = s.now + fetchBackoff
		return false
	}
	if s.store.Full() && len(snapshot) > 0 {
		snapshot = []byte{} // The journal reserve is only for entries that free space.
	}
	if len(snapshot) > 0 && !producer.IsFirstPage(snapshot, start) {
		snapshot = []byte{} // The replica asks for pages instead, and Table.Merge adopts no transactions from those.
	}
	out.Hit("shard/replica-reset")
	a := *p.replica.Assignment()
	s.store.Delete(p.tp, out)
	p.stored = s.store.Inherit(p.tp, start, snapshot, out)
	p.stored.SetSegments(a.Limits.SegmentBytes, a.Limits.SegmentMs)
	s.openReplica(p, start)
	p.replica.Assign(s.now, a, s.brokerEpoch)
	p.retryAt = s.now + event.Millisecond
	p.matchedIn = a.LeaderEpoch
	s.trackUnflushed(p)
	return true
}
