//go:build mutants

package world_test

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/mutant"
)

// The test of the test: a broker that forgets what producers have sent, when it begins to lead, breaks the law.
func TestMutants_AreFoundByFailover(t *testing.T) {
	defer mutant.Enable(mutant.None)
	mutant.Enable(mutant.ProducersUncopied)
	for seed := range 300 {
		if reason := broken(seed); reason != nil {
			t.Logf("seed %d: %v", seed, reason)
			return
		}
	}
	t.Error("not found")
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
