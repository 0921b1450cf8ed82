package check

import (
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/producer"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/sim/world"
)

// producerAppends records the batches that any replica has appended for each producer, including those that were
// truncated later. It decides which batches a replica must still recognize.
//
// A producer's window has only its latest batches. If those are truncated, the replica restores the earlier ones from
// a snapshot or from the log. It cannot if retention has deleted them and no snapshot is recent enough (ADR 0029).
// That is safe, because a producer does not retry a batch after it has sent a full window more or changed its epoch.
type producerAppends struct {
	world.NopObserver
	batches map[partitionProducer][]producer.Batch // without repetitions; never iterated
}

type partitionProducer struct {
	tp event.TP
	id int64
}

func (a *producerAppends) add(tp event.TP, b producer.Batch) {
	if a.batches == nil {
		a.batches = map[partitionProducer][]producer.Batch{}
	}
	key := partitionProducer{tp, b.Producer}
	if !slices.Contains(a.batches[key], b) {
		a.batches[key] = append(a.batches[key], b)
	}
}

// required returns the batches that a replica whose log starts at start must not forget.
func (a *producerAppends) required(tp event.TP, start int64, batches []producer.Batch) []producer.Batch {
	return slices.DeleteFunc(slices.Clone(batches), func(b producer.Batch) bool {
		return b.End <= start && a.wasDisplaced(tp, b)
	})
}

// wasDisplaced reports whether later batches of the same producer have pushed b out of a window.
func (a *producerAppends) wasDisplaced(tp event.TP, b producer.Batch) bool {
	sequences := map[int32]bool{}
	continuations := map[int32]bool{nextSequence(b): true}
	for _, later := range a.batches[partitionProducer{tp, b.Producer}] {
		if !sentAfter(later, b) {
			continue
		}
		continues := later.Epoch == b.Epoch && continuations[later.Sequence]
		if continues {
			continuations[nextSequence(later)] = true
		}
		if later.Base < b.End {
			continue // It was appended to a log that lacks b.
		}
		if !continues {
			return true // The batch starts a new window.
		}
		sequences[later.Sequence] = true
	}
	return len(sequences) >= dedupWindow
}

// sentAfter reports whether x follows b in their producer's order. Offsets do not show that: a deposed leader may have
// appended an earlier batch, or b itself, at a higher offset.
func sentAfter(x, b producer.Batch) bool {
	if x.Epoch != b.Epoch {
		return x.Epoch > b.Epoch
	}
	distance := (x.Sequence - nextSequence(b)) & math.MaxInt32 // Sequence numbers wrap.
	return distance <= math.MaxInt32/2
}

// nextSequence returns the sequence number of the batch that follows b.
func nextSequence(b producer.Batch) int32 { return (b.Sequence + int32(b.End-b.Base)) & math.MaxInt32 }

// Appending implements event.Observer.
func (a *producerAppends) Appending(tp event.TP, batch []byte) {
	if b := record.Batch(batch); b.ProducerID() >= 0 && b.BaseSequence() >= 0 {
		a.add(tp, producer.Batch{
			Producer: b.ProducerID(), Epoch: b.ProducerEpoch(), Sequence: b.BaseSequence(),
			Base: b.BaseOffset(), End: b.NextOffset(),
		})
	}
}
