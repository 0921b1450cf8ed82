package regress

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/probe"
	"github.com/highwater-log/highwater/sim/scenario/operator"
	"github.com/highwater-log/highwater/sim/world"
)

var refresh = flag.Bool("refresh", false, "search longer for witnesses, and rewrite the plans that lost theirs")

// Search limits for one plan, in runs.
const (
	testVariations    = 60
	refreshVariations = 600
)

// readPlans returns the plans in a testdata directory, by name.
func readPlans(t *testing.T, dir string) map[string]*fault.Plan {
	t.Helper()
	names, err := filepath.Glob(filepath.Join("testdata", dir, "*.plan"))
	if err != nil {
		t.Fatal(err)
	}
	out := make(map[string]*fault.Plan)
	for _, name := range names {
		f, err := os.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		p, err := fault.Read(f)
		f.Close()
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		out[strings.TrimSuffix(filepath.Base(name), ".plan")] = p
	}
	return out
}

func run(p *fault.Plan) *world.Result {
	return world.Run(p, world.Options{Probes: true, Scenarios: operator.For(p)})
}

// Plans of open bugs must keep failing the same checker, so that the list stays accurate.
func TestPlans_OpenBugsFail(t *testing.T) {
	for name, p := range readPlans(t, "open") {
		if r := run(p); r.Verdict == world.VerdictOK || r.Checker != p.Verdict.Checker {
			t.Errorf("%s: got %s %s, want a violation of %s; if the bug is fixed, move the plan to testdata/bugs",
				name, r.Line(), r.Text, p.Verdict.Checker)
		}
	}
}

func writePlan(t *testing.T, path string, p *fault.Plan) {
	t.Helper()
	var b bytes.Buffer
	if err := fault.Write(&b, p); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, b.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
}

// failWithPlan fails the test and keeps p, which has a failing verdict, for replay.
func failWithPlan(t *testing.T, p *fault.Plan) {
	t.Helper()
	path := filepath.Join(os.TempDir(), "highwater-"+filepath.Base(t.Name())+".plan")
	writePlan(t, path, p)
	t.Fatalf("%s: %s\nto reproduce: highwater sim replay %s", p.Verdict.Checker, p.Verdict.Text, path)
}

// findWitness returns the number of the first variation of p that hits its witness. Every run must pass.
func findWitness(t *testing.T, p *fault.Plan, limit int) (n int, ok bool) {
	t.Helper()
	for n := range limit {
		q := p.Nearby(n)
		r := run(q)
		if r.Verdict != world.VerdictOK {
			failWithPlan(t, r.PlanWithVerdict(q))
		}
		if slices.Contains(r.Probes, p.Header.Witness) {
			return n, true
		}
	}
	return 0, false
}

// The plan of a fixed bug, or a variation of it, must reach the bug's situation and pass. At the short size, this test
// checks only the names of the witnesses.
func TestPlans_ReachTheirBugs(t *testing.T) {
	limit, remedy := testVariations, "run make regress-refresh"
	if *refresh {
		limit, remedy = refreshVariations, "check that the probe is still reachable, or write a focused test instead"
	}
	for name, p := range readPlans(t, "bugs") {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if !slices.Contains(probe.Names, p.Header.Witness) {
				t.Fatalf("witness %q is not a probe: name one on the branch that fixed the bug", p.Header.Witness)
			}
			if !*refresh && !testsize.AtLeast(testsize.CI) {
				return
			}
			n, ok := findWitness(t, p, limit)
			if !ok {
				t.Fatalf("none of %d variations hits %s: %s", limit, p.Header.Witness, remedy)
			}
			t.Logf("variation %d hits %s", n, p.Header.Witness)
			if *refresh && n > 0 {
				q := p.Nearby(n)
				q.Verdict = p.Verdict // describes the original failure
				writePlan(t, filepath.Join("testdata", "bugs", name+".plan"), q)
			}
		})
	}
}

// A probe that an idle broker hits says nothing about a bug.
func TestPlans_IdleRunsMissTheWitness(t *testing.T) {
	testsize.Require(t, testsize.CI, "simulates the cluster of each plan")
	for name, p := range readPlans(t, "bugs") {
		idle := &fault.Plan{Header: p.Header}
		r := world.Run(idle, world.Options{Probes: true, NoCheckers: true, Scenarios: operator.For(idle)})
		if slices.Contains(r.Probes, p.Header.Witness) {
			t.Errorf("%s: %s is hit without any operation or fault; use a more specific probe", name, p.Header.Witness)
		}
	}
}

// At the short size, this test checks only the names of the plans.
func TestPlans_PassWithoutTheirMutant(t *testing.T) {
	plans := readPlans(t, "mutants")
	for _, m := range mutant.All() {
		bug := m.ID
		if p := plans[bug.String()]; p != nil && testsize.AtLeast(testsize.CI) {
			t.Run(bug.String(), func(t *testing.T) {
				t.Parallel()
				if r := run(p); r.Verdict != world.VerdictOK {
					t.Errorf("%s: %s", r.Line(), r.Text)
				}
			})
		}
		delete(plans, bug.String())
	}
	for name := range plans {
		t.Errorf("%s.plan is not named after a mutant", name)
	}
}
