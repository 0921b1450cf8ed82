//go:build mutants

package heal

import (
	"testing"

	"github.com/highwater-log/highwater/core/mutant"
)

// Each mutant must demote a healthy broker of the tests of slow links.
func TestMutants_DemoteAHealthyBroker(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for _, m := range mutant.DetectedBy(mutant.HealTests) {
		mutant.Enable(m)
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
