//go:build mutants

package shard

import (
	"testing"

	"github.com/highwater-log/highwater/core/mutant"
)

func TestMutants_AreFoundByTests(t *testing.T) {
	defer mutant.Enable(mutant.None)
	mutant.Enable(mutant.CopyUnmade)
	if err := beginAnew(t); err == nil {
		t.Errorf("%v: not found", mutant.CopyUnmade)
	} else {
		t.Logf("%v: %v", mutant.CopyUnmade, err)
	}
}
