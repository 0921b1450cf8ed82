package shard

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
)

// heldBatch is a fetched batch that is larger than a journal frame and waits for the store. Fetching it again would be
// expensive. A shard holds at most one, and does not fetch its partition meanwhile.
type heldBatch struct {
	p                 *partition
	log               *store.Partition
	leaderBrokerEpoch int64
	response          event.ReplicaResponse // as if the leader had sent only this batch
}

// holdBatch copies b, which is the next batch for p in resp.
func holdBatch(p *partition, leaderBrokerEpoch int64, resp *event.ReplicaResponse, b record.Batch) *heldBatch {
	h := &heldBatch{p: p, log: p.log, leaderBrokerEpoch: leaderBrokerEpoch, response: *resp}
	next, _ := p.replica.NextFetch()
	h.response.Offset, h.response.LastEpoch = next.Offset, next.LastEpoch
	h.response.Records, h.response.Producers = [][]byte{slices.Clone(b)}, nil
	return h
}

// isFor reports whether h, which may be nil, belongs to p.
func (h *heldBatch) isFor(p *partition) bool { return h != nil && h.p == p }

// resume appends the batch if the store is ready, or drops it if it is obsolete. It reports whether it appended.
func (h *heldBatch) resume(s *Shard, out *event.Buf) bool {
	p, b := h.p, record.Batch(h.response.Records[0])
	if s.store.State() != store.Ready || p.fetcher == nil || p.log != h.log || len(p.log.Damaged()) > 0 ||
		p.replica.Epoch() != h.response.LeaderEpoch || p.log.Log().End() != h.response.Offset {
		s.held = nil
		return false
	}
	switch s.store.PrepareAppend(s.now, p.log, len(b), b.MaxTimestamp(), out) {
	case store.NoSpace:
		s.held = nil
	case store.Admitted:
		out.Hit("shard/held-batch-appended")
		s.held, p.retryAt = nil, 0
		s.applyFetchResponse(p, h.leaderBrokerEpoch, &h.response, out)
		s.markPositionChanged(p)
		return true
	}
	return false
}
