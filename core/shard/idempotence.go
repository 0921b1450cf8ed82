package shard

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/producer"
	"github.com/highwater-log/highwater/core/store"
)

// newTable creates the producer state that the store maintains alongside each log. A leader's unexpired producers are
// the most recently active ones, and at most Limit, so a follower evicts only producers that have expired there. The
// headroom keeps that true while a rolling restart changes the limit.
func (c ProducerConfig) newTable(event.TP) store.Derived { return producer.New(2 * c.Limit) }

// admits reports whether t may take a batch from a producer ID. Evicting another producer to make room would let a
// retry of that producer be appended twice.
func (c ProducerConfig) admits(t *producer.Table, id int64) bool {
	return id < 0 || t.Len() < c.Limit || t.Has(id)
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

// producerSnapshot encodes, in at most maxBytes, the producer state for offsets before below. A replica whose log
// starts there needs it to detect duplicates of deleted batches. It is journaled in one frame, like a batch.
func (s *Shard) producerSnapshot(p *partition, below, maxBytes int64) []byte {
	state, complete := p.producers().EncodeBelow(below, int(maxBytes))
	if !complete {
		s.count.producers.Incomplete++
	}
	return state
}
