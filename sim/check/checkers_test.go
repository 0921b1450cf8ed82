package check_test

import (
	"cmp"
	"flag"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/sim/check"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/scenario/operator"
	"github.com/highwater-log/highwater/sim/world"
)

func plan(t testing.TB, seed uint64, profile string) *fault.Plan {
	p, err := world.Generate(seed, profile)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

var seedsFlag = flag.Uint64("seeds", 0, "number of seeds for each test, in place of its own number")

// seedCount returns how many seeds to run: -seeds if given, a third of n at the short size, and otherwise n.
func seedCount(n uint64) uint64 { return cmp.Or(*seedsFlag, testsize.Pick((n+2)/3, n, n)) }

// shortProfiles are the profiles that run at the short size. The others take up to seconds for each seed.
var shortProfiles = []string{"crash", "replicas-all", "compaction-clusters"}

func TestRun_EveryProfilePasses(t *testing.T) {
	for _, profile := range shortProfiles {
		if !slices.Contains(fault.Profiles(), profile) {
			t.Errorf("shortProfiles has the unknown profile %s", profile)
		}
	}
	for i, profile := range fault.Profiles() {
		if !testsize.AtLeast(testsize.CI) && !slices.Contains(shortProfiles, profile) {
			continue
		}
		if profile == fault.Large || profile == fault.Aged {
			continue // Their seeds take up to minutes. TestLarge_Passes and the tests of lifetimes make smaller runs.
		}
		t.Run(profile, func(t *testing.T) {
			t.Parallel()
			seeds := seedCount(testsize.Pick[uint64](1, 1, 4))
			if p, _ := fault.ProfileOf(0, profile); p.Compacted || p.Groups {
				seeds = min(seeds, 4) // these runs are several times longer
			}
			for n := range seeds {
				seed := uint64(i)*seeds + n // equal seeds would give all profiles the same topics and sizes
				p := plan(t, seed, profile)
				r := world.Run(p, world.Options{Scenarios: operator.For(p)})
				if r.Verdict != world.VerdictOK || r.Text != "" {
					t.Errorf("%s: %s", r.Line(), r.Text)
				}
			}
		})
	}
}

// Waivers must not make damage runs vacuous: at least a third of them must leave data to check.
func TestDamageRuns_LeaveDataToCheck(t *testing.T) {
	testsize.Require(t, testsize.CI, "simulates at least 30 runs")
	damaged, vacuous := 0, 0
	for seed := uint64(1); damaged < 30; seed++ {
		p, err := world.Generate(seed, "corruption")
		if err != nil {
			t.Fatal(err)
		}
		r := world.Run(p, world.Options{})
		if !slices.ContainsFunc(p.Faults, func(f fault.Fault) bool {
			return f.DestroysData() && !slices.Contains(r.Stale, f.ID)
		}) {
			continue
		}
		damaged++
		if !slices.ContainsFunc(r.History, func(op *history.Op) bool { return op.Final && len(op.Records) > 0 }) {
			vacuous++
		}
	}
	if vacuous > damaged*2/3 {
		t.Errorf("%d of %d runs left no data to check, want at most two thirds", vacuous, damaged)
	}
}

func TestRun_PreservesDigestAndCallerHooks(t *testing.T) {
	var events, replies, boots, recovered, ends int
	opt := world.Options{Hooks: cluster.Hooks{
		OnEvent:     func(*cluster.Cluster, int, *event.Event) { events++ },
		OnReply:     func(*cluster.Cluster, int, event.RequestID, event.Body, event.Body) { replies++ },
		OnBoot:      func(*cluster.Cluster, int) { boots++ },
		OnRecovered: func(*cluster.Cluster, int) { recovered++ },
		OnEnd:       func(*cluster.Cluster) { ends++ },
	}}
	p := plan(t, 3, "")
	plain := world.Run(p, world.Options{NoCheckers: true})
	checked := world.Run(p, opt)
	if plain.Digest != checked.Digest {
		t.Fatalf("got digest %016x, want %016x as without checkers", checked.Digest, plain.Digest)
	}
	if events == 0 || replies == 0 || boots == 0 || recovered == 0 || ends != 1 {
		t.Fatal("want all of the caller's hooks to run, got call counts", events, replies, boots, recovered, ends)
	}
}

// The tests of package check cannot import package world, so they run their plans through these.
func init() {
	check.Generate = world.Generate
	check.GenerateLarge = world.GenerateLarge
	check.RunUnchecked = func(p *fault.Plan, hooks cluster.Hooks) (digest uint64, failure cluster.Violation) {
		r := world.Run(p, world.Options{NoCheckers: true, Hooks: hooks})
		return r.Digest, cluster.Violation{Checker: r.Checker, Text: r.Text}
	}
}
