package mutation

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/world"
)

// failures maps a seed to the property that it violates.
type failures map[uint64]property.Name

// fakeSim is a simulator that fails chosen seeds, either always or only with a mutant.
type fakeSim struct {
	enabled    mutant.ID
	withMutant failures
	always     failures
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
	out := runMutant(t, &fakeSim{withMutant: failures{3: "assertion-J-7", 5: property.RepeatableRecovery,
		9: property.LostRecord, 10: property.DurableBeforeAck}}, 100)
	want := "ack-before-flush           killed by lost-record seeds=9 seed=9 first detected internally by assertion-J-7"
	if out.String() != want {
		t.Errorf("got  %s\nwant %s", &out, want)
	}
}

// A seed that also fails without the mutant is reported, and the test continues with the next seed.
func TestRun_ReportsBaselineFailures(t *testing.T) {
	out := runMutant(t, &fakeSim{always: failures{4: property.StableOffsets},
		withMutant: failures{4: property.LostRecord, 7: property.LostRecord}},
		100)
	if len(out.BaselineFailures) != 1 || out.BaselineFailures[0].Header.Seed != 4 ||
		out.BaselineFailures[0].Verdict.Checker != property.StableOffsets {
		t.Errorf("got baseline failures %+v, want only seed 4 with stable-offsets", out.BaselineFailures)
	}
	if out.Killer == nil || out.Killer.Header.Seed != 7 || out.Seeds != 7 {
		t.Error(&out)
	}
}

// A baseline failure does not reset the seed budget.
func TestRun_StopsAtSeedBudget(t *testing.T) {
	for _, r := range []*fakeSim{
		{withMutant: failures{21: property.LostRecord}},
		{withMutant: failures{21: property.LostRecord}, always: failures{4: property.StableOffsets,
			20: property.StableOffsets}},
	} {
		if out := runMutant(t, r, 20); out.Killer != nil || out.Seeds != 20 ||
			len(out.BaselineFailures) != len(r.always) {
			t.Error(&out)
		}
	}
}

// A variant is correct, so any failure, even of a core assertion, is a false alarm.
func TestRun_AnyVariantFailureCounts(t *testing.T) {
	r := &fakeSim{withMutant: failures{3: "assertion-J-7"}}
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
	for _, tc := range []struct {
		name                        string
		sim                         fakeSim
		variations, seeds, baseline int
	}{
		{"exact", fakeSim{withMutant: failures{500: property.LostRecord, 3: property.LostRecord}}, 1, 0, 0},
		{"variation", fakeSim{withMutant: failures{saved.Nearby(n).Header.Seed: property.LostRecord}}, n + 1, 0, 0},
		{"internal failure only", fakeSim{withMutant: failures{500: "assertion-J-7", 3: property.LostRecord}},
			savedVariations, 3, 0},
		{"baseline failure", fakeSim{always: failures{500: property.LostRecord},
			withMutant: failures{3: property.LostRecord}}, 1, 3, 1},
	} {
		c := tc.sim.config(10)
		c.Saved = saved
		c.Replay = func(p *fault.Plan, _ bool) *world.Result { return tc.sim.run(p) }
		out, err := Run(mutant.AckBeforeFlush, c)
		if err != nil || out.Killer == nil || out.Variations != tc.variations || out.Seeds != tc.seeds ||
			len(out.BaselineFailures) != tc.baseline {
			t.Errorf("%s: got %+v, %v", tc.name, out, err)
		}
	}
}

func TestRun_SavedPlanKillsWithOrWithoutExpensiveCheckers(t *testing.T) {
	for _, needed := range []bool{false, true} {
		kills := &fakeSim{withMutant: failures{500: property.LostRecord}}
		c := kills.config(0)
		c.Saved = &fault.Plan{Header: fault.Header{Seed: 500}}
		c.Replay = func(p *fault.Plan, expensive bool) *world.Result {
			if expensive != needed {
				return &world.Result{Verdict: world.VerdictFail, Checker: property.RepeatableRecovery}
			}
			return kills.run(p)
		}
		if out, err := Run(mutant.AckBeforeFlush, c); err != nil || out.Killer == nil || out.Variations != 1 {
			t.Errorf("the kill needs expensive=%t: got %+v, %v", needed, out, err)
		}
	}
}

func TestMutants_NameValidProfiles(t *testing.T) {
	for _, m := range mutant.All() {
		if m.Profile != "" && !slices.Contains(fault.Profiles(), m.Profile) {
			t.Errorf("mutant %s has the profile %q, want one of %q", m.Name, m.Profile, fault.Profiles())
		}
	}
}
