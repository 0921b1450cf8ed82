package world

import (
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/scenario"
	"github.com/highwater-log/highwater/sim/waiver"
	"github.com/highwater-log/highwater/sim/workload"
)

// calmQuorum returns a plan of a cluster with unreplicated topics and no faults.
func calmQuorum(t *testing.T, seed uint64) *fault.Plan {
	p := plan(t, seed, "quorum")
	p.Faults = nil
	return p
}

// withoutOps returns a fault-free plan of three brokers and no client operations.
func withoutOps(t *testing.T) *fault.Plan {
	for seed := uint64(1); ; seed++ {
		if p := calmQuorum(t, seed); p.Header.NodeCount() == 3 {
			return &fault.Plan{Header: p.Header}
		}
	}
}

// A round trip may take longer than the interval at which new brokers look for each other.
func TestRun_BootstrapsOverSlowNetwork(t *testing.T) {
	p := withoutOps(t)
	p.Header.PeerNet.Min, p.Header.PeerNet.Tail = 60*event.Millisecond, 0
	if r := Run(p, Options{}); r.Verdict != VerdictOK {
		t.Errorf("%s: %s", r.Line(), r.Text)
	}
}

// A scrubber that never rests must not use up the events of a phase.
func TestScrub_LeavesEventBudget(t *testing.T) {
	testsize.Require(t, testsize.CI, "simulates long or many runs")
	p := plan(t, 1, "calm")
	p.Header.Shards, p.Header.ShardCounts, p.Header.Store.ScrubPeriod = 1, nil, event.Millisecond
	p.Header.Disk = fault.DiskTime{Read: 10_000, Write: 10_000, Flush: 100_000}
	p.Ops[len(p.Ops)-1].Pause = 10 * event.Second
	r := Run(p, Options{Probes: true})
	if r.Verdict != VerdictOK || !slices.Contains(r.Probes, "store/scrub-ended-a-round") {
		t.Fatalf("want a passing run that scrubs, got %s %s", r.Line(), r.Text)
	}
	p.Header.Store.ScrubPeriod = 0
	scrubEvents := r.Events - Run(p, Options{}).Events
	if n := scrubEvents * uint64(cluster.SettleTime) / uint64(r.Simulated); n > scenario.SettleEvents {
		t.Errorf("scrubbing for a whole phase would take %d events, want at most %d", n, scenario.SettleEvents)
	}
}

func TestHeal_EventLimitIgnoresHowMessagesAreSplit(t *testing.T) {
	work := func(split int) uint64 {
		p := plan(t, 1, "calm")
		p.Header.Net.Split, p.Header.Net.Buffer = split, 512
		w := newWorld(&p.Header, clusterConfig(p, &Options{}), scenariosOf(&p.Header))
		w.addPlannedClients(p.Ops)
		w.run()
		w.CloseClients()
		return w.Work()
	}
	if whole, split := work(0), work(2); split > whole*3/2 {
		t.Errorf("got %d events with split messages and %d without, want about as many", split, whole)
	}
}

// A role trigger hits the node that has the role, and a fault with All crashes every node at once.
func TestFaults_TargetRoleOrAllNodes(t *testing.T) {
	for seed := range seedCount(6) {
		p := calmQuorum(t, seed)
		if p.Header.NodeCount() == 1 {
			continue
		}
		p.Faults = []fault.Fault{
			{
				ID: 1, Do: fault.DoKill, For: event.Second,
				On: fault.Trigger{Role: fault.RoleLeader, Point: fault.AtReply, Nth: 20},
			},
			{
				ID: 2, Do: fault.DoPowerLoss, All: true, For: event.Second,
				On: fault.Trigger{Role: fault.RoleLeader, Point: fault.AtReply, Nth: 3, After: 1},
			},
		}
		var crashed []int
		images := map[int]*metadata.Image{} // each node's own, since the others may not know the topic yet
		stepped := func(cl *cluster.Cluster, node int, _ *event.Effect) { images[node] = cl.Image(node) }
		onCrash := func(_ *cluster.Cluster, node int, powerLoss bool) {
			crashed = append(crashed, node)
			if !powerLoss {
				if leader := images[node].TopicNamed("alpha").Partition(0).Leader; int(leader) != node {
					t.Errorf("seed %d: node %d crashed, want leader %d", seed, node, leader)
				}
			}
		}
		r := Run(p, Options{Hooks: cluster.Hooks{OnEffect: stepped, OnCrash: onCrash}})
		if r.Verdict != VerdictOK || len(r.Stale) > 0 {
			t.Errorf("%s: %s, stale %v", r.Line(), r.Text, r.Stale)
			continue
		}
		together := slices.Sorted(slices.Values(crashed[1:]))
		if len(slices.Compact(together)) != p.Header.NodeCount() || len(crashed) != 1+p.Header.NodeCount() {
			t.Errorf("seed %d: nodes %v crashed, want the leader and then every node", seed, crashed)
		}
	}
}

// A write error explains a partition without a leader only until the broker is back in the ISR.
func TestWriteError_WaiverEndsWithRecovery(t *testing.T) {
	plan := fault.Cluster(3)
	plan.Ops = workload.Generate(&plan.Header, workload.ClusterSize)
	plan.AddFaults(fault.Fault{
		Family: fault.WriteError, Do: fault.DoWriteError,
		On: fault.Trigger{Node: 1, Point: fault.AtSubmit, Op: fault.DurableWrite, Nth: 60},
	})
	var waived []bool // without repetitions
	onStepped := func(cl *cluster.Cluster, _ int) {
		waived = slices.Compact(append(waived, cl.MayHaveLost(waiver.Of(waiver.Writes).On(1))))
	}
	r := Run(plan, Options{Hooks: cluster.Hooks{OnStepped: onStepped}})
	if want := []bool{false, true, false}; r.Verdict != VerdictOK || !slices.Equal(waived, want) {
		t.Errorf("got waiver states %v and %s, want %v and a passing run", waived, r.Line(), want)
	}
}

// The verdict of a replicated run must not depend on the caller's own checks.
func TestRun_HasTheCheckers(t *testing.T) {
	p := fault.Cluster(3)
	p.Ops = []fault.Op{{Do: "produce", Acks: -1, Records: 1}}
	if r := Run(p, Options{}); r.Verdict != VerdictOK || r.PowerCuts == 0 {
		t.Errorf("got %s with %d power cuts, want a pass with some", r.Line(), r.PowerCuts)
	}
}

func TestRun_RejectsAnOperatorThatItCannotRun(t *testing.T) {
	p := fault.Cluster(1)
	p.Header.Operator = &fault.OperatorSetup{}
	if r := Run(p, Options{}); r.Checker != property.InvalidPlan || !strings.Contains(r.Text, "operator.For") {
		t.Errorf("got %s %q, want %s with the remedy", r.Checker, r.Text, property.InvalidPlan)
	}
}

// A broker that elects itself starts the sessions only when its claim has had a response, and so must the model.
func TestRun_SessionsBeginAfterTheClaim(t *testing.T) {
	if r := Run(plan(t, 666, "mixed"), Options{}); r.Verdict != VerdictOK {
		t.Errorf("%s: %s", r.Line(), r.Text)
	}
}
