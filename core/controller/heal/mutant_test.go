//go:build mutants

package heal

import (
	"testing"

	"github.com/highwater-log/highwater/core/mutant"
)

// Each mutant must demote the overloaded leader of TestSlowLinks.
func TestMutants_AreFoundByOverload(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for _, m := range mutant.DetectedBy(mutant.HealTests) {
		mutant.Enable(m)
		x := newCluster(t, "aaa", on(1, 2, 3))
		x.replicate(linksOf("12 13", 15e5, 300, 2), 0)
		x.run(20)
		if !x.im.Broker(1).Slow {
			t.Errorf("%v has survived: broker 1 is not demoted", m)
		}
	}
}
