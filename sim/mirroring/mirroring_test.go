package mirroring_test

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/sim/mirroring"
	"github.com/highwater-log/highwater/sim/world"
)

func TestRun_EveryScenarioPasses(t *testing.T) {
	for seed := range uint64(testsize.Pick(1, mirroring.Scenarios, mirroring.Scenarios)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			r := mirroring.Run(seed, world.Options{})
			if r.Verdict != world.VerdictOK {
				t.Errorf("%s: %s\nreplay: highwater sim run --seed %d --profile mirror", r.Line(), r.Text, seed)
			} else if r.Records == 0 {
				t.Errorf("seed %d (%s) compared no records", seed, r.Scenario)
			}
		})
	}
}
