//go:build mutants

package replica_test

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/mutant"
)

// The failover test must kill each of these mutants, all of which lose committed records.
func TestMutants_AreFoundByFailover(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for _, bug := range []mutant.ID{
		mutant.ReplicaUnflushed, mutant.ReplicaLeaderUnflushed, mutant.ReplicaDivergingCounts,
		mutant.ReplicaTruncateToWatermark, mutant.ReplicaTruncateTooFar,
	} {
		mutant.Enable(bug)
		var reason any
		seed := 0
		for ; seed < 5000 && reason == nil; seed++ {
			reason = failureOf(seed)
		}
		if reason == nil {
			t.Errorf("%v: survived", bug)
			continue
		}
		t.Logf("%v: seed %d: %v", bug, seed-1, reason)
	}
}

// failureOf runs the failover test with one seed and returns its failure, or nil.
func failureOf(seed int) (reason any) {
	rapid.Custom(func(t *rapid.T) bool {
		defer func() { reason = recover() }()
		failover(t)
		return true
	}).Example(seed)
	return reason
}
