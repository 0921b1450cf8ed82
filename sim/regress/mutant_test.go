//go:build mutants

package regress

import (
	"testing"

	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/sim/world"
)

func skipped(dir string) bool { return dir == "mutants" }

// Each mutant that has a plan must fail the checker recorded in that plan.
func TestMutants_AreKilledByTheirPlans(t *testing.T) {
	defer mutant.Enable(mutant.None)
	kept := readPlans(t, "mutants")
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
