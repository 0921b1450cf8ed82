package fault

import (
	"reflect"
	"testing"
)

func TestPlan_NearbyVariesOnlyTheSchedule(t *testing.T) {
	build := func() *Plan {
		return &Plan{
			Header: Header{Seed: 7, Disk: DiskTime{Flush: 1_000_000}},
			Faults: []Fault{{ID: 1, Do: DoKill, Seed: 3, On: Trigger{Point: AtReply, Nth: 1}}},
		}
	}
	p := build()
	seeds, nths := map[uint64]bool{}, map[int]bool{}
	for n := range 50 {
		q := p.Nearby(n)
		if !reflect.DeepEqual(q, p.Nearby(n)) || !reflect.DeepEqual(p, build()) {
			t.Fatalf("variation %d is not repeatable, or modified the plan", n)
		}
		if same := reflect.DeepEqual(p, q); same != (n == 0) {
			t.Errorf("variation %d equals the plan: %v", n, same)
		}
		if f := q.Faults[0]; f.Do != DoKill || f.On.Nth < 1 || f.On.Event != 0 {
			t.Errorf("variation %d has fault %+v, want a kill with a valid count and no fallback", n, f)
		}
		seeds[q.Header.Seed], nths[q.Faults[0].On.Nth] = true, true
	}
	if len(seeds) < 2 || len(nths) < 2 {
		t.Errorf("got seeds %v and trigger counts %v, want both to vary", seeds, nths)
	}
}
