//go:build mutants

package controller

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/mutant"
)

func TestMutants_AreDetected(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for _, m := range mutant.DetectedBy(mutant.ControllerTests) {
		mutant.Enable(m)
		failures := slices.Concat(findDroppedCopies(t), findEarlyCompletions(t), findWrongDefaults(t), findLostState(t),
			findMissedElections(t), findReturnedLeaderships(t), findKeptAccess())
		if len(failures) == 0 {
			t.Errorf("%v has survived: every decision is still right", m)
		}
	}
}
