package mirror_test

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/scenario/mirror"
	"github.com/highwater-log/highwater/sim/workload"
	"github.com/highwater-log/highwater/sim/world"
)

const ms = event.Millisecond

// mirrored returns a plan whose client writes a record every 100 ms for three seconds, with the given further lines.
func mirrored(ops []fault.Op, faults ...fault.Fault) *fault.Plan {
	p := fault.Cluster(3)
	p.Header.Mirror = &fault.MirrorSetup{Nodes: 1, Topics: "events"}
	p.Header.NoFinalRestart = true
	p.Ops = slices.Repeat([]fault.Op{{Do: workload.DoProduce, Acks: -1, Records: 1, Bytes: 20, Pause: 100 * ms}}, 30)
	p.Ops = append(append(p.Ops, fault.Op{Target: true, Do: fault.DoInspect}), ops...)
	p.AddFaults(faults...)
	return p
}

func TestRun_FollowsTheLinesOfThePlan(t *testing.T) {
	outage := fault.Fault{Target: true, Do: fault.DoOutage, For: 60_000 * ms, On: fault.Trigger{NotBefore: 2500 * ms}}
	deletion := fault.Op{Client: 2, Do: workload.DoDeleteRecords, Percent: 100, NotBefore: 3500 * ms}
	for name, c := range map[string]struct {
		plan         *fault.Plan
		want, absent string
	}{
		"promoted":  {mirrored(nil), "mirroring/promoted", "mirroring/overtaken"},
		"overtaken": {mirrored([]fault.Op{deletion}, outage), "mirroring/overtaken", "mirroring/forced"},
		"forced": {
			mirrored([]fault.Op{{Target: true, Do: fault.DoForce, NotBefore: 2500 * ms}}),
			"mirroring/forced", "mirroring/promoted",
		},
	} {
		r := world.Run(c.plan, world.Options{Probes: true})
		if r.Verdict != world.VerdictOK {
			t.Fatalf("%s: %s: %s", name, r.Line(), r.Text)
		}
		for probe, want := range map[string]bool{c.want: true, "mirroring/records-compared": true, c.absent: false} {
			if got := slices.Contains(r.Probes, probe); got != want {
				t.Errorf("%s: reached %s: %t, want %t", name, probe, got, want)
			}
		}
	}
}

func TestRun_FailsBack(t *testing.T) {
	testsize.Require(t, testsize.CI, "simulates three clusters")
	p := mirrored(nil)
	p.Header.Mirror.Nodes, p.Header.Mirror.Failback = 3, &fault.FailbackSetup{Faults: 2}
	r := world.Run(p, world.Options{Probes: true})
	if r.Verdict != world.VerdictOK {
		t.Fatalf("%s: %s", r.Line(), r.Text)
	}
	for _, probe := range []string{"shard/failback-truncated", "mirroring/failback-fenced", "mirroring/failed-back"} {
		if !slices.Contains(r.Probes, probe) {
			t.Errorf("the run has not reached %s", probe)
		}
	}
}

func TestRun_PinnedPlanRepeatsTheRun(t *testing.T) {
	testsize.Require(t, testsize.CI, "simulates two clusters twice")
	kill := fault.Fault{Target: true, Do: fault.DoKill, For: 100 * ms, On: fault.Trigger{NotBefore: 2000 * ms}}
	p := mirrored(nil, kill)
	first := world.Run(p, world.Options{Pin: true})
	again := world.Run(first.Pinned, world.Options{})
	if first.Verdict != world.VerdictOK || again.Digest != first.Digest || again.Crashes != 1 {
		t.Errorf("the pinned plan gave %s with %d crashes, want %s", again.Line(), again.Crashes, first.Line())
	}
}

func TestFailedCluster_NamesTheClusterWhoseCheckerFailed(t *testing.T) {
	fail := cluster.Hooks{OnAppend: func(cl *cluster.Cluster, _ ledger.Append) {
		cl.Failf(property.LogStructure,
			"stop")
	}}
	for want, opt := range map[string]world.Options{
		mirror.Source: {Hooks: fail},
		mirror.Target: {MirrorHooks: map[string]cluster.Hooks{mirror.Target: fail}},
	} {
		r := world.Run(mirrored(nil), opt)
		if got := mirror.FailedCluster(r.Text); r.Checker != property.LogStructure || got != want {
			t.Errorf("got %s for the verdict %q of %s, want %s", got, r.Text, r.Checker, want)
		}
	}
}

func TestRun_RejectsTargetLinesWithoutAMirror(t *testing.T) {
	p := mirrored(nil)
	p.Header.Mirror = nil
	if r := world.Run(p, world.Options{}); r.Checker != property.InvalidPlan {
		t.Errorf("got %s, want %s", r.Line(), property.InvalidPlan)
	}
}
