package replication

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
)

// heldResponses holds the fetched records that wait for the store. Dropping them would waste the link, and with them
// all later responses in flight. It has at most Config.FetchMemory bytes, or a single response.
type heldResponses struct {
	partitions []*Partition // those with any, oldest first, and members of the ISR before the others
	bytes      int64
}

// heldResponse is a response for one partition, with a copy of its records in one piece.
type heldResponse struct {
	event.ReplicaResponse
	stored            *store.Partition
	leaderBrokerEpoch int64
	bytes             int64 // the memory that it is charged
}

// heldOverhead is charged for each heldResponse besides its records, in bytes.
const heldOverhead = 256

// add keeps a copy of resp for follower p, and reports whether there was memory for it.
func (h *heldResponses) add(p *Partition, leaderBrokerEpoch int64, resp *event.ReplicaResponse, limit int64) bool {
	bytes := recordBytes(resp) + heldOverhead
	if h.bytes > 0 && h.bytes+bytes > limit {
		return false
	}
	x := heldResponse{ReplicaResponse: *resp, stored: p.stored, leaderBrokerEpoch: leaderBrokerEpoch, bytes: bytes}
	x.Producers = nil
	if len(resp.Records) > 0 {
		x.Records = [][]byte{slices.Concat(resp.Records...)}
	}
	if len(p.held) == 0 {
		at := len(h.partitions)
		for !p.catchUp && at > 0 && h.partitions[at-1].catchUp {
			at--
		}
		h.partitions = slices.Insert(h.partitions, at, p)
	}
	p.held = append(p.held, x)
	p.fetcher.heldBytes += bytes
	h.bytes += bytes
	return true
}

// remove drops the first n responses of p.
func (h *heldResponses) remove(p *Partition, n int) {
	if n == 0 {
		return
	}
	for i := range p.held[:n] {
		p.fetcher.heldBytes -= p.held[i].bytes
		h.bytes -= p.held[i].bytes
	}
	p.held = slices.Delete(p.held, 0, n)
	if len(p.held) == 0 {
		p.held = nil
		h.partitions = slices.DeleteFunc(h.partitions, func(q *Partition) bool { return q == p })
	}
	if (h.bytes == 0) != (len(h.partitions) == 0) {
		invariant.Violated("H-30: %d bytes of responses are held for %d partitions", h.bytes, len(h.partitions))
	}
}

// skipAppended makes x the response that the leader would have sent for the current log end of p.
func (x *heldResponse) skipAppended(p *Partition) {
	next, _ := p.replica.NextFetch()
	x.Offset = next.Offset
	x.LastEpoch = next.LastEpoch
	x.stored = p.stored
	for b := x.firstBatch(); b.NextOffset() <= next.Offset; b = x.firstBatch() {
		x.Records[0] = x.Records[0][len(b):]
	}
}

func (x *heldResponse) firstBatch() record.Batch {
	b := record.Batch(x.Records[0])
	return b[:b.Size()]
}

// ResumeAppend appends the fetched records that wait for the store, as far as it admits them. It drops those that are
// obsolete. It reports whether it has appended.
func (s *Set) ResumeAppend(out *event.Buf) (appended bool) {
	for i := 0; i < len(s.held.partitions); {
		p := s.held.partitions[i]
		switch s.admitHeld(p, out) {
		case store.AwaitJournal:
			return appended
		case store.AwaitSegment:
			i++
		case store.NoSpace:
			out.Hit("shard/held-batch-dropped")
			s.dropHeld(p)
		case store.Admitted:
			out.Hit("shard/held-batch-appended")
			s.appendHeld(p, out)
			appended = true
		}
	}
	return appended
}

// admitHeld asks the store to admit the next held batch of p. It returns NoSpace for one that is obsolete too.
func (s *Set) admitHeld(p *Partition, out *event.Buf) store.Admission {
	x := &p.held[0]
	if s.store.State() != store.Ready || p.stored != x.stored || len(p.stored.Damaged()) > 0 ||
		p.replica.Epoch() != x.LeaderEpoch || p.Log().End() != x.Offset {
		return store.NoSpace
	}
	if len(x.Records) == 0 {
		return store.Admitted
	}
	b := x.firstBatch()
	return s.PrepareAppend(p, b, b.MaxTimestamp(), out)
}

// appendHeld applies the first held response of p.
func (s *Set) appendHeld(p *Partition, out *event.Buf) {
	x := p.held[0]
	result := s.applyFetchResponse(p, x.leaderBrokerEpoch, &x.ReplicaResponse, out)
	switch {
	case result == applied:
		s.held.remove(p, 1)
		if len(p.held) == 0 {
			s.chooseFetcher(p, &x.ReplicaResponse, out)
		}
	case result == awaitsStore && p.Log().End() > x.Offset:
		p.held[0].skipAppended(p)
	default:
		s.dropHeld(p)
	}
	s.markPositionChanged(p)
}

// dropHeld makes p fetch its held records again.
func (s *Set) dropHeld(p *Partition) {
	s.held.remove(p, len(p.held))
	p.endStream()
	s.markPositionChanged(p)
}
