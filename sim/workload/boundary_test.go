package workload

import (
	"testing"

	"github.com/highwater-log/highwater/linearizability/history"
)

func TestValueSizeFor(t *testing.T) {
	for _, edge := range boundarySizes {
		for size := edge - 1; size <= edge+1; size++ {
			got := len(appendBatch(nil, identity{}, 0, []history.Value{history.NewValue(0, 1)}, valueSizeFor(size)))
			if got != size && got != size-1 {
				t.Errorf("want a batch of %d bytes or one less, got %d", size, got)
			}
		}
	}
}
