//go:build mutants

package capacity

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/mutant"
)

func TestMutants_AreFoundByDemotions(t *testing.T) {
	cases := map[mutant.ID]string{
		mutant.ProbeUnpadded:       "black-hole",
		mutant.ObserverDropsLeader: "stalled-observer",
		mutant.PausesForgotten:     "pauses",
		mutant.SlowLinksIgnored:    "slow-link",
		mutant.SlowControllerStays: "slow-link",
	}
	run := func(t *testing.T, m mutant.ID) error {
		if m == mutant.LaggingBrokerRestored {
			return runRecovery(t)
		}
		i := slices.IndexFunc(demotionCases, func(d demotionCase) bool { return d.name == cases[m] })
		return demotionCases[i].run(t, m == mutant.SlowControllerStays)
	}
	for _, m := range mutant.DetectedBy(mutant.DemotionTests) {
		t.Run(m.String(), func(t *testing.T) {
			defer mutant.Enable(mutant.None)
			mutant.Enable(m)
			err := run(t, m)
			if err == nil {
				t.Fatal("the mutant has survived")
			}
			t.Logf("found: %v", err)
		})
	}
}

func TestMutants_MissTargets(t *testing.T) {
	scenarios := map[mutant.ID]scenario{
		mutant.BulkIgnoresOtherTraffic: {run: beside(history(16), 80*mB, 15*second)},
		mutant.GrowthCountsAsBulk:      {setup: halfTold, run: toldHalf},
		mutant.BusyDiskBlamed:          {setup: slowDisks, run: hotPartition(3, 4, 5)},
		mutant.LongerRouteBlamed:       {setup: fastLinks, run: longerRoute},
		mutant.PeakWorkForgotten:       {run: unevenLoad(false)},
		mutant.BurstsLookSlow:          {run: burstsAfterOverload},
	}
	for _, m := range mutant.DetectedBy(mutant.CapacityTests) {
		t.Run(m.String(), func(t *testing.T) {
			defer mutant.Enable(mutant.None)
			mutant.Enable(m)
			c, found := newCluster(t, scenarios[m].setup), false
			c.missed = func(format string, args ...any) {
				t.Logf(format, args...)
				found = true
			}
			scenarios[m].run(c)
			if !found {
				t.Error("the scenario meets every target, want the mutant to miss one")
			}
		})
	}
}
