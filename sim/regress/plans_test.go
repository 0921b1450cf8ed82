package regress

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/sim/check"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/world"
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
	return check.Run(p, world.Options{}, check.Options{SearchWindows: true, Recovery: true})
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

// Plans of fixed bugs must pass, as must mutant plans when no mutant is enabled.
func TestPlans_Pass(t *testing.T) {
	for _, dir := range []string{"bugs", "mutants"} {
		for name, p := range readPlans(t, dir) {
			if skipped(dir) {
				continue
			}
			t.Run(dir+"/"+name, func(t *testing.T) {
				r := run(p)
				if r.Verdict != world.VerdictOK {
					t.Fatalf("%s: %s", r.Line(), r.Text)
				}
				if dir == "bugs" && len(r.Stale) > 0 {
					t.Errorf("plan is stale: faults %v no longer fire; record it again or delete it", r.Stale)
				}
			})
		}
	}
}
