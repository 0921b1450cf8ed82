package check

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
)

// ShortLargePlan returns a plan of the profile large for a small cluster, with the given faults in place of its own.
// The clients work once before the cluster is idle, and once from 10 s.
func ShortLargePlan(size fault.LargeSize, faults ...fault.Fault) *fault.Plan {
	p := GenerateLarge(1, size)
	p.Ops = slices.DeleteFunc(p.Ops, func(op fault.Op) bool { return op.NotBefore > 10500*event.Millisecond })
	p.Header.FaultsUntil, p.Header.NoFinalRestart, p.Header.Voters = 12*event.Second, true, 3
	p.Faults = nil
	for _, f := range faults {
		f.On.Point, f.On.Nth, f.On.NotBefore = fault.AtEvent, 1, 10*event.Second
		p.AddFaults(f)
	}
	return p
}

var SmallLarge = fault.LargeSize{Brokers: 6, Shards: 2, Partitions: 120}

func TestLarge_StepThatVisitsTheClusterFails(t *testing.T) {
	p := ShortLargePlan(fault.LargeSize{Brokers: 6, Shards: 11, Partitions: 2000})
	c := newCostChecker(runOf(&p.Header))
	hooks := cluster.Hooks{OnStepped: func(cl *cluster.Cluster, node int) {
		cost, worker := cl.StepCost()
		c.check(cl, node, worker, cost+len(cl.Ledger().Partitions()))
	}}
	expectViolation(t, p, hooks, property.StepCost)
}

// Without tasks, the steps of worker 0 grow with the cluster.
func TestLarge_WorkWithoutTasksFails(t *testing.T) {
	testsize.Require(t, testsize.CI, "simulates 4,000 partitions twice")
	p := ShortLargePlan(fault.LargeSize{Brokers: 12, Shards: 12, Partitions: 4000})
	p.Header.ChangesPerStep, p.Header.Store.MaxReadBytes = 64, 4096
	bounded := p.Header
	hooks := func() cluster.Hooks {
		return cluster.Hooks{OnStepped: newCostChecker(runOf(&bounded)).onStepped}
	}
	expectViolation(t, p, hooks(), "")
	p.Header.ChangesPerStep = 1 << 20
	expectViolation(t, p, hooks(), property.StepCost)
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
			p := ShortLargePlan(SmallLarge)
			c := newIdleChecker(runOf(&p.Header))
			hooks := c.hooks()
			hooks.OnEffect = func(cl *cluster.Cluster, node int, e *event.Effect) {
				fetch, ok := e.Body.(*event.ReplicaFetch)
				if !ok {
					c.onEffect(cl, node, e)
					return
				}
				for _, f := range distort(fetch) {
					c.onEffect(cl, node, &event.Effect{Op: e.Op, Body: f})
				}
			}
			expectViolation(t, p, hooks, property.IdleMessages)
		})
	}
}

func TestLarge_TooManyConnectionsFail(t *testing.T) {
	p := ShortLargePlan(fault.LargeSize{Brokers: 3, Shards: 11, Partitions: 200})
	oneShard := p.Header // Its bound is below what 11 shards need.
	oneShard.Shards = 1
	hooks := cluster.Hooks{OnStepped: (&connectionChecker{run: runOf(&oneShard)}).onStepped}
	expectViolation(t, p, hooks, property.PeerConnections)
}

func runOf(h *fault.Header) *run { return &run{header: h, notePeak: func(string, int64, int64) {}} }

// Without even second replicas, one neighbor inherits all partitions of a broker that fails.
func TestLarge_FailoverToOneBrokerFails(t *testing.T) {
	p := ShortLargePlan(SmallLarge)
	c := &balanceChecker{run: runOf(&p.Header)}
	leader := func(p *metadata.Partition) []event.NodeID { return []event.NodeID{max(p.Replicas[0], 1)} }
	hooks := cluster.Hooks{OnStepped: func(cl *cluster.Cluster, _ int) {
		if cl.Phase() > cluster.PhaseHeal {
			c.check(cl, cl.Ledger().Image(), "leads", 1, leader)
		}
	}}
	expectViolation(t, p, hooks, property.ShardBalance)
}

func TestLarge_AssignmentIsCheckedWithoutAFinalRestart(t *testing.T) {
	p := ShortLargePlan(SmallLarge)
	larger := p.Header // Half of its brokers have no partitions, so the others have twice their share.
	larger.Nodes *= 2
	hooks := cluster.Hooks{OnStepped: (&balanceChecker{run: runOf(&larger)}).onStepped}
	expectViolation(t, p, hooks, property.ShardBalance)
}
