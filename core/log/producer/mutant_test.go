//go:build mutants

package producer

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// With the mutant, the fifth most recent batch loses its offset but is still not appended twice.
func TestMutant_DedupWindow(t *testing.T) {
	mutant.Enable(mutant.DedupWindow)
	defer mutant.Enable(mutant.None)
	table := New(1)
	for i := range int32(5) {
		table.Apply(newBatch(7, 0, i, 1, int64(i)))
	}
	if v := table.Check(newBatch(7, 0, 0, 1, 0)); v.Code != event.CodeDuplicateSequence || v.Base != -1 {
		t.Errorf("fifth last: %+v", v)
	}
	if v := table.Check(newBatch(7, 0, 1, 1, 0)); v.Kind != Duplicate || v.Base != 1 {
		t.Errorf("fourth last: %+v", v)
	}
}
