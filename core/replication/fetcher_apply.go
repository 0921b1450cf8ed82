package replication

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/store"
)

// applyResult says what has become of the records of a response.
type applyResult uint8

const (
	applied     applyResult = iota // All are in the log.
	awaitsStore                    // The store has admitted only some, or none.
	dropped                        // The follower must fetch again from its log end.
)

// applyOrHold applies a response, and keeps what the store does not admit yet. It reports whether the next response of
// the stream can follow.
func (s *Set) applyOrHold(p *Partition, leaderBrokerEpoch int64, resp *event.ReplicaResponse, out *event.Buf) bool {
	switch s.applyFetchResponse(p, leaderBrokerEpoch, resp, out) {
	case applied:
		s.chooseFetcher(p, resp, out)
		return true
	case awaitsStore:
		held := s.held.add(p, leaderBrokerEpoch, resp, s.cfg.FetchMemory)
		if held {
			p.held[0].skipAppended(p)
			return true
		}
		s.delayRefetch(p)
	}
	return false
}

// delayRefetch keeps p from fetching dropped records again before the store may have room for them.
func (s *Set) delayRefetch(p *Partition) {
	p.fetcher.pipeline.stop()
	if p.fetcher.unflushed == 0 && p.stored.Settled() { // Otherwise the next fetch already waits for a flush.
		p.retryAt = s.now + fetchBackoff/4
	}
	if s.store.StalledSince() <= s.now-event.Second { // The disk hangs, and each attempt repeats a download.
		p.retryAt = s.now + fetchMaxWait
	}
}

// applyFetchResponse appends to, truncates or resets the log of follower p, as its replica state decides from the
// leader's response. leaderBrokerEpoch identifies the incarnation that responded.
func (s *Set) applyFetchResponse(
	p *Partition, leaderBrokerEpoch int64, resp *event.ReplicaResponse, out *event.Buf,
) applyResult {
	batches := s.parseBatches(resp.Records)
	shortenFiller(batches, resp.Offset, out)
	decision := p.replica.OnFetchResponse(s.now, replica.FetchResponse{
		LeaderBrokerEpoch: leaderBrokerEpoch, ReplicaResponse: *resp,
	}, batches)
	if decision.Action == replica.Truncate && p.truncatesStoredCommits(decision.To) {
		decision = replica.FetchDecision{Action: replica.Reset, To: resp.LogStart, Reason: fmt.Sprintf(
			"stored high watermark %d: the leader's log diverges at offset %d", p.stored.HighWater(), decision.To)}
	}
	if decision.Action != replica.Append {
		p.fetcher.pipeline.stop()
	}
	switch decision.Action {
	case replica.Append:
		p.matchedIn = p.replica.Epoch()
		if len(batches) > 0 {
			mayAppend := s.followCompaction(p, resp, out)
			if !mayAppend {
				return dropped
			}
		}
		result := s.appendFetched(p, batches, out)
		p.streamEnd = p.Log().End()
		s.followHighWatermark(p, decision.HighWatermark, out)
		s.followLogStart(p, resp.LogStart, out)
		s.notifyProgress(p, out)
		s.trackUnflushed(p)
		return result
	case replica.Truncate:
		s.truncateFollower(p, decision.To, resp, out)
	case replica.Reset:
		reset := s.resetLog(p, decision.To, inheritedProducers(resp), out)
		if reset && decision.Reason != "" {
			out.Hit("shard/unclean-truncation")
			s.stats.UncleanTruncations.Add(Diverged{
				Name: p.name, TP: p.tp, Reason: decision.Reason,
			})
		}
	case replica.Stop:
		out.Hit("shard/replica-stopped")
		s.isr.nextCheck = s.now // It reports the divergence.
		s.stats.Stopped.Add(Diverged{Name: p.name, TP: p.tp, Reason: decision.Reason})
		s.onRoleChanged(p)
		s.removeFromFetcher(p)
	case replica.Drop:
		log := p.Log()
		startsInsideBatch := log.Start() == log.End() && len(batches) > 0 &&
			batches[0].BaseOffset() < log.End() && log.End() < batches[0].NextOffset()
		if startsInsideBatch && !s.store.Full() &&
			s.store.AppendCapacityAfterReset() >= int64(s.store.JournalBytes(len(batches[0]))) {
			// The leader's log starts inside this batch. Copy the whole batch, then advance the log start offset.
			out.Hit("shard/replica-begins-inside-a-batch")
			whole := *resp
			whole.Offset = batches[0].BaseOffset()
			capacity := int64(s.store.InheritCapacity(s.store.JournalBytes(len(batches[0]))))
			s.resetLog(p, whole.Offset, s.producerSnapshot(p, whole.Offset, capacity), out)
			return s.applyFetchResponse(p, leaderBrokerEpoch, &whole, out)
		}
		if resp.Code == event.CodeOffsetNotAvailable && resp.Diverging {
			out.Hit("shard/follower-prepares-comparison")
			s.notifyProgress(p, out) // The high watermark may have advanced.
			s.trimToLead(p, out)     // The election may precede the next fetch.
		}
		if resp.Code != event.CodeNone || resp.Offset == p.Log().End() {
			out.Hit("shard/fetch-refused")
			p.retryAt = s.now + fetchBackoff
		}
	}
	return dropped
}

// needsReset reports whether follower p must restart its empty log with the leader's producer state. The follower asks
// until it has done so, because a leader cannot know whether its response has arrived.
func (p *Partition) needsReset() bool {
	return p.replica.MayHaveStaleState() && p.matchedIn != p.replica.Epoch()
}

// applyRequestedReset handles the leader's response for a partition that needs a reset.
func (s *Set) applyRequestedReset(p *Partition, resp *event.ReplicaResponse, out *event.Buf) {
	current := resp.Offset < 0 && resp.LeaderEpoch == p.replica.Epoch()
	switch {
	case current && resp.Code == event.CodeOffsetOutOfRange:
		s.resetLog(p, resp.LogStart, resp.Producers, out)
	case current && resp.Code == event.CodeKafkaStorageError:
		// A damaged leader refuses this request, but still serves its intact records to a new replica.
		s.resetLog(p, 0, nil, out)
	default:
		p.retryAt = s.now + fetchBackoff
	}
}

// parseBatches splits response data into batches, which the protocol layer has already validated. The result is valid
// until the next call.
func (s *Set) parseBatches(pieces [][]byte) []record.Batch {
	if cap(s.parsed) > max(2048, 16*len(s.parsed)) {
		s.parsed = nil // Only a follower that catches up gets this many batches in one response.
	}
	clear(s.parsed) // Otherwise each response would stay in memory until one has as many batches.
	s.parsed = s.parsed[:0]
	for b := range record.Batches(pieces) {
		s.parsed = append(s.parsed, b)
	}
	return s.parsed
}

// appendFetched appends the leader's batches unchanged until the journal is full.
func (s *Set) appendFetched(p *Partition, batches []record.Batch, out *event.Buf) applyResult {
	log := p.Log()
	for _, b := range batches {
		admission := s.PrepareAppend(p, b, b.MaxTimestamp(), out)
		if admission == store.NoSpace {
			s.onNoSpace(p, b, out)
			return dropped
		}
		if admission != store.Admitted {
			out.Hit("shard/follower-throttled")
			return awaitsStore
		}
		if epoch := b.LeaderEpoch(); epoch > log.LastEpoch() {
			s.store.EpochStart(p.stored, epoch, b.BaseOffset(), out)
		}
		s.store.Append(p.stored, b, out)
		s.stats.CopiedBytes += uint64(len(b))
		if !p.catchUp {
			p.appendedBytes += int64(len(b))
		}
		if mutant.Enabled(mutant.ProducersUncopied) {
			p.Producers().Reset()
		}
	}
	return applied
}

// followableStart limits the leader's log start offset to the records that are committed and flushed in follower p.
func (p *Partition) followableStart(leaderStart int64) int64 {
	return min(leaderStart, p.replica.HighWatermark(), p.Log().Flushed())
}

// followLogStart advances the log start offset of p towards the leader's.
func (s *Set) followLogStart(p *Partition, leaderStart int64, out *event.Buf) {
	start := p.followableStart(leaderStart)
	if start <= p.Log().Start() {
		return
	}
	result := s.advanceLogStart(p, start, out)
	if result == TrimAwaitsJournal {
		p.retryAt = s.now + fetchBackoff
	}
}

// followHighWatermark makes follower p adopt the leader's high watermark. After an unclean election, that can be at or
// below markers that were committed. Their transactions hold back the last stable offset again, but the producer state
// has released them, so the store replays the markers.
func (s *Set) followHighWatermark(p *Partition, leaderHW int64, out *event.Buf) {
	previous := p.replica.HighWatermark()
	p.replica.UpdateHighWatermark(leaderHW)
	if mutant.Enabled(mutant.TxnStaysStable) {
		return
	}
	if hw := p.replica.HighWatermark(); hw < previous && p.Producers().Transactional() {
		s.store.ReplayDerived(p.stored, hw, out)
	}
}
