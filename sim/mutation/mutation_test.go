package mutation

import (
	"testing"

	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/world"
)

// fakeSim is a simulator that fails chosen seeds, either always or only with a mutant.
type fakeSim struct {
	enabled    mutant.ID
	withMutant map[uint64]string // seed -> failing checker
	always     map[uint64]string
}

func (r *fakeSim) run(p *fault.Plan) *world.Result {
	seed := p.Header.Seed
	checker := r.always[seed]
	if checker == "" && r.enabled != mutant.None {
		checker = r.withMutant[seed]
	}
	if checker == "" {
		return &world.Result{Seed: seed, Verdict: world.VerdictOK}
	}
	return &world.Result{Seed: seed, Verdict: world.VerdictFail, Checker: checker}
}

func (r *fakeSim) config(seeds int) Config {
	return Config{From: 1, Seeds: seeds, Jobs: 4, Run: r.run, Enable: func(c mutant.ID) { r.enabled = c }}
}

func runMutant(t *testing.T, r *fakeSim, seeds int) Outcome {
	t.Helper()
	out, err := Run(mutant.AckBeforeFlush, r.config(seeds))
	if err != nil {
		t.Fatal(err)
	}
	if r.enabled != mutant.None {
		t.Error("the mutant is still enabled after the test")
	}
	return out
}

// The lowest seed with a black-box failure kills the mutant, for any number of jobs. Internal failures are reported
// separately.
func TestRun_KillsAtFirstBlackBoxFailure(t *testing.T) {
	out := runMutant(t, &fakeSim{withMutant: map[uint64]string{3: "J-7", 5: "O22", 9: "O1", 10: "O9"}}, 100)
	want := "ack-before-flush           killed by O1   seeds=9 seed=9 first detected internally by J-7"
	if out.String() != want {
		t.Errorf("got  %s\nwant %s", &out, want)
	}
}

// A seed that also fails without the mutant is reported, and the test continues with the next seed.
func TestRun_ReportsBaselineFailures(t *testing.T) {
	out := runMutant(t, &fakeSim{always: map[uint64]string{4: "O5"}, withMutant: map[uint64]string{4: "O1", 7: "O1"}},
		100)
	if len(out.BaselineFailures) != 1 || out.BaselineFailures[0].Header.Seed != 4 ||
		out.BaselineFailures[0].Verdict.Checker != "O5" {
		t.Errorf("got baseline failures %+v, want only seed 4 with O5", out.BaselineFailures)
	}
	if out.Killer == nil || out.Killer.Header.Seed != 7 || out.Seeds != 7 {
		t.Error(&out)
	}
}

// A baseline failure does not reset the seed budget.
func TestRun_StopsAtSeedBudget(t *testing.T) {
	for _, r := range []*fakeSim{
		{withMutant: map[uint64]string{21: "O1"}},
		{withMutant: map[uint64]string{21: "O1"}, always: map[uint64]string{4: "O5", 20: "O5"}},
	} {
		if out := runMutant(t, r, 20); out.Killer != nil || out.Seeds != 20 ||
			len(out.BaselineFailures) != len(r.always) {
			t.Error(&out)
		}
	}
}

// A variant is correct, so any failure, even of a core assertion, is a false alarm.
func TestRun_AnyVariantFailureCounts(t *testing.T) {
	r := &fakeSim{withMutant: map[uint64]string{3: "J-7"}}
	out, err := Run(mutant.VariantSmallGroups, r.config(100))
	if err != nil || out.Killer == nil || out.Seeds != 3 {
		t.Error(&out, err)
	}
	out, err = Run(mutant.VariantSmallGroups, r.config(2))
	if err != nil || out.Killer != nil {
		t.Error(&out, err)
	}
}

// A mutant that needs disk damage is tested only with seeds that inject some.
func TestRun_SkipsSeedsWithoutDamage(t *testing.T) {
	r := &fakeSim{}
	c := r.config(5)
	c.Run = func(p *fault.Plan) *world.Result {
		if p.Header.Label != fault.LabelDetect {
			t.Errorf("seed %d was run but injects no damage", p.Header.Seed)
		}
		return r.run(p)
	}
	if out, err := Run(mutant.CopyIgnored, c); err != nil || out.Seeds != 5 {
		t.Error(&out, err)
	}
}

func TestRun_TriesSavedPlanBeforeSeeds(t *testing.T) {
	saved := &fault.Plan{Header: fault.Header{Seed: 500}}
	n := 1
	for saved.Nearby(n).Header.Seed == 500 {
		n++
	}
	type failures = map[uint64]string
	for _, tc := range []struct {
		name                        string
		sim                         fakeSim
		variations, seeds, baseline int
	}{
		{"exact", fakeSim{withMutant: failures{500: "O1", 3: "O1"}}, 1, 0, 0},
		{"variation", fakeSim{withMutant: failures{saved.Nearby(n).Header.Seed: "O1"}}, n + 1, 0, 0},
		{"internal failure only", fakeSim{withMutant: failures{500: "J-7", 3: "O1"}}, savedVariations, 3, 0},
		{"baseline failure", fakeSim{always: failures{500: "O1"}, withMutant: failures{3: "O1"}}, 1, 3, 1},
	} {
		c := tc.sim.config(10)
		c.Saved = saved
		out, err := Run(mutant.AckBeforeFlush, c)
		if err != nil || out.Killer == nil || out.Variations != tc.variations || out.Seeds != tc.seeds ||
			len(out.BaselineFailures) != tc.baseline {
			t.Errorf("%s: got %+v, %v", tc.name, out, err)
		}
	}
}
