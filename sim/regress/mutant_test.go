//go:build mutants

package regress

import (
	"testing"

	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/sim/world"
)

func skipped(folder string) bool { return folder == "mutants" }

// TestMutants_AreKilledByTheirPlans plants each bug that has a plan, and demands the verdict that the plan was kept for.
func TestMutants_AreKilledByTheirPlans(t *testing.T) {
	defer mutant.Enable(mutant.None)
	kept := plans(t, "mutants")
	for c := mutant.None + 1; c < mutant.Count; c++ {
		p := kept[c.String()]
		if p == nil {
			continue
		}
		mutant.Enable(c)
		if r := run(p); r.Verdict == world.VerdictOK || r.Checker != p.Verdict.Checker {
			t.Errorf("%s: %s %s, want a violation of %s", c, r.Line(), r.Text, p.Verdict.Checker)
		}
	}
}
