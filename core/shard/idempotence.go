package shard

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/producer"
	"github.com/highwater-log/highwater/core/store"
)

// newProducers creates the producer state table that the store maintains alongside each log.
func newProducers(event.TP) store.Derived { return producer.New(producer.DefaultLimit) }

// producers returns the idempotent producer state of p.
func (p *partition) producers() *producer.Table { return p.log.Derived().(*producer.Table) }

// duplicateReply returns the result for a batch that is already in the log. It is a full acknowledgement, so it must
// not be sent before the original could be. If the original offset is no longer known, the code says so.
func duplicateReply(p *partition, v producer.Verdict) event.ProducePartitionReply {
	r := successReply(p, v.Base)
	r.Code = v.Code
	return r
}

// maxProducerSnapshot limits the producer state sent to a replica, in bytes. It fits at least 100 producers.
const maxProducerSnapshot = 8 << 10

// producerSnapshot encodes, in at most maxBytes, the producer state for offsets before below. A replica whose log
// starts there needs it to detect duplicates of deleted batches.
func (p *partition) producerSnapshot(below int64, maxBytes int) []byte {
	return p.producers().EncodeBelow(below, min(maxBytes, maxProducerSnapshot))
}
