package check_test

import (
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/sim/check"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/scenario/operator"
	"github.com/highwater-log/highwater/sim/world"
)

func TestPowerCuts_LeaveTheRunUnchanged(t *testing.T) {
	testsize.Require(t, testsize.CI, "simulates long or many runs")
	for _, profile := range []string{"crash", "replicas"} {
		with := world.Run(plan(t, 1, profile), world.Options{})
		without := world.Run(plan(t, 1, profile), world.Options{Checks: check.Options{NoPowerCuts: true}})
		if with.PowerCuts < 50 || with.Digest != without.Digest {
			t.Errorf("%s: got %d power cuts and %s, want at least 50 and %s", profile, with.PowerCuts, with.Line(),
				without.Line())
		}
	}
}

// BenchmarkPowerCuts runs each default seed with and without power cuts on copies of the stores.
func BenchmarkPowerCuts(b *testing.B) {
	arena, cuts := disk.NewArena(256<<20), 0
	took := map[bool]time.Duration{}
	for seed := range uint64(b.N) {
		for _, omit := range []bool{seed%2 == 0, seed%2 == 1} {
			arena.Reset()
			p, opt := plan(b, seed, fault.Mixed), check.SampledOptions(seed)
			opt.NoPowerCuts = omit
			began := cpuTime()
			cuts += world.Run(p, world.Options{
				Probes: true, NoDigest: true, Arena: arena, Checks: opt, Scenarios: operator.For(p),
			}).PowerCuts
			took[omit] += cpuTime() - began
		}
	}
	b.ReportMetric(float64(cuts)/float64(b.N), "cuts/seed")
	b.ReportMetric(float64(took[false])/float64(took[true]), "cpu-ratio")
}
