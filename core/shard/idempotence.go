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
	t := p.Producers()
	if !item.Internal {
		batch := record.Batch(item.Batch)
		v := t.Check(batch)
		// A producer that returns after a failback has sent the missing batches to the other cluster.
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

// duplicateReply returns the result for a batch that is already in the log. It is a full acknowledgement, so it must
// not be sent before the original could be. If the original offset is no longer known, the code says so.
func duplicateReply(p *partition, v producer.Verdict) event.ProducePartitionReply {
	r := successReply(p, v.Base)
	r.Code, r.LogAppendTime = v.Code, v.LogAppendTime
	return r
}

// maxDescribedProducers is the number of producers after which a shard adds no further partition to a response.
const maxDescribedProducers = 250_000

// describeProducers serves a shard's part of DescribeProducers. Clients retry the partitions that do not fit.
func describeProducers(partitions map[event.TP]*partition, m *event.ShardDescribeProducers) event.Body {
	reply := &event.ShardDescribedProducers{Index: m.Index, Results: make([]event.PartitionProducers, len(m.TP))}
	total := 0
	for i, tp := range m.TP {
		p, r := partitions[tp], &reply.Results[i]
		if p == nil || p.Stored().Rebuilding() || total >= maxDescribedProducers {
			r.Code = event.CodeNotLeaderOrFollower
		} else {
			r.Producers = slices.Collect(p.Producers().Describe())
			total += len(r.Producers)
		}
	}
	return reply
}
