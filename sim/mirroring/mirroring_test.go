package mirroring_test

import (
	"flag"
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/sim/mirroring"
)

var (
	first = flag.Uint64("first", 0, "the first seed")
	seeds = flag.Uint64("seeds", uint64(mirroring.Scenarios), "the number of seeds")
)

func TestSeeds(t *testing.T) {
	var total mirroring.Result
	for seed := *first; seed < *first+*seeds; seed++ {
		r := mirroring.Run(seed)
		if r.Checker != "" {
			t.Errorf("seed %d (%s): %s %s\nreplay: go test ./sim/mirroring -run Seeds -first %d -seeds 1",
				seed, r.Scenario, r.Checker, r.Text, seed)
		} else if r.Records == 0 {
			t.Errorf("seed %d (%s) compared no records", seed, r.Scenario)
		}
		total.Records, total.Faults, total.Simulated = total.Records+r.Records, total.Faults+r.Faults,
			total.Simulated+r.Simulated
	}
	fmt.Printf("mirror: %d seeds, %d faults, %d records compared, %d simulated seconds\n",
		*seeds, total.Faults, total.Records, total.Simulated/1e9)
}

func TestRun_IsDeterministic(t *testing.T) {
	if a, b := mirroring.Run(uint64(mirroring.Forced)), mirroring.Run(uint64(mirroring.Forced)); a != b {
		t.Errorf("two runs of one seed gave %+v and %+v", a, b)
	}
}
