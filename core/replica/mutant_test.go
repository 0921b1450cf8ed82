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

// runSeed runs one random walk and returns its error or invariant violation, or "".
func runSeed(seed uint64) (reason string) {
	defer func() {
		if v, ok := recover().(invariant.Violation); ok {
			reason = v.Text
		}
	}()
	rng := rand.New(seed)
	if err := walkCluster(func(_ string, n int) int { return rng.IntN(n) }); err != nil {
		return err.Error()
	}
	return ""
}

// scriptedMutants maps mutants that need an unlikely message order to the scripts that kill them.
var scriptedMutants = map[mutant.ID]string{
	mutant.ReplicaOldReports:     "leader_comes_back",
	mutant.ReplicaLateResponse:   "stale_fetch_response",
	mutant.ReplicaRefusalSettles: "rejected_proposal_duplicate",
}

// checkedMutants maps mutants that break no safety rule of a walk to the checks that kill them.
var checkedMutants = map[mutant.ID]func() error{
	mutant.TrimmedFollowerTruncated:   checkLeaderYieldsToATrimmedFollower,
	mutant.UndecidedFollowerTruncated: checkEveryPairOfMembers,
	mutant.LeaderKeepsDeletedRecords:  checkEveryDeletion,
	mutant.DivergedFollowerTrims:      checkEveryLateFollower,
	mutant.EmptyFollowerIgnored:       checkLeaderYieldsToAnEmptyFollower,
	mutant.IncompleteFollowerStays:    checkIncompleteFollowerLeaves,
	mutant.SilentFollowerStays:        checkSilentFollowerLeaves,
	mutant.SlowFollowerNeverCounts:    checkSlowFollowerStaysWhileNeeded,
}

func TestMutants_AreFoundByWalks(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for _, c := range mutant.DetectedBy(mutant.ReplicaTests) {
		if scriptedMutants[c] != "" || checkedMutants[c] != nil {
			continue
		}
		mutant.Enable(c)
		reason, seed := "", uint64(0)
		for ; seed < 40_000 && reason == ""; seed++ {
			reason = runSeed(seed)
		}
		if reason == "" {
			t.Errorf("%v: survived %d random walks", c, seed)
			continue
		}
		t.Logf("%v: seed %d: %.150s", c, seed-1, reason)
	}
}

func TestMutants_AreFoundByScripts(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for c, name := range scriptedMutants {
		script, err := os.ReadFile("testdata/" + name + ".txt")
		if err != nil {
			t.Fatal(err)
		}
		mutant.Enable(c)
		if _, err := golden.Play(string(script), player(t)); err == nil {
			t.Errorf("%v: survived script %s", c, name)
		} else {
			t.Logf("%v: %v", c, err)
		}
	}
}

func TestMutants_AreFoundByChecks(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for c, check := range checkedMutants {
		mutant.Enable(c)
		if err := check(); err == nil {
			t.Errorf("%v has survived", c)
		} else {
			t.Logf("%v: %v", c, err)
		}
	}
}

// Variants are correct alternative implementations, so they must pass.
func TestMutants_VariantsBreakNothing(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for _, v := range []mutant.ID{mutant.VariantLastLeads, mutant.VariantJoinsLate, mutant.VariantRestartUnseen} {
		mutant.Enable(v)
		for seed := range uint64(2_000) {
			if reason := runSeed(seed); reason != "" {
				t.Fatalf("%v: seed %d: %s", v, seed, reason)
			}
		}
	}
}
