package shard

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/store"
)

// applyFetchResponse appends to, truncates or resets the log of follower p, as its replica state decides from the
// leader's response. leaderBrokerEpoch identifies the incarnation that responded.
func (s *Shard) applyFetchResponse(p *partition, leaderBrokerEpoch int64, resp *event.ReplicaResponse, out *event.Buf) {
	batches := s.parseBatches(resp.Records)
	shortenFiller(batches, resp.Offset, out)
	decision := p.replica.OnFetchResponse(s.now, replica.FetchResponse{
		LeaderBrokerEpoch: leaderBrokerEpoch, ReplicaResponse: *resp,
	}, batches)
	if decision.Action != replica.Append {
		p.fetcher.pipeline.stop()
	}
	switch decision.Action {
	case replica.Append:
		p.matchedIn = p.replica.Epoch()
		if len(batches) > 0 && !s.followCompaction(p, resp, out) {
			return
		}
		if next := s.appendFetched(p, batches, out); int64(len(next)) > s.store.MaxBatch() && s.held == nil {
			s.held = holdBatch(p, leaderBrokerEpoch, resp, next)
		}
		s.followHighWatermark(p, decision.HighWatermark, out)
		s.followLogStart(p, resp.LogStart, out)
		s.notifyProgress(p, out)
		s.chooseFetcher(p, batches, out)
		s.trackUnflushed(p)
	case replica.Truncate:
		s.truncateFollower(p, decision.To, resp, out)
	case replica.Reset:
		if s.resetLog(p, decision.To, inheritedProducers(resp), out) && decision.Reason != "" {
			out.Hit("shard/unclean-truncation")
			s.uncleanTruncations.Add(Diverged{
				Name: p.name, TP: p.tp, Reason: decision.Reason,
			})
		}
	case replica.Stop:
		out.Hit("shard/replica-stopped")
		s.stopped.Add(Diverged{Name: p.name, TP: p.tp, Reason: decision.Reason})
		s.onRoleChanged(p)
		s.removeFromFetcher(p)
	case replica.Drop:
		log := p.log.Log()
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
			s.applyFetchResponse(p, leaderBrokerEpoch, &whole, out)
			return
		}
		if resp.Code != event.CodeNone || resp.Offset == p.log.Log().End() {
			out.Hit("shard/fetch-refused")
			p.retryAt = s.now + fetchBackoff
		}
	}
}

// needsReset reports whether follower p must restart its empty log with the leader's producer state. The follower asks
// until it has done so, because a leader cannot know whether its response has arrived.
func (p *partition) needsReset() bool {
	return p.replica.MayHaveStaleState() && p.matchedIn != p.replica.Epoch()
}

// applyRequestedReset handles the leader's response for a partition that needs a reset.
func (s *Shard) applyRequestedReset(p *partition, resp *event.ReplicaResponse, out *event.Buf) {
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
func (s *Shard) parseBatches(pieces [][]byte) []record.Batch {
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

// appendFetched appends the leader's batches unchanged until the journal is full. The rest are fetched again. It
// returns the first of those, unless the file system is full.
func (s *Shard) appendFetched(p *partition, batches []record.Batch, out *event.Buf) record.Batch {
	log := p.log.Log()
	for _, b := range batches {
		if a := s.store.PrepareAppend(s.now, p.log, len(b), b.MaxTimestamp(), out); a != store.Admitted {
			out.Hit("shard/follower-throttled")
			p.fetcher.pipeline.stop()
			if p.fetcher.unflushed == 0 && p.log.Settled() { // otherwise the next fetch already waits for a flush
				p.retryAt = s.now + fetchBackoff/4
			}
			if s.store.StalledSince() <= s.now-event.Second { // a hung disk: each attempt downloads the batches again
				p.retryAt = s.now + fetchMaxWait
			}
			if a == store.NoSpace {
				return nil
			}
			return b
		}
		if epoch := b.LeaderEpoch(); epoch > log.LastEpoch() {
			s.store.EpochStart(p.log, epoch, b.BaseOffset(), out)
		}
		s.store.Append(p.log, b, out)
		s.count.copied += uint64(len(b))
		if !p.bulk { // catching up says nothing about the producers
			p.traffic.written += int64(len(b))
		}
		if mutant.Enabled(mutant.ProducersUncopied) {
			p.producers().Reset()
		}
	}
	return nil
}

// followableStart limits the leader's log start offset to the records that are committed and flushed in follower p.
func (p *partition) followableStart(leaderStart int64) int64 {
	return min(leaderStart, p.replica.HighWatermark(), p.log.Log().Flushed())
}

// followLogStart advances the log start offset of p towards the leader's.
func (s *Shard) followLogStart(p *partition, leaderStart int64, out *event.Buf) {
	start := p.followableStart(leaderStart)
	switch {
	case start <= p.log.Log().Start(), !p.mayTrim(out):
	case s.store.CanTrim():
		s.advanceLogStart(p, start, out)
	default:
		p.retryAt = s.now + fetchBackoff
	}
}
