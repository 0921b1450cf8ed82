package world

import (
	"testing"

	"github.com/highwater-log/highwater/sim/fault"
)

// The last reports can demote a broker. To reach that state, the test ends the reports while one is still demoted.
func TestHealing_ReportsResumeForADemotedBroker(t *testing.T) {
	ended := false
	endReports := func(w *World, _ int) {
		if f := featureOf[*healingFeature](w); !ended && f.stage == healingEnding && hasSlowBroker(w.Image(0)) {
			f.stage = healingOver
			ended = true

			current := w.phase
			w.phase = phaseRejoin
			f.afterEvent(w)
			w.phase = current
			if f.stage != healingOver {
				t.Error("the reports resume after the final restart")
			}
		}
	}
	for seed := uint64(1); seed <= 2000 && !ended; seed++ {
		p, err := Generate(seed, fault.Mixed)
		if err != nil {
			t.Fatal(err)
		}
		if x := p.Header.Healing; x == nil || x.Fault != fault.HealSlow || p.IsMirror() {
			continue
		}
		if r := Run(p, Options{Hooks: Hooks{OnStepped: endReports}}); r.Verdict != VerdictOK {
			t.Fatalf("%s: %s", r.Line(), r.Text)
		}
	}
	if !ended {
		t.Fatal("no run has demoted a broker")
	}
}
