package mirroring_test

import (
	"testing"

	"github.com/highwater-log/highwater/sim/mirroring"
	"github.com/highwater-log/highwater/sim/world"
)

func TestRun_EveryScenarioPasses(t *testing.T) {
	for seed := range uint64(mirroring.Scenarios) {
		r := mirroring.Run(seed, world.Options{})
		if r.Verdict != world.VerdictOK {
			t.Errorf("%s: %s\nreplay: highwater sim run --seed %d --profile mirror", r.Line(), r.Text, seed)
		} else if r.Records == 0 {
			t.Errorf("seed %d (%s) compared no records", seed, r.Scenario)
		}
	}
}
