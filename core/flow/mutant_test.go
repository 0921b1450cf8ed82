//go:build mutants

package flow

import (
	"testing"

	"github.com/highwater-log/highwater/core/mutant"
)

func TestMutants_AreFoundByTests(t *testing.T) {
	defer mutant.Enable(mutant.None)
	checks := map[mutant.ID]func() error{
		mutant.BulkCountsTurns: checkEqualBytes, mutant.FetchesStaySmall: checkLongerRoute,
		mutant.ReadDepthKept: checkReadDepth,
	}
	for _, m := range mutant.DetectedBy(mutant.FlowTests) {
		mutant.Enable(m)
		if checks[m] == nil || checks[m]() == nil {
			t.Errorf("mutant %v survived", m)
		}
	}
}
