package check

import (
	"cmp"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/sim/ledger"
)

// required returns those of batches that the replica r must not forget.
//
// A producer's window has only its latest batches. If those are truncated, the replica restores the earlier ones from
// a snapshot or from the log. It cannot if retention has deleted them and no snapshot is recent enough
// (docs/internals/design/coordinators.md#producer-state). That is safe, because a producer does not retry a batch after
// it has sent a full window more or changed its epoch. Only batches of this replica's own log can have displaced
// others, and it must have truncated some of them.
func required(r *ledger.Replica, batches []producer.Batch) []producer.Batch {
	return slices.DeleteFunc(slices.Clone(batches), func(b producer.Batch) bool {
		kept, truncated := batchesOf(b.Producer, r.Path), batchesOf(b.Producer, r.Truncated)
		return b.End <= r.Start && len(truncated) > 0 && wasDisplaced(b, slices.Concat(kept, truncated))
	})
}

func batchesOf(id int64, all []*ledger.Batch) (batches []producer.Batch) {
	for _, b := range all {
		if b.Header.ProducerID() == id && b.Header.BaseSequence() >= 0 {
			batches = append(batches, producerBatch(b))
		}
	}
	return batches
}

// wasDisplaced reports whether other batches of the same producer have pushed b out of a window.
func wasDisplaced(b producer.Batch, others []producer.Batch) bool {
	slices.SortStableFunc(others, func(x, y producer.Batch) int { return cmp.Compare(x.Base, y.Base) })
	sequences := map[int32]bool{}
	continuations := map[int32]bool{nextSequence(b): true}
	for _, later := range others {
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
