//go:build mutants

package heal

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/mutant"
)

// Each mutant must give a failed broker a vote, replace one too early, or demote a healthy one.
func TestMutants_AreFound(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for _, m := range mutant.DetectedBy(mutant.HealTests) {
		mutant.Enable(m)
		if m == mutant.SpreadTrustsSpare {
			if voters := failBeforeItsVote(t).voters; !slices.Contains(voters, 3) {
				t.Errorf("%v has survived: got the voters %v, want broker 3 too", m, voters)
			}
			continue
		}
		if m == mutant.HealForgetsMassLoss {
			if endMassLoss(t, 2).im.HealingMoves() == 0 {
				t.Errorf("%v has survived: no replica moves", m)
			}
			continue
		}
		x := newCluster(t, "aaa", on(1, 2, 3))
		if m == mutant.IdleLinksBlamed {
			x.stallBeforeRareWrites()
		} else {
			x.replicate(linksOf("12 13", 15e5, 300, 2), 0)
			x.run(20)
		}
		if !x.im.Broker(1).Slow {
			t.Errorf("%v has survived: broker 1 is not demoted", m)
		}
	}
}
