package check

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/workload"
)

// dedupWindow is how many recent batches per producer a broker must remember, with their offsets. It equals the
// producer's in-flight limit.
const dedupWindow = 5

// idempotenceChecker checks responses to idempotent producers. A retried batch must get its original offset as long as
// it is one of the last five.
type idempotenceChecker struct {
	producers map[producerKey]*producerState // never iterated
	deleted   []string                       // names from DeleteTopics requests; they may have been reused
}

// producerKey identifies one producer on one partition. A producer uses either topic names or IDs, never both.
type producerKey struct {
	pid       int64
	epoch     int16
	topic     string
	partition int32
}

// producerState records what a producer sent to one partition.
type producerState struct {
	sequences []int32 // sorted base sequences of all batches received, unwrapped
	acked     []ackedBatch
}

// ackedBatch is a batch and its acknowledged base offset.
type ackedBatch struct {
	sequence, count int32
	base            int64
}

// producerOf returns the producer and batch of p. ok is false if the batch is not idempotent or the protocol layer
// rejected it, and for the explorer's batches, which break the sequence on purpose. Package reference checks those.
func producerOf(p *event.ProducePartition) (key producerKey, b record.Batch, ok bool) {
	if p.Rejected != event.CodeNone || len(p.Batch) < record.HeaderSize {
		return key, nil, false
	}
	b = record.Batch(p.Batch)
	topic := p.Name
	if !p.ID.IsZero() {
		topic = p.ID.String()
	}
	return producerKey{b.ProducerID(), b.ProducerEpoch(), topic, p.Partition}, b,
		b.ProducerID() >= 0 && b.ProducerID() < workload.ScratchProducerID
}

// onProduce records the sequence numbers in a request.
func (w *idempotenceChecker) onProduce(req *event.Produce) {
	for i := range req.Partitions {
		key, b, ok := producerOf(&req.Partitions[i])
		if !ok {
			continue
		}
		if w.producers == nil {
			w.producers = map[producerKey]*producerState{}
		}
		s := w.producers[key]
		if s == nil {
			s = &producerState{}
			w.producers[key] = s
		}
		if at, found := slices.BinarySearch(s.sequences, unwrappedSequence(b)); !found {
			s.sequences = slices.Insert(s.sequences, at, unwrappedSequence(b))
		}
	}
}

// onDeleteTopics records names that a new topic may reuse.
func (w *idempotenceChecker) onDeleteTopics(req *event.DeleteTopics) {
	for i := range req.Topics {
		w.deleted = append(w.deleted, req.Topics[i].Name)
	}
}

// onReply checks the response to a request that was passed to onProduce. unclean, if not nil, reports whether an
// unclean election may have discarded the acknowledged batches of a partition.
func (w *idempotenceChecker) onReply(
	req *event.Produce, resp *event.ProduceReply, unclean func(*event.ProducePartition) bool,
) violation {
	for i := range min(len(req.Partitions), len(resp.Partitions)) {
		key, b, ok := producerOf(&req.Partitions[i])
		if s := w.producers[key]; ok && s != nil && req.Acks != 0 {
			lost := slices.Contains(w.deleted, key.topic) || unclean != nil && unclean(&req.Partitions[i])
			if f := s.check(b, &resp.Partitions[i], lost); f != (violation{}) {
				f.text = fmt.Sprintf("%s/%d, producer %d epoch %d: ",
					key.topic, key.partition, key.pid, key.epoch) + f.text
				return f
			}
		}
	}
	return violation{}
}

// check checks the response for one batch. If deleted is set, earlier acknowledgements may belong to a deleted topic
// of the same name, so the offset may change.
func (s *producerState) check(b record.Batch, resp *event.ProducePartitionReply, deleted bool) violation {
	this := ackedBatch{unwrappedSequence(b), b.Count(), resp.BaseOffset}
	switch resp.Code {
	case event.CodeDuplicateSequence:
		at, _ := slices.BinarySearch(s.sequences, this.sequence)
		if later := len(s.sequences) - at - 1; later < dedupWindow {
			return violated(property.Idempotence,
				"batch with sequence %d got DUPLICATE_SEQUENCE_NUMBER, expected its original offset: at most %d "+
					"batches followed it, so it is within the deduplication window", this.sequence, later)
		}
	case event.CodeNone:
		if this.base < 0 {
			return violated(property.Idempotence,
				"batch with sequence %d was acknowledged with a negative offset, expected its base offset",
				this.sequence)
		}
		for _, prev := range s.acked {
			if prev.sequence == this.sequence && prev.count == this.count {
				if prev.base != this.base && deleted {
					s.acked = []ackedBatch{this}
				} else if prev.base != this.base {
					return violated(property.Idempotence,
						"retried batch with sequence %d was acknowledged at offset %d, expected its original offset %d",
						this.sequence, this.base, prev.base)
				}
				return violation{}
			}
		}
		s.acked = append(s.acked, this)
	}
	return violation{}
}

// unwrappedSequence returns the base sequence of b, as a negative number if it is close to wrapping.
func unwrappedSequence(b record.Batch) int32 { return b.BaseSequence() << 1 >> 1 }
