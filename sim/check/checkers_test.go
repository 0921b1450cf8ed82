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

// profileSeeds returns the number of seeds for each profile. Sweeps run many more.
func profileSeeds() uint64 {
	if os.Getenv("HIGHWATER_NIGHTLY") != "" {
		return 4
	}
	return 1
}

func TestRun_EveryProfilePasses(t *testing.T) {
	for i, profile := range fault.Profiles() {
		if profile == fault.Mixed || profile == fault.Mirror {
			continue // the first repeats other profiles, and package mirroring runs the second
		}
		t.Run(profile, func(t *testing.T) {
			seeds := seedCount(profileSeeds())
			if p, _ := fault.ProfileOf(0, profile); p.Compacted || p.Groups {
				seeds = min(seeds, 4) // these runs are several times longer
			}
			for n := range seeds {
				seed := uint64(i)*seeds + n // equal seeds would give all profiles the same topics and sizes
				r := Run(plan(t, seed, profile), world.Options{}, Options{SearchWindows: true, Recovery: true})
				if r.Verdict != world.VerdictOK || r.Text != "" {
					t.Errorf("%s: %s", r.Line(), r.Text)
				}
			}
		})
	}
}
