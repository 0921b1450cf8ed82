//go:build mutants

package replica

import (
	"os"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/golden"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/rand"
)

// try runs the walk of a seed and reports how it failed: by a law of the tests, or of the code.
func try(seed uint64) (reason string) {
	defer func() {
		if v, ok := recover().(invariant.Violation); ok {
			reason = v.Text
		}
	}()
	dice := rand.New(seed)
	if err := walkCluster(func(_ string, n int) int { return dice.IntN(n) }); err != nil {
		return err.Error()
	}
	return ""
}

// needOrder are bugs that only show when messages come in an order that chance seldom takes: for each there is a script.
var needOrder = map[mutant.ID]string{
	mutant.ReplicaOldReports:     "leader_comes_back",
	mutant.ReplicaLateResponse:   "answer_to_another_log",
	mutant.ReplicaRefusalSettles: "refused_and_up_again",
}

func TestMutants_AreFoundByWalks(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for c := mutant.ReplicaUnflushed; c <= mutant.StandingStaleProposal; c++ {
		if needOrder[c] != "" {
			continue
		}
		mutant.Enable(c)
		reason, seed := "", uint64(0)
		for ; seed < 40_000 && reason == ""; seed++ {
			reason = try(seed)
		}
		if reason == "" {
			t.Errorf("%v: not found in %d walks", c, seed)
			continue
		}
		t.Logf("%v: seed %d: %.150s", c, seed-1, reason)
	}
}

func TestMutants_AreFoundByScripts(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for c, name := range needOrder {
		script, err := os.ReadFile("testdata/" + name + ".txt")
		if err != nil {
			t.Fatal(err)
		}
		mutant.Enable(c)
		if _, err := golden.Play(string(script), player(t)); err == nil {
			t.Errorf("%v: not found by %s", c, name)
		} else {
			t.Logf("%v: %v", c, err)
		}
	}
}

// What is done in another way and is as right breaks no law.
func TestMutants_VariantsBreakNothing(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for _, v := range []mutant.ID{mutant.VariantLastLeads, mutant.VariantJoinsLate, mutant.VariantRestartUnseen} {
		mutant.Enable(v)
		for seed := range uint64(2_000) {
			if reason := try(seed); reason != "" {
				t.Fatalf("%v: seed %d: %s", v, seed, reason)
			}
		}
	}
}
