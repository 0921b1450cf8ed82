//go:build mutants

package regress

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/check/external"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/world"
)

// Other checkers usually fail before the response is sent, so these runs have none but that of durable-before-ack. Its
// exemption for deleted and uploaded records must not hide a mutant.
func TestMutants_AreKilledByDurableBeforeAck(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for _, c := range []struct {
		bug           mutant.ID
		profile, text string
	}{
		{mutant.AckBeforeFlush, fault.Tier, "before it was durable"},
		{mutant.DuplicateEarly, fault.Dense, "with acks=all"},
		{mutant.AckAtHandover, fault.Dense, "with acks=all"},
	} {
		mutant.Enable(c.bug)
		killed := false
		for seed := uint64(1); seed <= cheapSeeds && !killed; seed++ {
			p, err := world.Generate(seed, c.profile)
			if err != nil {
				t.Fatal(err)
			}
			r := world.Run(p, world.Options{NoCheckers: true, Hooks: external.Durability(p.LowestMinInsync)})
			killed = r.Checker == property.DurableBeforeAck && strings.Contains(r.Text, c.text)
		}
		if !killed {
			t.Errorf("%s: got no violation of %s with %q in %d seeds of %s, want one", c.bug,
				property.DurableBeforeAck, c.text, cheapSeeds, c.profile)
		}
	}
}
