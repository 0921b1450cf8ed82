package shard

import (
	"slices"
	"testing"
)

func TestRecent_IsBounded(t *testing.T) {
	var r Recent[int]
	for i := range 3 * maxRecent {
		r.add(i)
		if len(r.Since(0)) > maxRecent || !slices.Equal(r.Since(i), []int{i}) || r.Total != i+1 {
			t.Fatalf("event %d: total %d, %d kept, new %v", i, r.Total, len(r.Latest), r.Since(i))
		}
	}
}
