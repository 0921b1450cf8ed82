//go:build mutants

package shard

import (
	"testing"

	"github.com/highwater-log/highwater/core/mutant"
)

func TestMutants_AreFoundByTests(t *testing.T) {
	defer mutant.Enable(mutant.None)
	mutant.Enable(mutant.ResetReportedEarly)
	if err := checkFollowerReset(t); err == nil {
		t.Errorf("mutant %v survived", mutant.ResetReportedEarly)
	} else {
		t.Logf("%v: %v", mutant.ResetReportedEarly, err)
	}
	mutant.Enable(mutant.ReadIgnoresMemory)
	if answeredAboveLimit(t) == 1 {
		t.Errorf("mutant %v survived", mutant.ReadIgnoresMemory)
	}
}
