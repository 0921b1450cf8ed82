//go:build mutants

package replication

import (
	"testing"

	"github.com/highwater-log/highwater/core/mutant"
)

func TestMutants_AreFoundByTests(t *testing.T) {
	defer mutant.Enable(mutant.None)
	checks := map[mutant.ID]func(*testing.T) error{
		mutant.TruncationExposesTrim: checkDivergenceDuringTrim,
		mutant.WritesUnpaced:         checkOverload,
		mutant.OneFetchInFlight:      checkDistantFollowers,
		mutant.ReportRewindsStream:   checkDistantFollowers,
		mutant.FetchesExceedDepth:    checkIdleFollowers,
		mutant.OverloadShrinksISR:    checkBacklogKeepsISR,
		mutant.StreamNeverRewinds:    checkDroppedRecords,
		mutant.FullFollowerRefetches: checkFullFollower,
		mutant.FullLeaderStays:       checkFullLeader,
		mutant.FullSuccessorChosen:   checkFullLeader,
		mutant.JoinNeverAwaited:      checkDistantFollowerJoins,

		mutant.TruncatesBelowStoredHW: checkFollowerWithLoweredHighWatermark,
	}
	for _, m := range mutant.DetectedBy(mutant.ReplicationTests) {
		mutant.Enable(m)
		if checks[m] == nil || checks[m](t) == nil {
			t.Errorf("mutant %v survived", m)
		}
	}
}
