//go:build mutants

package world_test

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/sim/fault"
)

// The failover property test must catch a new leader that has lost its producer state.
func TestMutants_AreFoundByFailover(t *testing.T) {
	defer mutant.Enable(mutant.None)
	mutant.Enable(mutant.ProducersUncopied)
	for seed := range 300 {
		if reason := failoverFailure(seed); reason != nil {
			t.Logf("seed %d: %v", seed, reason)
			return
		}
	}
	t.Error("the mutant survived all seeds")
}

// failoverFailure runs the failover property for one seed and returns its failure, or nil.
func failoverFailure(seed int) (reason any) {
	rapid.Custom(func(t *rapid.T) bool {
		defer func() {
			if r := recover(); t.Failed() { // a skipped case also panics
				reason = r
			}
		}()
		failover(t)
		return true
	}).Example(seed)
	return reason
}

// Each liveness mutant must make a client stall, or leaderships oscillate, during a cut. The others need their
// own scenario.
func TestMutants_AreFoundByCuts(t *testing.T) {
	defer mutant.Enable(mutant.None)
	cuts := map[mutant.ID]cut{
		mutant.BrokenLinksIgnored:      {"A>B", "B>A"},
		mutant.RebalanceIgnoresLinks:   {"A>B"},
		mutant.StaleBrokerKeepsReaders: {"A>C", "B>C", "C>A", "C>B"},
		mutant.CutOffLeaderWaits:       {"A>C"},
	}
	for _, m := range mutant.DetectedBy(mutant.ProgressTests) {
		mutant.Enable(m)
		var err error
		switch m {
		case mutant.TierUploadStartsOver, mutant.TierCheckStopsUploads:
			err = runBursts(t, 1, 1)
		case mutant.LostQuorumIsCutOff:
			err = runLostVoters(t, 3, fault.DoKill)
		case mutant.QuotaCheckedOnArrival:
			err = runGreedyFetches()
		default:
			err = runCut(t, cuts[m], false)
		}
		if err == nil {
			t.Errorf("%v has survived", m)
		}
		t.Logf("%v: %v", m, err)
	}
}
