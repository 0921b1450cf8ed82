package world

import (
	"bytes"
	"cmp"
	"flag"
	"reflect"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
)

func plan(t testing.TB, seed uint64, profile string) *fault.Plan {
	p, err := Generate(seed, profile)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

var seedsFlag = flag.Uint64("seeds", 0, "number of seeds for each test, in place of its own number")

// seedCount returns how many seeds to run: -seeds if given, a third of n at the short size, and otherwise n.
func seedCount(n uint64) uint64 { return cmp.Or(*seedsFlag, testsize.Pick((n+2)/3, n, n)) }

// A plan has the same digest when it is rerun, run with other GC settings, traced, or serialized and read back.
func TestRun_IsDeterministic(t *testing.T) {
	testsize.Require(t, testsize.CI, "runs each plan five times")
	for seed := range seedCount(6) {
		p := plan(t, seed, []string{"", "quorum"}[seed%2])
		want := Run(p, Options{}).Digest
		if got := Run(p, Options{}).Digest; got != want {
			t.Fatalf("seed %d, rerun: got digest %016x, want %016x", seed, got, want)
		}
		old := debug.SetGCPercent(1)
		got := Run(p, Options{}).Digest
		debug.SetGCPercent(old)
		if got != want {
			t.Fatalf("seed %d, GOGC=1: got digest %016x, want %016x", seed, got, want)
		}
		var lines bytes.Buffer
		if got := Run(p, Options{Trace: &lines, Probes: true,
			Hooks: cluster.Hooks{OnEvent: func(*cluster.Cluster, int, *event.Event) {}}}).Digest; got != want {
			t.Fatalf("seed %d, traced: got digest %016x, want %016x", seed, got, want)
		}
		var text bytes.Buffer
		if err := fault.Write(&text, p); err != nil {
			t.Fatal(err)
		}
		again, err := fault.Read(&text)
		if err != nil {
			t.Fatal(err)
		}
		if got := Run(again, Options{}).Digest; got != want {
			t.Fatalf("seed %d, serialized: got digest %016x, want %016x", seed, got, want)
		}
	}
}

// The shrinker relies on a plan remaining valid when lines are deleted.
func TestRun_ToleratesDeletedPlanLines(t *testing.T) {
	testsize.Require(t, testsize.CI, "simulates long or many runs")
	p := plan(t, 3, "crash")
	for i := range p.Faults {
		q := *p
		q.Faults = append(append([]fault.Fault(nil), p.Faults[:i]...), p.Faults[i+1:]...)
		if r := Run(&q, Options{}); r.Verdict != VerdictOK {
			t.Errorf("without fault %d: %s: %s", p.Faults[i].ID, r.Line(), r.Text)
		}
	}
	q := *p
	q.Ops = p.Ops[:len(p.Ops)/3]
	if r := Run(&q, Options{}); r.Verdict != VerdictOK || r.Acked == 0 {
		t.Errorf("a third of the operations: %s: %s", r.Line(), r.Text)
	}
}

// Brokers configured with only each other's addresses form a cluster, and clients can bootstrap from any of them.
func TestRun_NodesFormCluster(t *testing.T) {
	testsize.Require(t, testsize.CI, "simulates long or many runs")
	for seed := range seedCount(12) {
		p := calmQuorum(t, seed)
		r := Run(p, Options{Hooks: cluster.Hooks{OnStopped: func(cl *cluster.Cluster) {
			for node := range p.Header.NodeCount() {
				if cl.Image(node).TopicNamed("alpha") == nil {
					t.Errorf("seed %d: topic alpha is missing from the metadata of node %d", seed, node)
				}
			}
		}}})
		if r.Verdict != VerdictOK || r.Acked == 0 {
			t.Errorf("%s: %s", r.Line(), r.Text)
		}
	}
}

func TestHooks_AreCalled(t *testing.T) {
	var events, effects, completions, replies, crashes, boots, recovered, ends int
	h := cluster.Hooks{
		OnEvent:     func(*cluster.Cluster, int, *event.Event) { events++ },
		OnEffect:    func(*cluster.Cluster, int, *event.Effect) { effects++ },
		OnComplete:  func(*cluster.Cluster, int, *event.Event) { completions++ },
		OnReply:     func(*cluster.Cluster, int, event.RequestID, event.Body, event.Body) { replies++ },
		OnCrash:     func(*cluster.Cluster, int, bool) { crashes++ },
		OnBoot:      func(*cluster.Cluster, int) { boots++ },
		OnRecovered: func(*cluster.Cluster, int) { recovered++ },
		OnEnd:       func(*cluster.Cluster) { ends++ },
	}
	r := Run(plan(t, 3, "crash"), Options{Hooks: h})
	if events == 0 || effects == 0 || completions == 0 || replies < r.Acked || crashes != r.Crashes ||
		boots < crashes+2 ||
		recovered == 0 || recovered > boots || ends != 1 {
		t.Fatal(events, effects, completions, replies, crashes, boots, recovered, ends)
	}
	r = Run(plan(t, 3, "crash"), Options{
		Hooks: cluster.Hooks{OnCrash: func(cl *cluster.Cluster, _ int, _ bool) { cl.Fail("mine", "failed by a hook") }},
	})
	if r.Verdict != VerdictFail || r.Checker != "mine" {
		t.Fatal(r.Line())
	}
}

// The panicking hook stands in for a panic in the core.
func TestRun_PanicFailsRun(t *testing.T) {
	var m map[string]int
	r := Run(plan(t, 1, "calm"), Options{Hooks: cluster.Hooks{OnEvent: func(*cluster.Cluster, int, *event.Event) {
		m["x"] = 1
	}}})
	if r.Verdict != VerdictFail || r.Checker != property.Panic {
		t.Fatal(r.Line())
	}
	if want := ", in world.TestRun_PanicFailsRun.func1 (world_test.go:"; !strings.Contains(r.Text, want) {
		t.Errorf("got %q, want the origin of the panic: %q", r.Text, want)
	}
}

func TestHistories_AreWellFormed(t *testing.T) {
	r := Run(plan(t, 5, ""), Options{})
	SortHistory(r.History)
	finals := 0
	for i, op := range r.History {
		if i > 0 && op.Invoke < r.History[i-1].Invoke || op.Return != 0 && op.Return <= op.Invoke ||
			op.Outcome == history.OK && op.Return == 0 || op.Return == 0 && op.Outcome != history.Unknown {
			t.Fatalf("%+v", op)
		}
		if op.Final {
			finals++
		}
	}
	if finals == 0 {
		t.Fatal("the history has no final reads")
	}
}

func BenchmarkSeed(b *testing.B) {
	acked, crashes, events := 0, 0, uint64(0)
	b.ReportAllocs()
	for i := range b.N {
		r := Run(plan(b, uint64(i), "crash"), Options{})
		acked, crashes, events = acked+r.Acked, crashes+r.Crashes, events+r.Events
	}
	b.ReportMetric(float64(acked)/float64(b.N), "acked/seed")
	b.ReportMetric(float64(crashes)/float64(b.N), "crashes/seed")
	b.ReportMetric(float64(events)/float64(b.N), "events/seed")
	b.ReportMetric(float64(events)/b.Elapsed().Seconds(), "events/s")
}

// One seed may lose a controller so often that few writes succeed, so the test counts several.
func TestDense_RepeatsFaultsUnderLoad(t *testing.T) {
	testsize.Require(t, testsize.CI, "simulates long or many runs")
	faults, acked := 0, 0
	for seed := range uint64(4) {
		r := Run(plan(t, seed, fault.Dense), Options{})
		if r.Verdict != VerdictOK {
			t.Errorf("%s: %s", r.Line(), r.Text)
		}
		faults += r.Faults
		acked += r.Acked
	}
	if faults < 80 || acked < 600 {
		t.Errorf("got %d faults and %d acknowledged batches, want at least 80 and 600", faults, acked)
	}
}

// A failure of a dense default seed must also repeat under the profile that its plan names.
func TestMixed_HalfOfTheSeedsAreDense(t *testing.T) {
	dense := 0
	for seed := range uint64(100) {
		p := plan(t, seed, fault.Mixed)
		if p.Header.Profile != fault.Dense {
			continue
		}
		dense++
		if !reflect.DeepEqual(p, plan(t, seed, fault.Dense)) {
			t.Errorf("seed %d: got different plans from the profiles mixed and dense, want the same", seed)
		}
	}
	if dense < 35 || dense > 65 {
		t.Errorf("got %d dense seeds of 100, want about half", dense)
	}
}
