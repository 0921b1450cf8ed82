package check

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/check/external"
	"github.com/highwater-log/highwater/sim/cluster"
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
	now       uint64                         // event number of the response being checked
	cl        *cluster.Cluster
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
	at              uint64 // event number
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

// onReply checks a node's response to a request that was passed to onProduce.
func (w *idempotenceChecker) onReply(node int, req *event.Produce, resp *event.ProduceReply) violation {
	for i := range min(len(req.Partitions), len(resp.Partitions)) {
		key, b, ok := producerOf(&req.Partitions[i])
		if s := w.producers[key]; ok && s != nil && req.Acks != 0 {
			this := ackedBatch{unwrappedSequence(b), b.Count(), resp.Partitions[i].BaseOffset, w.now}
			w.cl.Count(property.Idempotence)
			f, prev := s.check(this, resp.Partitions[i].Code)
			if f == (violation{}) {
				continue
			}
			f.Text = fmt.Sprintf("%s/%d, producer %d epoch %d: ", key.topic, key.partition, key.pid, key.epoch) + f.Text
			if prev == nil {
				return f
			}
			if slices.Contains(w.deleted, key.topic) {
				s.acked = []ackedBatch{this} // The earlier acknowledgements may belong to a deleted topic.
			} else if w.reportMoved(node, &req.Partitions[i], &resp.Partitions[i], prev, f) {
				*prev = this
			} else {
				return f
			}
		}
	}
	return violation{}
}

// reportMoved reports f, a retry of original that has got another offset, and returns whether it was waived.
func (w *idempotenceChecker) reportMoved(
	node int, p *event.ProducePartition, got *event.ProducePartitionReply, original *ackedBatch, f violation,
) bool {
	if w.cl == nil {
		return false
	}
	r, next := external.ReplicaOn(w.cl, node, p.Name, p.ID, p.Partition), original.base+int64(original.count)
	return r != nil &&
		report(w.cl, f, r.Partition.RetryLoss(original.base, next, got.BaseOffset, got.LogStart, original.at)...)
}

// check checks the response for one batch. If that has moved, it also returns the earlier acknowledgement.
func (s *producerState) check(this ackedBatch, code event.Code) (violation, *ackedBatch) {
	switch code {
	case event.CodeDuplicateSequence:
		at, _ := slices.BinarySearch(s.sequences, this.sequence)
		if later := len(s.sequences) - at - 1; later < dedupWindow {
			return violated(property.Idempotence,
				"batch with sequence %d got DUPLICATE_SEQUENCE_NUMBER, expected its original offset: at most %d "+
					"batches followed it, so it is within the deduplication window", this.sequence, later), nil
		}
	case event.CodeNone:
		if this.base < 0 {
			return violated(property.Idempotence,
				"batch with sequence %d was acknowledged with a negative offset, expected its base offset",
				this.sequence), nil
		}
		at := slices.IndexFunc(s.acked, func(x ackedBatch) bool {
			return x.sequence == this.sequence && x.count == this.count
		})
		if at < 0 {
			s.acked = append(s.acked, this)
		} else if prev := &s.acked[at]; prev.base != this.base {
			return violated(property.Idempotence,
				"retried batch with sequence %d was acknowledged at offset %d, expected its original offset %d",
				this.sequence, this.base, prev.base), prev
		}
	}
	return violation{}, nil
}

// unwrappedSequence returns the base sequence of b, as a negative number if it is close to wrapping.
func unwrappedSequence(b record.Batch) int32 { return b.BaseSequence() << 1 >> 1 }
