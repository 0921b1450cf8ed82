package check

import (
	"os"
	"strconv"
	"testing"

	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/world"
)

func plan(t testing.TB, seed uint64, profile string) *fault.Plan {
	p, err := world.Generate(seed, profile)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// seedCount returns how many seeds to run: HIGHWATER_SEEDS if set, a third of n with -short, and otherwise n.
func seedCount(n uint64) uint64 {
	if more, err := strconv.ParseUint(os.Getenv("HIGHWATER_SEEDS"), 10, 64); err == nil {
		return more
	}
	if testing.Short() {
		return (n + 2) / 3
	}
	return n
}

func TestRun_EveryProfilePasses(t *testing.T) {
	for _, profile := range fault.Profiles() {
		if profile == fault.Mixed || profile == fault.Mirror {
			continue // the first repeats other profiles, and package mirroring runs the second
		}
		t.Run(profile, func(t *testing.T) {
			seeds := seedCount(4)
			if p, _ := fault.ProfileOf(0, profile); p.Compacted || p.Groups {
				seeds = min(seeds, 4) // these runs are several times longer
			}
			for seed := range seeds {
				r := Run(plan(t, seed, profile), world.Options{}, Options{SearchWindows: true, Recovery: true})
				if r.Verdict != world.VerdictOK || r.Text != "" {
					t.Errorf("%s: %s", r.Line(), r.Text)
				}
			}
		})
	}
}
