//go:build mutants

package replica_test

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/mutant"
)

// The test of the test: with each of these bugs, somebody leads without what was committed.
func TestMutants_AreFoundByFailover(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for _, bug := range []mutant.ID{
		mutant.ReplicaUnflushed, mutant.ReplicaLeaderUnflushed, mutant.ReplicaDivergingCounts,
		mutant.ReplicaCutToWatermark, mutant.ReplicaCutTooFar,
	} {
		mutant.Enable(bug)
		var reason any
		seed := 0
		for ; seed < 5000 && reason == nil; seed++ {
			reason = broken(seed)
		}
		if reason == nil {
			t.Errorf("%v: not found", bug)
			continue
		}
		t.Logf("%v: seed %d: %v", bug, seed-1, reason)
	}
}

// broken says how the run of a seed breaks the law, if it does.
func broken(seed int) (reason any) {
	rapid.Custom(func(t *rapid.T) bool {
		defer func() { reason = recover() }()
		failover(t)
		return true
	}).Example(seed)
	return reason
}
