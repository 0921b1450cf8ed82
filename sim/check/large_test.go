package check

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/world"
)

// shortLargePlan returns a plan of the profile large for a small cluster, with the given faults in place of its own.
// The clients work once before the cluster is idle, and once from 10 s.
func shortLargePlan(size fault.LargeSize, faults ...fault.Fault) *fault.Plan {
	p := world.GenerateLarge(1, size)
	p.Ops = slices.DeleteFunc(p.Ops, func(op fault.Op) bool { return op.NotBefore > 10500*event.Millisecond })
	p.Header.FaultsUntil, p.Header.NoFinalRestart, p.Header.Voters = 12*event.Second, true, 3
	p.Faults = nil
	for _, f := range faults {
		f.On.Point, f.On.Nth, f.On.NotBefore = fault.AtEvent, 1, 10*event.Second
		p.AddFaults(f)
	}
	return p
}

var smallLarge = fault.LargeSize{Brokers: 6, Shards: 2, Partitions: 120}

func kill(on fault.Trigger) fault.Fault {
	return fault.Fault{Do: fault.DoKill, For: 10 * event.Second, On: on}
}

func TestLarge_Passes(t *testing.T) {
	for probe, faults := range map[string][]fault.Fault{
		"check/large-rack-failed-over":       {kill(fault.Trigger{Node: 1}), kill(fault.Trigger{Node: 4})},
		"check/large-controller-failed-over": {kill(fault.Trigger{Leads: true})},
	} {
		r := Run(shortLargePlan(smallLarge, faults...), world.Options{Probes: true}, Options{SearchWindows: true})
		if r.Verdict != world.VerdictOK {
			t.Errorf("%s: %s", r.Line(), r.Text)
		}
		for _, want := range []string{probe, "check/large-broker-failed-over", "check/large-idle-measured"} {
			if !slices.Contains(r.Probes, want) {
				t.Errorf("the run for %s did not reach %s", probe, want)
			}
		}
	}
}

func TestLarge_SizesIncludeTheLargest(t *testing.T) {
	largest := 0
	for seed := range uint64(50) {
		size := fault.DrawLargeSize(1001 + seed)
		p := world.GenerateLarge(1001+seed, size)
		if err := world.Validate(p); err != nil {
			t.Fatalf("seed %d: %v", 1001+seed, err)
		}
		partitions := p.Header.Topics[0].Partitions + p.Header.Topics[1].Partitions
		for _, op := range p.Ops {
			if op.Do == "create-topic" {
				partitions += op.Partition
			}
		}
		if p.Header.Nodes == 30 && p.Header.Shards == 12 && partitions == 30_000 {
			largest++
		}
	}
	if largest < 2 {
		t.Errorf("%d of 50 seeds have the largest size, want at least 2", largest)
	}
}

func expectViolation(t *testing.T, r *world.Result, want property.Name) {
	t.Helper()
	if r.Checker != want {
		t.Errorf("got %s: %s; want a violation of %s", r.Line(), r.Text, want)
	}
}

func TestLarge_SlowFailoverFails(t *testing.T) {
	faults := []fault.Fault{kill(fault.Trigger{Node: 5})}
	for voter := range 3 { // Each commit of the metadata log takes more than a second.
		faults = append(faults,
			fault.Fault{Do: fault.DoSlow, Factor: 1200, For: 5 * event.Second, On: fault.Trigger{Node: voter}})
	}
	p := shortLargePlan(smallLarge, faults...)
	p.Header.Disk.Flush = event.Millisecond
	p.Faults[0].On.NotBefore += 200 * event.Millisecond
	expectViolation(t, Run(p, world.Options{}, Options{}), property.FailoverTime)
}

func TestLarge_StepThatVisitsTheClusterFails(t *testing.T) {
	p := shortLargePlan(fault.LargeSize{Brokers: 6, Shards: 11, Partitions: 2000})
	c := newCostChecker(&p.Header)
	hooks := world.Hooks{OnStepped: func(w *world.World, node int) {
		cost, worker := w.StepCost()
		c.check(w, node, worker, cost+len(w.Ledger().Partitions()))
	}}
	expectViolation(t, world.Run(p, world.Options{Hooks: hooks, NoDigest: true}), property.StepCost)
}

// Without tasks, the steps of worker 0 grow with the cluster.
func TestLarge_WorkWithoutTasksFails(t *testing.T) {
	testsize.Require(t, testsize.CI, "simulates 4,000 partitions twice")
	p := shortLargePlan(fault.LargeSize{Brokers: 12, Shards: 12, Partitions: 4000})
	p.Header.ChangesPerStep, p.Header.Store.MaxReadBytes = 64, 4096
	bounded := p.Header
	run := func() *world.Result {
		hooks := world.Hooks{OnStepped: newCostChecker(&bounded).onStepped}
		return world.Run(p, world.Options{Hooks: hooks, NoDigest: true})
	}
	if r := run(); r.Verdict != world.VerdictOK {
		t.Errorf("with tasks: %s: %s", r.Line(), r.Text)
	}
	p.Header.ChangesPerStep = 1 << 20
	expectViolation(t, run(), property.StepCost)
}

func TestLarge_BusyIdleBrokerFails(t *testing.T) {
	for name, distort := range map[string]func(*event.ReplicaFetch) []*event.ReplicaFetch{
		"polls twice as often": func(f *event.ReplicaFetch) []*event.ReplicaFetch {
			return []*event.ReplicaFetch{f, f}
		},
		"lists a partition in each poll": func(*event.ReplicaFetch) []*event.ReplicaFetch {
			return []*event.ReplicaFetch{{Partitions: make([]event.ReplicaState, 1)}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := shortLargePlan(smallLarge)
			c := newIdleChecker(&p.Header)
			hooks := c.hooks()
			hooks.OnEffect = func(w *world.World, node int, e *event.Effect) {
				fetch, ok := e.Body.(*event.ReplicaFetch)
				if !ok {
					c.onEffect(w, node, e)
					return
				}
				for _, f := range distort(fetch) {
					c.onEffect(w, node, &event.Effect{Op: e.Op, Body: f})
				}
			}
			expectViolation(t, world.Run(p, world.Options{Hooks: hooks, NoDigest: true}), property.IdleMessages)
		})
	}
}

func TestLarge_TooManyConnectionsFail(t *testing.T) {
	p := shortLargePlan(fault.LargeSize{Brokers: 3, Shards: 11, Partitions: 200})
	oneShard := p.Header // Its bound is below what 11 shards need.
	oneShard.Shards = 1
	hooks := world.Hooks{OnStepped: (&connectionChecker{header: &oneShard}).onStepped}
	expectViolation(t, world.Run(p, world.Options{Hooks: hooks, NoDigest: true}), property.PeerConnections)
}
