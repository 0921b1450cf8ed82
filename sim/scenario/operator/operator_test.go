package operator

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/scenario"
	"github.com/highwater-log/highwater/sim/world"
)

// planWith returns a plan for one broker without faults, whose only work is the given lines of the operator.
func planWith(t *testing.T, lines ...fault.Op) *fault.Plan {
	t.Helper()
	p, err := world.Generate(1, "crash")
	if err != nil {
		t.Fatal(err)
	}
	p.Header.Operator, p.Header.FaultsUntil = &fault.OperatorSetup{}, 10*event.Second
	p.Faults = nil
	for i, line := range lines {
		line.Operator, line.Pause, line.Variant = true, 100*event.Millisecond, uint32(i)
		p.Ops = append(p.Ops, line)
	}
	return p
}

func TestRun_RepeatsCommandsWithMishaps(t *testing.T) {
	const topic = fault.OperatorPrefix + "a"
	p := planWith(t,
		fault.Op{Do: fault.DoTopicCreate, Key: topic, Value: "delete"},
		fault.Op{Do: fault.DoTopicWrite, Key: topic, Records: 5},
		fault.Op{Do: fault.DoAccessChange}, fault.Op{Do: fault.DoAccessChange},
		fault.Op{Do: fault.DoStandbyStart},
		fault.Op{Do: fault.DoBackupCreate, Mishap: fault.MishapKillRepeat, Extra: 40},
		fault.Op{Do: fault.DoAddressReuse},
		fault.Op{Do: fault.DoTopicTrim, Key: topic},
		fault.Op{Do: fault.DoBackupCreate, Mishap: fault.MishapTwice},
		fault.Op{Do: fault.DoBackupRestore, Key: topic, Mishap: fault.MishapInterrupt, Extra: 60},
		fault.Op{Do: fault.DoAwaitRecovery},
		fault.Op{Do: fault.DoBackupVerify},
	)
	first := world.Run(p, world.Options{Probes: true, Scenarios: For(p)})
	if first.Verdict != world.VerdictOK {
		t.Fatalf("%s: %s", first.Checker, first.Text)
	}
	for _, probe := range []string{
		"killed", "backup-created", "address-reused", "standby-copied", "records-deleted", "restored-whole",
		"restored-despite-mishap", "backups-verified",
	} {
		if !slices.Contains(first.Probes, "operator/"+probe) {
			t.Errorf("the run has not reached operator/%s", probe)
		}
	}
	if again := world.Run(p, world.Options{Probes: true, Scenarios: For(p)}); again.Digest != first.Digest {
		t.Errorf("the digests of two runs are %x and %x", first.Digest, again.Digest)
	}
}

func TestPinned_RepeatsTheRun(t *testing.T) {
	testsize.Require(t, testsize.CI, "simulates each run twice")
	for seed := range uint64(6) {
		p, _ := world.Generate(seed, fault.Mixed)
		if p.IsMirror() {
			continue
		}
		first := world.Run(p, world.Options{Pin: true, NoCheckers: true, Scenarios: For(p)})
		again := world.Run(first.Pinned, world.Options{NoCheckers: true, Scenarios: For(first.Pinned)})
		if again.Digest != first.Digest || again.Faults != first.Faults {
			t.Errorf("the pinned plan gave %s with stale faults %v, want %s", again.Line(), again.Stale, first.Line())
		}
	}
}

func TestRun_RejectsThePlanWithoutItsOperator(t *testing.T) {
	for _, others := range [][]scenario.Scenario{nil, {scenario.Base{}}} {
		if r := world.Run(planWith(t), world.Options{Scenarios: others}); r.Checker != property.InvalidPlan {
			t.Errorf("with %d other scenarios: got %q, want %s", len(others), r.Checker, property.InvalidPlan)
		}
	}
}
