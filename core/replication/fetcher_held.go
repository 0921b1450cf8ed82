package replication

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
)

// heldBatch is a fetched batch that is larger than a journal frame and waits for the store. Fetching it again would be
// expensive. A Set holds at most one, and does not fetch its partition meanwhile.
type heldBatch struct {
	p                 *Partition
	stored            *store.Partition
	leaderBrokerEpoch int64
	response          event.ReplicaResponse // as if the leader had sent only this batch
}

// holdBatch copies b, which is the next batch for p in resp.
func holdBatch(p *Partition, leaderBrokerEpoch int64, resp *event.ReplicaResponse, b record.Batch) *heldBatch {
	h := &heldBatch{p: p, stored: p.stored, leaderBrokerEpoch: leaderBrokerEpoch, response: *resp}
	next, _ := p.replica.NextFetch()
	h.response.Offset = next.Offset
	h.response.LastEpoch = next.LastEpoch
	h.response.Records = [][]byte{slices.Clone(b)}
	h.response.Producers = nil
	return h
}

// isFor reports whether h, which may be nil, belongs to p.
func (h *heldBatch) isFor(p *Partition) bool { return h != nil && h.p == p }

// ResumeAppend appends the fetched batch that waits for the store, if there is one and the store admits it. It drops a
// batch that is obsolete. It reports whether it has appended.
func (s *Set) ResumeAppend(out *event.Buf) bool {
	h := s.held
	if h == nil {
		return false
	}
	p, b := h.p, record.Batch(h.response.Records[0])
	if s.store.State() != store.Ready || p.fetcher == nil || p.stored != h.stored || len(p.stored.Damaged()) > 0 ||
		p.replica.Epoch() != h.response.LeaderEpoch || p.Log().End() != h.response.Offset {
		s.held = nil
		return false
	}
	admission := s.store.PrepareAppend(s.now, p.stored, len(b), b.MaxTimestamp(), out)
	switch admission {
	case store.NoSpace:
		s.held = nil
	case store.Admitted:
		out.Hit("shard/held-batch-appended")
		s.held = nil
		p.retryAt = 0
		s.applyFetchResponse(p, h.leaderBrokerEpoch, &h.response, out)
		s.markPositionChanged(p)
		return true
	}
	return false
}
