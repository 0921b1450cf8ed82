package check_test

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/world"
)

// writeOnlyPlan returns a plan without fetches that corrupts a segment in mid-run.
func writeOnlyPlan(t *testing.T, seed uint64, period event.Time) *fault.Plan {
	p := plan(t, seed, "calm")
	p.Header.Label, p.Header.Store.ScrubPeriod = fault.LabelDetect, period
	p.Ops = slices.DeleteFunc(p.Ops, func(o fault.Op) bool { return o.Do != "produce" })
	p.Faults = []fault.Fault{{
		ID: 1, Family: fault.BitFlip, Do: fault.DoBitFlip, Where: fault.InSegment, Seed: seed,
		On: fault.Trigger{Point: fault.AtCompleted, Op: fault.DurableWrite, Nth: 60},
	}}
	return p
}

// The scrubber reports corruption that no client reads, and the checkers accept its report.
func TestScrub_FindsUnreadCorruption(t *testing.T) {
	testsize.Require(t, testsize.CI, "simulates many runs")
	for seed := range uint64(60) { // about one seed in four corrupts a fully written part of a segment
		r := world.Run(writeOnlyPlan(t, seed, 50*event.Millisecond), world.Options{Probes: true})
		if r.Verdict != world.VerdictOK {
			t.Fatalf("%s: %s", r.Line(), r.Text)
		}
		if slices.Contains(r.Probes, "store/scrub-found") {
			return
		}
	}
	t.Error("the scrubber found no corruption in any seed")
}
