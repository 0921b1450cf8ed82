package recent

import (
	"slices"
	"testing"
)

func TestList_IsBounded(t *testing.T) {
	var r List[int]
	for i := range 3 * maxKept {
		r.Add(i)
		if len(r.Since(0)) > maxKept || !slices.Equal(r.Since(i), []int{i}) || r.Total != i+1 {
			t.Fatalf("event %d: total %d, %d kept, new %v", i, r.Total, len(r.Latest), r.Since(i))
		}
	}
}
