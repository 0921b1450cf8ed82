package mutation

import (
	"testing"

	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/world"
)

// rig is a simulator that fails the seeds it is told to, with the bug or always.
type rig struct {
	planted mutant.ID
	with    map[uint64]string // seed -> oracle, where a bug is planted
	always  map[uint64]string
}

func (r *rig) run(p *fault.Plan) *world.Result {
	seed := p.Header.Seed
	oracle := r.always[seed]
	if oracle == "" && r.planted != mutant.None {
		oracle = r.with[seed]
	}
	if oracle == "" {
		return &world.Result{Seed: seed, Verdict: world.VerdictOK}
	}
	return &world.Result{Seed: seed, Verdict: world.VerdictFail, Checker: oracle}
}

func (r *rig) config(seeds int) Config {
	return Config{From: 1, Seeds: seeds, Jobs: 4, Run: r.run, Plant: func(c mutant.ID) { r.planted = c }}
}

func hunted(t *testing.T, r *rig, seeds int) Outcome {
	t.Helper()
	out, err := For(mutant.AckBeforeFlush, r.config(seeds))
	if err != nil {
		t.Fatal(err)
	}
	if r.planted != mutant.None {
		t.Error("a bug is still planted")
	}
	return out
}

// The first seed in order that a black-box judge fails is the kill, whatever the number of workers; laws inside are told beside.
func TestFor_KillsAtTheFirstSeedThatAClientCouldHaveSeen(t *testing.T) {
	out := hunted(t, &rig{with: map[uint64]string{3: "J-7", 5: "O22", 9: "O1", 10: "O9"}}, 100)
	if want := "ack-before-flush           killed by O1   seeds=9 seed=9 noticed inside by J-7"; out.String() != want {
		t.Errorf("got  %s\nwant %s", &out, want)
	}
}

// A seed that fails without the bug is a finding, and the hunt goes on behind it.
func TestFor_TellsWhatNobodyPlanted(t *testing.T) {
	out := hunted(t, &rig{always: map[uint64]string{4: "O5"}, with: map[uint64]string{4: "O1", 7: "O1"}}, 100)
	if len(out.Unsound) != 1 || out.Unsound[0].Header.Seed != 4 || out.Unsound[0].Verdict.Checker != "O5" {
		t.Errorf("unsound: %+v", out.Unsound)
	}
	if out.Killer == nil || out.Killer.Header.Seed != 7 || out.Seeds != 7 {
		t.Error(&out)
	}
}

// The budget is seeds, those behind an unsound one included.
func TestFor_EndsWithItsSeeds(t *testing.T) {
	for _, r := range []*rig{
		{with: map[uint64]string{21: "O1"}},
		{with: map[uint64]string{21: "O1"}, always: map[uint64]string{4: "O5", 20: "O5"}},
	} {
		if out := hunted(t, r, 20); out.Killer != nil || out.Seeds != 20 || len(out.Unsound) != len(r.always) {
			t.Error(&out)
		}
	}
}

// A variant is right: whoever objects to it gives a false alarm, a law inside the core as well.
func TestFor_LetsNobodyObjectToAVariant(t *testing.T) {
	r := &rig{with: map[uint64]string{3: "J-7"}}
	out, err := For(mutant.VariantSmallGroups, r.config(100))
	if err != nil || out.Killer == nil || out.Seeds != 3 {
		t.Error(&out, err)
	}
	if out, err = For(mutant.VariantSmallGroups, r.config(2)); err != nil || out.Killer != nil {
		t.Error(&out, err)
	}
}

// A bug that shows on a damaged disk only is hunted on the seeds that damage one.
func TestFor_LeavesOutSeedsWithoutDamage(t *testing.T) {
	r := &rig{}
	c := r.config(5)
	c.Run = func(p *fault.Plan) *world.Result {
		if p.Header.Label != fault.LabelDetect {
			t.Errorf("seed %d damages nothing", p.Header.Seed)
		}
		return r.run(p)
	}
	if out, err := For(mutant.CopyIgnored, c); err != nil || out.Seeds != 5 {
		t.Error(&out, err)
	}
}
