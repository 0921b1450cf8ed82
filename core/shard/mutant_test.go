//go:build mutants

package shard

import (
	"testing"

	"github.com/highwater-log/highwater/core/mutant"
)

func TestMutants_AreFoundByTests(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for m, check := range map[mutant.ID]func(*testing.T) error{
		mutant.ResetReportedEarly:     checkFollowerReset,
		mutant.RepairIgnoresEpoch:     checkDivergedRepair,
		mutant.FullFollowerSkipsPages: checkFullFollower,
		mutant.FullDiskNotCompacted:   checkEssentialCompaction,
		mutant.CleanerNeverYields:     checkCleanerYields,
		mutant.TxnStaysStable:         checkLoweredHighWatermark,
		mutant.TxnInDoubtContinues:    checkTransactionInDoubt,
		mutant.WatermarkWithheld:      checkLazyWatermarks,
		mutant.RollsUnbounded:         checkTimestampRolls,
		mutant.TxnOrphanUnasked:       checkOrphan,
		mutant.DeletedGroupNotErased:  deletedGroup.check,
		mutant.CompactSkipsDeleted:    func(t *testing.T) error { return checkCompactionOfDeletedRecords(t, 100) },
	} {
		mutant.Enable(m)
		if err := check(t); err == nil {
			t.Errorf("mutant %v survived", m)
		} else {
			t.Logf("%v: %v", m, err)
		}
	}
	mutant.Enable(mutant.ReadIgnoresMemory)
	if answeredAboveLimit(t) == 1 {
		t.Errorf("mutant %v survived", mutant.ReadIgnoresMemory)
	}
}
