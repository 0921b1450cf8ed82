package memory

import (
	"slices"
	"testing"
)

func TestPlan_EvictsBeforeSlowingClients(t *testing.T) {
	const budget = 512 << 20
	for _, cached := range []int64{0, 400 << 20} {
		for live := int64(0); live < 2*budget; live += 50 << 20 {
			l := plan(budget, Usage{Resident: live + cached, Runtime: live, Heap: live, Live: live, Cached: cached})
			if l.Cache > 0 && l.Cache+live+FreeLimit(budget) > budget || l.Cache+live < budget*3/4 ||
				l.Exceeded != (live > budget) || l.Runtime <= live || live < budget*3/4 && l.Runtime > budget {
				t.Errorf("live heap %d, cached %d: %+v", live, cached, l)
			}
		}
	}
}

func TestDivide_ConvergesToFairShares(t *testing.T) {
	sizes := make([]int64, 4)
	for _, c := range []struct{ demand, atLeast []int64 }{
		{[]int64{9000, 0, 0, 0}, []int64{6000, 0, 0, 0}},
		{[]int64{9000, 9000, 200, 0}, []int64{3000, 3000, 200, 0}},
		{[]int64{9000, 9000, 9000, 9000}, []int64{1600, 1600, 1600, 1600}},
	} {
		for range 100 {
			total := int64(0)
			for i, limit := range Divide(6400, sizes) {
				sizes[i], total = min(limit, c.demand[i]), total+limit
			}
			if total > 6400 {
				t.Fatalf("the limits total %d", total)
			}
		}
		if !slices.EqualFunc(sizes, c.atLeast, func(got, want int64) bool { return got >= want }) {
			t.Errorf("demand %v: got %v, want at least %v", c.demand, sizes, c.atLeast)
		}
	}
}
