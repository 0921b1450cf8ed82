//go:build mutants

package regress

import (
	"path/filepath"
	"runtime"
	"testing"

	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/mutation"
	"github.com/highwater-log/highwater/sim/shrink"
	"github.com/highwater-log/highwater/sim/world"
)

const (
	refreshSeeds = 4000 // as in `sim mutants`
	cheapSeeds   = 20   // a mutant that a sweep kills this soon needs no plan
	shrinkRuns   = 40   // enough to drop most irrelevant faults
)

// A mutant's plan, or a variation of it, must kill it. With -refresh, a sweep replaces the plans that do not, and
// adds plans for mutants that take many seeds to kill. A mutant that unit tests must kill may have a plan too.
func TestMutants_AreKilledByTheirPlans(t *testing.T) {
	plans := readPlans(t, "mutants")
	for _, m := range mutant.All() {
		bug := m.ID
		c := mutation.Config{
			From: 1, Jobs: runtime.GOMAXPROCS(0), Run: mutation.Sampled, Enable: mutant.Enable,
			Saved: plans[bug.String()], Replay: mutation.Replay,
		}
		if *refresh && m.Detector == mutant.Simulator {
			c.Seeds = refreshSeeds
		} else if c.Saved == nil {
			continue
		}
		t.Run(bug.String(), func(t *testing.T) {
			out, err := mutation.Run(bug, c)
			if len(out.BaselineFailures) > 0 {
				failWithPlan(t, out.BaselineFailures[0])
			}
			if err != nil || out.Killer == nil {
				t.Fatal(&out, err)
			}
			t.Log(&out)
			if !*refresh || out.Variations <= 1 && out.Seeds <= cheapSeeds {
				return
			}
			p := out.Killer
			if out.Seeds > 0 {
				p = shrinkKiller(t, bug, p)
			}
			writePlan(t, filepath.Join("testdata", "mutants", bug.String()+".plan"), p)
		})
	}
}

func shrinkKiller(t *testing.T, bug mutant.ID, p *fault.Plan) *fault.Plan {
	runs := 0
	mutant.Enable(bug)
	small, _, err := shrink.Shrink(p, shrink.Config{
		Run: func(q *fault.Plan) fault.Verdict {
			runs++
			return *mutation.Sampled(q).PlanWithVerdict(q).Verdict
		},
		Continue: func() bool { return runs < shrinkRuns },
	})
	mutant.Enable(mutant.None)
	if err != nil {
		t.Fatal(err)
	}
	if r := run(small); r.Verdict != world.VerdictOK {
		failWithPlan(t, r.PlanWithVerdict(small))
	}
	return small
}
