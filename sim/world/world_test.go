package world

import (
	"bytes"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
)

func plan(t testing.TB, seed uint64, profile string) *fault.Plan {
	p, err := Generate(seed, profile)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// seedCount returns how many seeds to run: HIGHWATER_SEEDS if set, a third of n with -short, and otherwise n.
func seedCount(n uint64) uint64 {
	if more, err := strconv.ParseUint(os.Getenv("HIGHWATER_SEEDS"), 10, 64); err == nil {
		return more
	}
	if testing.Short() {
		return (n + 2) / 3
	}
	return n
}

// runWithoutUncleanHistory runs p and removes the operations on partitions that had an automatic unclean election.
func runWithoutUncleanHistory(p *fault.Plan) *Result {
	elected := map[string][]int32{}
	r := Run(p, Options{Hooks: Hooks{OnEnd: func(w *World, _ *Result) {
		for _, tp := range w.autoElected() {
			if im := w.Image(0); im != nil && im.Topic(tp.Topic) != nil {
				name := im.Topic(tp.Topic).Name
				elected[name] = append(elected[name], tp.Partition)
			}
		}
	}}})
	r.History = slices.DeleteFunc(r.History, func(op *history.Op) bool {
		return slices.Contains(elected[op.Topic], op.Partition)
	})
	return r
}

// profileSeeds returns the number of seeds for each profile. Sweeps run many more.
func profileSeeds() uint64 {
	if os.Getenv("HIGHWATER_NIGHTLY") != "" {
		return 4
	}
	return 1
}

func TestRun_EveryProfilePasses(t *testing.T) {
	for _, profile := range fault.Profiles() {
		if profile == fault.Mixed || profile == fault.Mirror {
			continue // the first repeats other profiles, and package mirroring runs the second
		}
		t.Run(profile, func(t *testing.T) {
			acked, crashes, fired, stale := 0, 0, 0, 0
			n := seedCount(profileSeeds())
			for seed := range n {
				p := plan(t, seed, profile)
				r := runWithoutUncleanHistory(p)
				acked, crashes, fired, stale = acked+r.Acked, crashes+r.Crashes, fired+r.Faults, stale+len(r.Stale)
				if r.Verdict != VerdictOK {
					t.Errorf("%s: %s", r.Line(), r.Text)
				} else if err := checkHistory(p, r); err != nil {
					t.Errorf("%s: %v", r.Line(), err)
				}
			}
			t.Logf("per seed: %d acked, %.1f crashes, %.1f faults, %.1f stale",
				acked/int(n), float64(crashes)/float64(n), float64(fired)/float64(n), float64(stale)/float64(n))
		})
	}
}

// A plan has the same digest when it is rerun, run with other GC settings, traced, or serialized and read back.
func TestRun_IsDeterministic(t *testing.T) {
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
			Hooks: Hooks{OnEvent: func(*World, int, *event.Event) {}}}).Digest; got != want {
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
	for seed := range seedCount(12) {
		p := plan(t, seed, "quorum-calm")
		r := Run(p, Options{Hooks: Hooks{OnStopped: func(w *World) {
			for node := range p.Header.NodeCount() {
				if w.Image(node).TopicNamed("alpha") == nil {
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
	h := Hooks{
		OnEvent:     func(*World, int, *event.Event) { events++ },
		OnEffect:    func(*World, int, *event.Effect) { effects++ },
		OnComplete:  func(*World, int, *event.Event) { completions++ },
		OnReply:     func(*World, int, event.RequestID, event.Body, event.Body) { replies++ },
		OnCrash:     func(*World, int, bool) { crashes++ },
		OnBoot:      func(*World, int) { boots++ },
		OnRecovered: func(*World, int) { recovered++ },
		OnEnd:       func(*World, *Result) { ends++ },
	}
	r := Run(plan(t, 3, "crash"), Options{Hooks: h})
	if events == 0 || effects == 0 || completions == 0 || replies < r.Acked || crashes != r.Crashes ||
		boots < crashes+2 ||
		recovered == 0 || recovered > boots || ends != 1 {
		t.Fatal(events, effects, completions, replies, crashes, boots, recovered, ends)
	}
	r = Run(plan(t, 3, "crash"), Options{
		Hooks: Hooks{OnCrash: func(w *World, _ int, _ bool) { w.Fail("mine", "failed by a hook") }},
	})
	if r.Verdict != VerdictFail || r.Checker != "mine" {
		t.Fatal(r.Line())
	}
}

// The panicking hook stands in for a panic in the core.
func TestRun_PanicFailsRun(t *testing.T) {
	var m map[string]int
	r := Run(plan(t, 1, "calm"), Options{Hooks: Hooks{OnEvent: func(*World, int, *event.Event) {
		m["x"] = 1
	}}})
	if r.Verdict != VerdictFail || r.Checker != property.Panic {
		t.Fatal(r.Line())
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
