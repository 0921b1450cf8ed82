//go:build mutants

package mirroring_test

import (
	"testing"

	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/mirroring"
	"github.com/highwater-log/highwater/sim/world"
)

// Each mutant must violate its checker in one of the first seeds of a scenario, which must pass without it.
func TestMutants_AreKilled(t *testing.T) {
	const budget = 12
	for _, c := range []struct {
		bug      mutant.ID
		scenario mirroring.Scenario
		checker  property.Name
	}{
		{mutant.MirrorForgetsEpoch, mirroring.Truncated, property.MirrorPrefix},
		{mutant.MirrorIgnoresDivergence, mirroring.Truncated, property.MirrorPrefix},
		{mutant.MirrorSkipsDeleted, mirroring.RecordsLost, property.MirrorSkips},
		{mutant.MirrorMissesTombstones, mirroring.TombstoneLost, property.MirrorTombstones},
		{mutant.MirrorSkipsMarkers, mirroring.RecordsLost, property.MirrorTombstones},
		{mutant.MirrorWritable, mirroring.Promoted, property.MirrorReadOnly},
		{mutant.MirrorOffsetsUnclamped, mirroring.Promoted, property.MirrorOffsets},
		{mutant.MirrorRewindsLocal, mirroring.Promoted, property.MirrorOffsets},
		{mutant.MirrorPromotesEarly, mirroring.Promoted, property.PromotionComplete},
		{mutant.MirrorKeepsProducers, mirroring.Forced, property.PromotionWritable},
		{mutant.MirrorLeavesOpen, mirroring.Forced, property.PromotionWritable},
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
