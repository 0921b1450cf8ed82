package kafka

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
)

// ProduceRequest is a decoded Produce request (versions 3 to 13), with the topic list that the response must echo.
// Its batches alias the request body.
//
// Most requests have a single partition, which is stored inline without allocating.
type ProduceRequest struct {
	event.Produce
	// Topics is in request order. Each entry covers the next ProduceTopic.Partitions elements of Produce.Partitions.
	Topics []ProduceTopic

	onePartition [1]event.ProducePartition
	oneTopic     [1]ProduceTopic
}

// ProduceTopic is one topic of a Produce request, identified by name up to version 12 and by ID from 13 (KIP-516).
type ProduceTopic struct {
	Name       string
	ID         event.UUID
	Partitions int
}

// Memory charged per decoded element in bytes, excluding aliased data. These must match the Produce schema.
const (
	produceTopicCost     = 72
	producePartitionCost = 200
)

// topicIDVersion is the first Produce version that uses topic IDs (KIP-516).
const topicIDVersion = 13

// Decode decodes a Produce request body, in one pass if it has a single partition. It applies the same checks as
// Check before allocating, and returns the same errors. r is invalid after an error. Tests compare the result with
// Check and kmsg.
//
//	transactional_id acks timeout_ms [topic: name or id [partition: index records]]    plus tags from v9
func (r *ProduceRequest) Decode(h Header, body []byte, names *Interner) error {
	r.Topics, r.Partitions = r.oneTopic[:0], r.onePartition[:0]
	topics, partitions, err := r.scan(h, body, names)
	if err == nil && (topics > cap(r.Topics) || partitions > cap(r.Partitions)) {
		// The first pass validated and counted the elements, so it is now safe to allocate.
		r.oneTopic, r.onePartition = [1]ProduceTopic{}, [1]event.ProducePartition{}
		r.Topics, r.Partitions = make([]ProduceTopic, 0, topics), make([]event.ProducePartition, 0, partitions)
		_, _, err = r.scan(h, body, names)
	}
	if err != nil {
		return fmt.Errorf("request body: %w", err)
	}
	return nil
}

// scan reads the body once. It counts all topics and partitions, but stores only those that fit r's capacity.
func (r *ProduceRequest) scan(h Header, body []byte, names *Interner) (topics, partitions int, err error) {
	w := newScanner(h, body)
	id := w.str(true)
	w.charge(costPointer + len(id))
	r.Txn = nil
	if len(id) > 0 && w.err == nil {
		r.Txn = &event.ProduceTxn{ID: event.TransactionalID(id), Add: h.Version >= 12, Abortable: h.Version >= 11}
	}
	r.Acks = w.int16()
	r.TimeoutMs = max(w.int32(), 0)
	topics = w.arrayLen(w.minProduceTopic(), produceTopicCost, false)
	for i := 0; i < topics && w.err == nil; i++ {
		partitions += r.readTopic(&w, names)
	}
	r.Restore = w.readProduceTags()
	return topics, partitions, w.err
}

// readTopic reads one topic and returns its partition count.
func (r *ProduceRequest) readTopic(w *scanner, names *Interner) int {
	var t ProduceTopic
	if w.version >= topicIDVersion {
		copy(t.ID[:], w.span(len(t.ID)))
	} else {
		name := w.str(false)
		w.charge(len(name))
		if w.err == nil && len(r.Topics) < cap(r.Topics) {
			t.Name = names.Intern(name)
		}
	}
	t.Partitions = w.arrayLen(w.minProducePartition(), producePartitionCost, false)
	for i := 0; i < t.Partitions && w.err == nil; i++ {
		p := event.ProducePartition{Name: t.Name, ID: t.ID, Partition: w.int32(), Batch: w.nullBytes()}
		w.skipTags()
		if len(r.Partitions) < cap(r.Partitions) {
			r.Partitions = append(r.Partitions, p)
		}
	}
	w.skipTags()
	if len(r.Topics) < cap(r.Topics) {
		r.Topics = append(r.Topics, t)
	}
	return t.Partitions
}

// minProduceTopic returns the minimum encoded size of a topic: name or ID, count, and tags from version 9.
func (w *scanner) minProduceTopic() int {
	switch {
	case w.version >= topicIDVersion:
		return 16 + 1 + 1
	case w.flexible:
		return 1 + 1 + 1
	}
	return 2 + 4
}

// minProducePartition returns the minimum encoded size of a partition: index, length, and tags from version 9.
func (w *scanner) minProducePartition() int {
	if w.flexible {
		return 4 + 1 + 1
	}
	return 4 + 4
}
