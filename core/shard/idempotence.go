package shard

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
)

// newTable creates the producer state that the store maintains alongside each log. A leader's unexpired producers are
// the most recently active ones, and at most Limit, so a follower evicts only producers that have expired there. The
// headroom keeps that true while a rolling restart changes the limit.
func (c ProducerConfig) newTable(event.TP) store.Derived {
	t := producer.New(2 * c.Limit)
	t.SetAbortedLimit(cmp.Or(c.AbortedLimit, producer.DefaultAbortedLimit))
	return t
}

// checkProducer applies the producer's rules to a batch or marker. A coordinator fences the batches for its own log.
func checkProducer(p *partition, item *event.ShardProduceItem) producer.Verdict {
	t := p.producers()
	if !item.Internal {
		batch := record.Batch(item.Batch)
		v := t.Check(batch)
		// A producer that returns after a failback has sent the missing batches to the other cluster (ADR 0101).
		if v.Code == event.CodeOutOfOrderSequence && p.precedesTruncation(t.LastOffset(batch.ProducerID())) {
			return producer.Verdict{Kind: producer.Append}
		}
		return v
	}
	if item.Marker != nil {
		if code := t.CheckMarker(*item.Marker); code != event.CodeNone {
			return producer.Verdict{Kind: producer.Reject, Code: code}
		}
	}
	return producer.Verdict{Kind: producer.Append}
}

// producers returns the idempotent producer state of p.
func (p *partition) producers() *producer.Table { return p.log.Derived().(*producer.Table) }

// duplicateReply returns the result for a batch that is already in the log. It is a full acknowledgement, so it must
// not be sent before the original could be. If the original offset is no longer known, the code says so.
func duplicateReply(p *partition, v producer.Verdict) event.ProducePartitionReply {
	r := successReply(p, v.Base)
	r.Code, r.LogAppendTime = v.Code, v.LogAppendTime
	return r
}

// producerSnapshot encodes the first page of the producer state for offsets before below. A replica whose log starts
// there needs it to detect duplicates of deleted batches. Each page is journaled in one frame, like a batch. The
// result is empty, but not nil, if the receiver must ask for all pages later.
func (s *Shard) producerSnapshot(p *partition, below, maxBytes int64) []byte {
	if below > 0 && p.hasInferiorState() {
		return []byte{}
	}
	return p.producers().Page(below, 0, s.cfg.Producers.pageBytes(maxBytes))
}

func (c ProducerConfig) pageBytes(limit int64) int {
	return int(min(limit, cmp.Or(c.PageBytes, limit)))
}

// serveProducerPage responds to a follower that asks for a later page. The request reports no progress, so the
// follower does not join the ISR before it has them all.
func (f *session) serveProducerPage(p *partition, st *event.ReplicaState, maxBytes int) {
	a := event.ReplicaResponse{
		TP: st.TP, Code: event.CodeOffsetNotAvailable, LeaderEpoch: st.LeaderEpoch, Offset: st.Offset,
		LastEpoch: st.LastEpoch, HighWatermark: -1,
	}
	if checkLeader(p, st.LeaderEpoch) == event.CodeNone && !p.hasInferiorState() && f.readyBytes < fetchMaxBytes {
		a.Producers = p.producers().Page(st.LogStart, st.ProducersCursor, maxBytes)
		a.LogStart = p.log.Log().Start()
		f.readyBytes += len(a.Producers)
	}
	p.clearPositions(f)
	f.queueResult(a)
}

func isProducerPage(resp *event.ReplicaResponse) bool {
	return resp.Code == event.CodeOffsetNotAvailable && len(resp.Producers) > 0
}

// inheritPage adds page to the producer state of p. It reports whether that was the next one, and there was space.
func inheritPage(s *store.Store, p *partition, page []byte, out *event.Buf) bool {
	return !p.log.Rebuilding() && !s.Full() && s.AppendCapacity() >= int64(len(page)) && s.InheritPage(p.log, page, out)
}

// maxDescribedProducers is the number of producers after which a shard adds no further partition to a response.
const maxDescribedProducers = 250_000

// describeProducers serves a shard's part of DescribeProducers. Clients retry the partitions that do not fit.
func describeProducers(partitions map[event.TP]*partition, m *event.ShardDescribeProducers) event.Body {
	reply := &event.ShardDescribedProducers{Index: m.Index, Results: make([]event.PartitionProducers, len(m.TP))}
	total := 0
	for i, tp := range m.TP {
		if p, r := partitions[tp], &reply.Results[i]; p == nil || p.log.Rebuilding() || total >= maxDescribedProducers {
			r.Code = event.CodeNotLeaderOrFollower
		} else {
			r.Producers = slices.Collect(p.producers().Describe())
			total += len(r.Producers)
		}
	}
	return reply
}
