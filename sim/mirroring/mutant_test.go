//go:build mutants

package mirroring_test

import (
	"testing"

	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/sim/mirroring"
	"github.com/highwater-log/highwater/sim/world"
)

// Each mutant must violate its checker in one of the first seeds of a scenario, which must pass without it.
func TestMutants_AreKilled(t *testing.T) {
	const budget = 12
	for _, c := range []struct {
		bug      mutant.ID
		scenario mirroring.Scenario
		checker  string
	}{
		{mutant.MirrorForgetsEpoch, mirroring.Truncated, "O140"},
		{mutant.MirrorIgnoresDivergence, mirroring.Truncated, "O140"},
		{mutant.MirrorSkipsDeleted, mirroring.RecordsLost, "O141"},
		{mutant.MirrorMissesTombstones, mirroring.TombstoneLost, "O142"},
		{mutant.MirrorSkipsMarkers, mirroring.RecordsLost, "O142"},
		{mutant.MirrorWritable, mirroring.Promoted, "O143"},
		{mutant.MirrorOffsetsUnclamped, mirroring.Promoted, "O144"},
		{mutant.MirrorRewindsLocal, mirroring.Promoted, "O144"},
		{mutant.MirrorPromotesEarly, mirroring.Promoted, "O145"},
		{mutant.MirrorKeepsProducers, mirroring.Forced, "O146"},
		{mutant.MirrorLeavesOpen, mirroring.Forced, "O146"},
	} {
		t.Run(c.bug.String(), func(t *testing.T) {
			for i := range uint64(budget) {
				seed := i*uint64(mirroring.Scenarios) + uint64(c.scenario)
				mutant.Enable(c.bug)
				r := mirroring.Run(seed, world.Options{})
				mutant.Enable(mutant.None)
				if r.Checker != c.checker {
					continue
				}
				if clean := mirroring.Run(seed, world.Options{}); clean.Checker != "" {
					t.Errorf("seed %d fails without the mutant: %s %s", seed, clean.Checker, clean.Text)
				}
				t.Logf("killed by %s in run %d: %s", r.Checker, i+1, r.Text)
				return
			}
			t.Errorf("%s did not fail in %d seeds", c.checker, budget)
		})
	}
}
