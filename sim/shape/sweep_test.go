package shape_test

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/clusterfile"
	"github.com/highwater-log/highwater/sim/check"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/operator"
	"github.com/highwater-log/highwater/sim/shape/report"
	"github.com/highwater-log/highwater/sim/shape/trial"
	"github.com/highwater-log/highwater/sim/world"
)

func load(t testing.TB, name string) *clusterfile.File {
	t.Helper()
	f, err := clusterfile.Load("testdata/"+name+".yaml", "")
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func parse(t testing.TB, text string) *clusterfile.File {
	t.Helper()
	f, err := clusterfile.Parse("cluster.yaml", []byte(text), nil)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// sweep runs the seeds from first to last. With failFast, it ends at the first that fails.
func sweep(f *clusterfile.File, first, last uint64, failFast bool) (r *report.Report, text string) {
	r = report.New(f, "test", "sweep")
	for seed := first; seed <= last; seed++ {
		if failed := r.Add(trial.Run(f, seed)); failed && failFast {
			break
		}
	}
	r.Finish()
	var b strings.Builder
	_ = r.WriteText(&b)
	return r, b.String()
}

// seedOf returns the first seed whose case has the given text.
func seedOf(f *clusterfile.File, text string) uint64 {
	return uint64(1 + slices.IndexFunc(trial.Cases(f), func(c trial.Case) bool { return c.Text == text }))
}

// Each unsafe set-up is named with its remedy within 50 seeds. Its correction passes the seed that showed it and, at
// the nightly size, 500 seeds.
func TestUnsafeSetups(t *testing.T) {
	for _, c := range []struct{ file, topic, cause, remedy string }{
		{"one-replica", "orders", trial.OneReplica, "three replicas"},
		{"min-insync", "orders", trial.MinISRIsFactor, "Set min.insync.replicas=2"},
		{"one-rack", "orders", trial.ReplicasShareRack, "Spread the replicas"},
		{"voters", "orders", trial.VotersShareRack, "Move a vote"},
		{"unclean", "orders", trial.UncleanElection, "unclean.leader.election.enable=false"},
		{"internal", "__consumer_offsets", trial.InternalOneReplica, "offsets.topic.replication.factor=3"},
	} {
		t.Run(c.file, func(t *testing.T) {
			r, text := sweep(load(t, c.file), 1, 50, true)
			if r.Verdict != report.Missed {
				t.Fatalf("the verdict is %s:\n%s", r.Verdict, text)
			}
			got := r.Findings[0]
			if len(got.Causes) != 1 || got.Causes[0].ID != c.cause ||
				!strings.Contains(got.Causes[0].Remedy, c.remedy) || !slices.Contains(got.Topics, c.topic) {
				t.Errorf("want the cause %s for %s, and a remedy with %q:\n%s", c.cause, c.topic, c.remedy, text)
			}
			t.Logf("named by seed %d", got.Seed)
			fixed := load(t, c.file+"-fixed")
			if r, text := sweep(fixed, got.Seed, got.Seed, false); len(r.Findings)+len(r.Bugs)+len(r.Unknown) > 0 {
				t.Errorf("the correction fails:\n%s", text)
			}
			if seeds := testsize.Pick[uint64](0, 25, 500); seeds > 0 {
				if r, text := sweep(fixed, 1, seeds, false); r.Verdict != report.Met || len(r.Unknown) > 0 {
					t.Errorf("the correction fails:\n%s", text)
				}
			}
		})
	}
}

func TestCauses(t *testing.T) {
	const disks = "brokers: [{id: 10, disks: 2}, {id: 20, disks: 2}, {id: 30, disks: 2}]\n"
	for name, c := range map[string]struct{ file, failure, want string }{
		"acks=1": {
			"brokers: 3\ntopics: {a: {placement: &p [[1, 2, 3]]}, b: {placement: *p}}\n" +
				"expect: [{topics: b, acks: 1}]",
			"broker 1 fails", "loss [b] acks-1",
		},
		"a limit below the failover time": {
			"brokers: 3\ntopics: {a: {placement: [[1, 2, 3]]}}\nexpect: [{topics: a, max_stall: 500ms}]",
			"broker 1 fails", "stall [a] failover-time",
		},
		"Kafka's replica.lag.time.max.ms": {
			"brokers: 3\nconfigs: {replica.lag.time.max.ms: 30000}\ntopics: {a: {placement: [[2, 1, 3]]}}",
			"broker 1 fails", "",
		},
		"a controller that is cut off, whose elections no broker learns of": {
			"brokers: 3\ncontrollers: 1\ntopics: {a: {replicas: 3}}\nexpect: [{max_stall: {split: 10s}}]",
			"node 4 is cut off", "",
		},
		"two voters": {
			"brokers: 3\nvoters: [1, 2]\ntopics: {a: {placement: [[1, 2, 3]]}}\n" +
				"expect: [{topics: __*, max_stall: {}}]",
			"disk 1 of broker 1 is destroyed", "stall [a] too-few-voters",
		},
		"one of two disks": {
			disks + "controllers: 3\ntopics: {a: {partitions: 6}, b: {placement: [" +
				strings.Repeat("[10], ", 24) + "]}}",
			"disk 2 of broker 10 is destroyed", "loss [b] one-replica, stall [b] one-replica",
		},
		"the disk with the metadata": {disks + "topics: {a: {partitions: 6}}", "disk 1 of broker 10 is destroyed", ""},
		"partitions with different numbers of replicas": {
			"brokers: 3\ntopics: {a: {placement: [[1, 2, 3], [2]]}, b: {placement: [[2, 3, 1], [1]]}}",
			"broker 1 fails", "stall [b] one-replica",
		},
		"a topic that is scaled down": {
			"brokers: 3\ntopics: {a: {placement: [" + strings.Repeat("[2], ", 20_000) + "]}, b: {placement: [[1]]}}",
			"broker 1 fails", "stall [b] one-replica",
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := parse(t, c.file)
			r, text := sweep(f, seedOf(f, c.failure), seedOf(f, c.failure), false)
			var got []string
			for _, finding := range r.Findings {
				if finding.Missed {
					got = append(got, fmt.Sprint(finding.Effect, " ", finding.Topics, " ", finding.Causes[0].ID))
				}
			}
			if strings.Join(got, ", ") != c.want || len(r.Bugs)+len(r.Unknown) > 0 {
				t.Errorf("got %q, want %q:\n%s", got, c.want, text)
			}
		})
	}
}

// A remedy must name every change that the topic needs.
func TestRemedies_OfMinISR(t *testing.T) {
	for text, want := range map[string]string{
		"brokers: 3\ntopics: {a: {placement: [[1, 2]], configs: {min.insync.replicas: 3}}}": "reassign. Set min.insync",
		"brokers: 3\nconfigs: {transaction.state.log.min.isr: 3}":                           "state.log.min.isr=2",
	} {
		if _, got := sweep(parse(t, text), 1, 1, false); !strings.Contains(got, want) {
			t.Errorf("%q: want %q:\n%s", text, want, got)
		}
	}
}

func TestUnknown_IsNeverAPass(t *testing.T) {
	for text, want := range map[string]string{
		"brokers: 3": "some failures were not simulated: run at least the seeds 1-13",
		"brokers: 1\nconfigs: {offsets.topic.replication.factor: 3}": "lower offsets.topic.replication.factor",
	} {
		if r, got := sweep(parse(t, text), 1, 1, false); r.Verdict != report.Unknown || !strings.Contains(got, want) {
			t.Errorf("%q: the verdict is %s, want unknown and %q:\n%s", text, r.Verdict, want, got)
		}
	}
}

func TestLimits_NameAQuorumThatOneFailureStops(t *testing.T) {
	for text, want := range map[string]bool{"brokers: 3\ncontrollers: 2": true, "brokers: 3\ncontrollers: 3": false} {
		limits := strings.Join(trial.Limits(parse(t, text)), "\n")
		if strings.Contains(limits, "no majority after these failures: node 4 fails") != want {
			t.Errorf("%q:\n%s", text, limits)
		}
	}
}

func TestRun_Repeats(t *testing.T) {
	f := load(t, "unclean")
	if first, second := trial.Run(f, 4), trial.Run(f, 4); !reflect.DeepEqual(first, second) {
		t.Errorf("two runs of one seed differ:\n%+v\n%+v", first, second)
	}
}

// BenchmarkSeedCost reports what a seed of 6 brokers and 1,000 partitions costs in default seeds. It fails above ten.
func BenchmarkSeedCost(b *testing.B) {
	text := "brokers:\n"
	for id := range 6 {
		text += fmt.Sprintf("- {id: %d, rack: r%d}\n", id, id%3)
	}
	text += "topics:\n"
	for i := range 50 {
		text += fmt.Sprintf("  topic-%d: {partitions: 20}\n", i)
	}
	f := parse(b, text)
	var own, standard time.Duration
	for b.Loop() {
		for i := range trial.Cases(f) {
			seed, began := uint64(i+1), time.Now()
			if r := trial.Run(f, seed); r.Effects == nil || r.Bug != nil {
				b.Fatalf("seed %d: %+v", seed, r)
			}
			own += time.Since(began)
			began = time.Now()
			plan, err := world.Generate(seed, fault.Mixed)
			if err != nil {
				b.Fatal(err)
			}
			operator.Run(plan, world.Options{Probes: true, NoDigest: true},
				check.Options{SearchWindows: true, Recovery: true})
			standard += time.Since(began)
		}
	}
	ratio := float64(own) / float64(standard)
	b.ReportMetric(ratio, "default-seeds/seed")
	if ratio > 10 {
		b.Errorf("a seed costs %.1f default seeds, want at most 10", ratio)
	}
}
