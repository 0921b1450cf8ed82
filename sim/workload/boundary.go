package workload

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/sim/fault"
)

// boundarySizes are batch sizes in bytes at which behavior changes: multiples of the block size, and the values that
// plans use for max.message.bytes.
var boundarySizes = []int{event.BlockSize, 2 * event.BlockSize, 3 * event.BlockSize, 700, 5000, 12000}

// ApplyBoundaries sets the sizes of about half of ops to within one byte of a boundary. It uses its own random
// stream.
func ApplyBoundaries(h *fault.Header, ops []fault.Op) {
	s := fault.NewRand(h.Seed, fault.StreamBoundary, 1).Seq()
	for i := range ops {
		op := &ops[i]
		if s.OneIn(2) {
			continue
		}
		switch op.Do {
		case DoProduce:
			op.Records = 1
			op.Bytes = valueSizeFor(fault.Pick(s, boundarySizes...) + s.Between(-1, 1))
			if s.OneIn(3) {
				op.Records, op.Bytes = fault.Pick(s, 1, 64), 0
			}
		case DoFetch:
			op.MaxBytes = int32(fault.Pick(s, 0, 1, event.BlockSize, 1<<30))
		case DoDeleteRecords:
			op.Percent = fault.Pick(s, 1, 99, 100, 101)
		}
		if s.OneIn(4) {
			op.Pause = 0
		}
	}
}

// valueSizeFor returns the value size that gives a single-record batch the given length, or one byte less if that
// length is impossible.
func valueSizeFor(batch int) int {
	const head = 80 // upper bound on batch and record overhead
	length := func(size int) int {
		return len(appendBatch(nil, identity{}, 0, []history.Value{history.NewValue(0, 1)}, size))
	}
	size := batch - (length(batch-head) - (batch - head))
	for length(size) > batch { // a varint length grew
		size--
	}
	return size
}
