//go:build mutants

package controller

import (
	"testing"

	"github.com/highwater-log/highwater/core/mutant"
)

func TestMutants_DropALastCopy(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for _, m := range mutant.DetectedBy(mutant.ControllerTests) {
		mutant.Enable(m)
		if len(findDroppedCopies(t)) == 0 {
			t.Errorf("%v has survived: every reassignment is still rejected", m)
		}
	}
}
