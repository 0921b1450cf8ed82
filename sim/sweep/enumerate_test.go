package sweep

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/sim/world"
)

func TestSmall_CoversRollsDirectWritesAndCheckpoints(t *testing.T) {
	p, err := Small(1)
	if err != nil {
		t.Fatal(err)
	}
	r := world.Run(p, world.Options{Probes: true})
	if r.Verdict != world.VerdictOK {
		t.Fatalf("%s: %s", r.Line(), r.Text)
	}
	for _, probe := range []string{"store/roll", "store/direct", "store/checkpoint-by-age"} {
		if !slices.Contains(r.Probes, probe) {
			t.Errorf("want probe %s to be reached, got %v", probe, r.Probes)
		}
	}
}
