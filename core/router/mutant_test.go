//go:build mutants

package router

import (
	"testing"

	"github.com/highwater-log/highwater/core/mutant"
)

func TestMutants_BreakRulesOfFetches(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for _, m := range mutant.DetectedBy(mutant.RouterTests) {
		mutant.Enable(m)
		killed := checkStaleImageKeepsPositions(t) != nil
		for _, check := range reuseChecks {
			killed = killed || check(t) != nil
		}
		if !killed {
			t.Errorf("%v has survived", m)
		}
	}
}
