//go:build mutants

package broker

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

func TestMutants_AreFoundByTests(t *testing.T) {
	defer mutant.Enable(mutant.None)
	lostAcks := map[mutant.ID]func(*cluster){
		mutant.LeaderAcksUnreported:    ackBelowMinISR,
		mutant.InheritedAcksUnreported: ackBeforeRestart,
	}
	for _, m := range mutant.DetectedBy(mutant.BrokerTests) {
		mutant.Enable(m)
		if prepare := lostAcks[m]; prepare != nil {
			if leaderAfterStops(t, prepare) == event.NoNode {
				t.Errorf("%v has survived: the partition still waits for its leader", m)
			}
		} else if m == mutant.DuplicateUnreported {
			if _, reported := claimID(t); len(reported()) > 0 {
				t.Errorf("%v has survived: the duplicates are still reported", m)
			}
		} else if m == mutant.EarlierRunTrusted {
			if leaderAfterRestore(t) == event.NoNode {
				t.Errorf("%v has survived: the restored broker still does not lead", m)
			}
		} else if m == mutant.HungReadKeepsController {
			if resignsOnHungRead(t, 1<<30) {
				t.Errorf("%v has survived: the controller still resigns", m)
			}
		} else if trashAfterPurge(t, 10, 70) == newestAndEmpty {
			t.Errorf("%v has survived: the newest deleted topic is still kept", m)
		}
	}
}
