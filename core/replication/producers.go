package replication

import (
	"cmp"

	"github.com/highwater-log/highwater/core/event"
)

// producerSnapshot encodes the first page of the producer state for offsets before below. A replica whose log starts
// there needs it to detect duplicates of deleted batches. Each page is journaled in one frame, like a batch. The
// result is empty, but not nil, if the receiver must ask for all pages later.
func (s *Set) producerSnapshot(p *Partition, below, maxBytes int64) []byte {
	if below > 0 && p.hasInferiorState() {
		return []byte{}
	}
	return p.Producers().Page(below, 0, s.pageBytes(maxBytes))
}

// pageBytes returns the size of a page of producer state, which is at most limit.
func (s *Set) pageBytes(limit int64) int {
	return int(min(limit, cmp.Or(s.cfg.PageBytes, limit)))
}

// serveProducerPage responds to a follower that asks for a later page. The request reports no progress, so the
// follower does not join the ISR before it has them all.
func (f *session) serveProducerPage(p *Partition, st *event.ReplicaState, maxBytes int) {
	a := event.ReplicaResponse{
		TP: st.TP, Code: event.CodeOffsetNotAvailable, LeaderEpoch: st.LeaderEpoch, Offset: st.Offset,
		LastEpoch: st.LastEpoch, HighWatermark: -1,
	}
	if p.replica.CheckEpoch(st.LeaderEpoch) == event.CodeNone && !p.hasInferiorState() && f.readyBytes < fetchMaxBytes {
		a.Producers = p.Producers().Page(st.LogStart, st.ProducersCursor, maxBytes)
		a.LogStart = p.Log().Start()
		f.readyBytes += len(a.Producers)
	}
	p.clearPositions(f)
	f.queueResult(st, a)
}

func isProducerPage(resp *event.ReplicaResponse) bool {
	return resp.Code == event.CodeOffsetNotAvailable && len(resp.Producers) > 0
}

// applyProducerPage handles a response that has the next page of producer state for follower p.
func (s *Set) applyProducerPage(p *Partition, leaderBrokerEpoch int64, resp *event.ReplicaResponse, out *event.Buf) {
	inherited := s.inheritPage(p, resp.Producers, out)
	switch {
	case inherited:
		out.Hit("shard/producer-page-inherited")
	case s.store.Full():
		// The follower cannot store the page, so it stays out of the ISR. Deleting records may free the space.
		s.followLogStart(p, resp.LogStart, out)
		p.retryAt = s.now + fetchBackoff
	default:
		s.applyFetchResponse(p, leaderBrokerEpoch, resp, out)
	}
}

// inheritPage adds page to the producer state of p. It reports whether that was the next one, and there was space.
func (s *Set) inheritPage(p *Partition, page []byte, out *event.Buf) bool {
	if p.stored.Rebuilding() || s.store.Full() || s.store.AppendCapacity() < int64(len(page)) {
		return false
	}
	return s.store.InheritPage(p.stored, page, out)
}
