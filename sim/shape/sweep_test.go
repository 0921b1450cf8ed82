package shape_test

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/clusterfile"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/scenario/operator"
	"github.com/highwater-log/highwater/sim/shape/analysis"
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

func parse(t rapid.TB, text string, properties ...config.Setting) *clusterfile.File {
	t.Helper()
	f, err := clusterfile.Parse("cluster.yaml", []byte(text), properties)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// sweep runs the seeds from first to last. With failFast, it ends at the first that fails.
func sweep(f *clusterfile.File, first, last uint64, failFast bool) (r *report.Report, text string) {
	a := analysis.New(f)
	r = report.New(a, "test", "sweep")
	for seed := first; seed <= last; seed++ {
		if failed := r.Add(trial.Run(trial.NewPlan(a, seed))); failed && failFast {
			break
		}
	}
	r.Finish()
	r.AddRemedy(func(*analysis.Analysis, *report.Report) {})
	var b strings.Builder
	_ = r.WriteText(&b)
	return r, b.String()
}

// sweepRacks runs the aimed seeds in which a rack is lost.
func sweepRacks(f *clusterfile.File) *report.Report {
	a := analysis.New(f)
	r := report.New(a, "test", "sweep")
	for i, c := range a.Cases {
		if c.Failure == clusterfile.Rack {
			r.Add(trial.Run(trial.NewPlan(a, uint64(i+1))))
		}
	}
	r.Finish()
	return r
}

// seedOf returns the first seed whose case has the given text.
func seedOf(f *clusterfile.File, text string) uint64 {
	return uint64(1 + slices.IndexFunc(analysis.New(f).Cases, func(c analysis.Case) bool { return c.Text == text }))
}

// Each unsafe set-up is named with its remedy within 50 seeds. Its correction passes the seed that showed it and, at
// the nightly size, 500 seeds.
func TestUnsafeSetups(t *testing.T) {
	testsize.Require(t, testsize.CI, "simulates many clusters")
	for _, c := range []struct{ file, topic, cause, remedy string }{
		{"one-replica", "orders", analysis.OneReplica, "3 replicas"},
		{"min-insync", "orders", analysis.MinISRIsFactor, "Set min.insync.replicas=2"},
		{"one-rack", "orders", analysis.ReplicasShareRack, "spread evenly over the racks"},
		{"voters", "orders", analysis.VotersShareRack, "Make nodes 1, 3 and 4 the voters"},
		{"unclean", "orders", analysis.UncleanElection, "unclean.leader.election.enable=false"},
		{"internal", "__consumer_offsets", analysis.InternalOneReplica, "offsets.topic.replication.factor=3"},
	} {
		t.Run(c.file, func(t *testing.T) {
			r, text := sweep(load(t, c.file), 1, 50, true)
			if r.Verdict != report.Missed {
				t.Fatalf("the verdict is %s:\n%s", r.Verdict, text)
			}
			i := slices.IndexFunc(r.Findings, func(f *report.Finding) bool { return f.Missed && f.Shown })
			if i < 0 {
				t.Fatalf("no seed shows a missed expectation:\n%s", text)
			}
			got := r.Findings[i]
			if len(got.Causes) != 1 || got.Causes[0].ID != c.cause ||
				!strings.Contains(got.Causes[0].Remedy, c.remedy) || !slices.Contains(got.Topics, c.topic) {
				t.Errorf("want the cause %s for %s, and a remedy with %q:\n%s", c.cause, c.topic, c.remedy, text)
			}
			t.Logf("named by seed %d", got.Seed)
			fixed := load(t, c.file+"-fixed")
			r, text = sweep(fixed, got.Seed, got.Seed, false)
			shows := slices.ContainsFunc(r.Findings, func(f *report.Finding) bool { return f.Missed || f.Shown })
			if shows || len(r.Bugs)+len(r.Unknown) > 0 {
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

// Without a spare voter, a leader acknowledges few acks=1 writes before their commit, so a seed need not lose any.
func TestAcksOne_WithoutASpareVoter(t *testing.T) {
	for _, voters := range []string{"[2]", "[2, 3]"} {
		f := parse(t, "brokers: 3\nvoters: "+voters+"\ntopics: {a: {placement: [[1, 2, 3]]}}\nexpect: [{acks: 1}]")
		seed := seedOf(f, "disk 1 of broker 1 is destroyed")
		if r, text := sweep(f, seed, seed, false); len(r.Bugs) > 0 {
			t.Errorf("voters %s: got a bug, want none:\n%s", voters, text)
		}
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
		"acks=1 in a clean restart": {
			"brokers: 3\ntopics: {a: {}}\nexpect: [{topics: a, acks: 1, no_loss: [restart]}]",
			"rolling restart of brokers 1, 2, 3", "",
		},
		"acks=0": {"brokers: 3\ntopics: {a: {}}\nexpect: [{acks: 0}]", "broker 2 fails", "loss [a] acks-0"},
		"one partition that may be on any broker": {
			"brokers: 7\ntopics: {a: {replicas: 1}}", "broker 6 fails", "stall [a] one-replica",
		},
		"one partition that may be on any disk": {
			"brokers: [{id: 1, disks: 4}, {id: 2}, {id: 3}]\ntopics: {a: {placement: [[1]]}}",
			"disk 3 of broker 1 is destroyed", "loss [a] one-replica, stall [a] one-replica",
		},
		"min.insync.replicas=1": {
			"brokers: 3\ntopics: {a: {configs: {min.insync.replicas: 1}}}",
			"disk 1 of broker 1 is destroyed while the other replicas lag", "loss [a] min-insync-1",
		},
		"an unclean election of a lagging replica": {
			"brokers: 3\ntopics: {a: {configs: {min.insync.replicas: 1, unclean.leader.election.enable: true}}}",
			"broker 1 fails while the other replicas lag", "loss [a] unclean-election",
		},
		"all replicas in one rack": {
			"brokers: [{id: 1, rack: a}, {id: 2, rack: b}, {id: 3, rack: c}, {id: 4, rack: a}]\n" +
				"topics: {a: {placement: [[1, 4]]}}\nexpect: [{max_stall: {}}]",
			"rack a is lost", "loss [a] replicas-share-rack",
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
			"node 4 is cut off", "stall [__cluster_metadata __consumer_offsets __transaction_state a] too-few-voters",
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
			"broker 1 fails", "stall [a b] one-replica",
		},
		"a topic that is scaled down": {
			"brokers: 3\ntopics: {a: {placement: [" + strings.Repeat("[2], ", 20_000) + "]}, b: {placement: [[1]]}}",
			"broker 1 fails", "stall [a b] one-replica",
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := parse(t, c.file)
			r, text := sweep(f, seedOf(f, c.failure), seedOf(f, c.failure), false)
			var got []string
			for _, finding := range r.Findings {
				if finding.Missed && finding.Shown {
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
func TestRemedies(t *testing.T) {
	for text, want := range map[string]string{
		"brokers: 3\ntopics: {a: {placement: [[1, 2]], configs: {min.insync.replicas: 3}}}": "reassign. Set min.insync",
		"brokers: 3\nconfigs: {transaction.state.log.min.isr: 3}":                           "state.log.min.isr=2",
		"brokers: [{id: 1, rack: a}, {id: 2, rack: a}, {id: 3, rack: b}, {id: 4, rack: b}]\n" +
			"controllers: [{id: 9, rack: c}]\nvoters: [1, 3, 9]": "1. Give each partition 4 replicas",
		"brokers: 3\nexpect: [{max_stall: 500ms}]": "1. Expect max_stall: {broker: ",
	} {
		if _, got := sweep(parse(t, text), 1, 1, false); !strings.Contains(got, want) {
			t.Errorf("%q: want %q:\n%s", text, want, got)
		}
	}
}

func TestUnknown_IsNeverAPass(t *testing.T) {
	for text, want := range map[string]string{
		"brokers: 3": "some failures were not simulated: run at least the seeds 1-13",
		"brokers: 3\nconfigs: {offsets.topic.replication.factor: 4}": "lower offsets.topic.replication.factor",
		"brokers: 3\nexpect: [{no_loss: [], max_stall: {}}]":         "because the file expects nothing",
		"brokers: [{id: 1, rack: a}, {id: 2, rack: a}, {id: 3}]":     "because the file gives no rack for broker 3",
	} {
		if r, got := sweep(parse(t, text), 1, 1, false); r.Verdict != report.Unknown || !strings.Contains(got, want) {
			t.Errorf("%q: the verdict is %s, want unknown and %q:\n%s", text, r.Verdict, want, got)
		}
	}
}

// cell returns what a kind of failure does to a topic.
func cell(t rapid.TB, r *report.Report, kind, topic string) *report.Topic {
	t.Helper()
	for _, k := range r.Kinds {
		for _, got := range k.Topics {
			if string(k.Failure) == kind && got.Name == topic {
				return got
			}
		}
	}
	t.Fatalf("the report lacks the failure %s of %s", kind, topic)
	return nil
}

// The seeds simulate every failure of the kind, so only the gap prevents a pass.
func TestGaps_ReachTheVerdict(t *testing.T) {
	const racks = "brokers: [{id: 1, rack: a}, {id: 2, rack: b}, {id: 3, rack: c}]\nconfigs: {min.insync.replicas: 2}\n"
	for text, want := range map[string]report.Verdict{
		"origin: kafka": report.Met,
		"origin: kafka\nexpect: [{max_stall: 9s}]": report.Unknown,
		"controllers: 3":           report.Unknown,
		"incomplete: [the voters]": report.Unknown,
	} {
		r := sweepRacks(parse(t, racks+text))
		if got := cell(t, r, "rack", "__consumer_offsets"); got.Verdict != want {
			t.Errorf("%q: got %+v, want the verdict %s", text, got, want)
		}
	}
}

// Every sentence that reports a success names the danger that remains.
func TestTwoSites_PassWithTheirCondition(t *testing.T) {
	const (
		sites = "brokers: [{id: 1, rack: a}, {id: 2, rack: a}, {id: 3, rack: b}, {id: 4, rack: b}]\n" +
			"controllers: [{id: 9, rack: c}]\nvoters: [1, 3, 9]\n" +
			"expect: [{no_loss: [], max_stall: {}}, {topics: orders, no_loss: [rack], max_stall: {rack: 10s}}]\n"
		want = "lost if a rack is destroyed while all replicas outside it lag, because one rack alone meets " +
			"min.insync.replicas for orders"
	)
	r := sweepRacks(parse(t, sites+"topics: {orders: {replicas: 4}}"))
	if r.Verdict != report.Met || !strings.HasSuffix(r.Summary(), want) {
		t.Errorf("got %s: %q, want met and %q", r.Verdict, r.Summary(), want)
	}
	if got := cell(t, r, "rack", "orders").Loss(); got != "no loss unless replicas lag" {
		t.Errorf("the table says %q, want the condition", got)
	}
	r, _ = sweep(parse(t, sites+"topics: {orders: {replicas: 3}}"), 1, 0, false)
	if !strings.HasSuffix(r.Remedy.Checked, want) {
		t.Errorf("got the remedy %+v, want %q", r.Remedy, want)
	}
}

func TestUnreadControllers_AreACondition(t *testing.T) {
	for text, want := range map[string]int{
		"controllers: 3": 0, "origin: highwater": 0, "origin: highwater\ncontrollers: 3": 1,
	} {
		if r, _ := sweep(parse(t, "brokers: 3\n"+text), 1, 0, false); len(r.Conditions) != want {
			t.Errorf("%q: got the conditions %q, want %d", text, r.Conditions, want)
		}
	}
}

func TestKafkaTimeouts_ReachTheVerdict(t *testing.T) {
	const file = "brokers: [{id: 1, rack: a}, {id: 2, rack: b}, {id: 3, rack: c}]\norigin: kafka\n" +
		"dynamic_configs: {min.insync.replicas: 2}\nexpect:\n- {no_loss: [], max_stall: {}}\n" +
		"- max_stall: {rack: 40s}\n"
	const key = "broker.session.timeout.ms"
	for value, want := range map[string]string{
		"18000": "rack. The limits on stalls hold if Kafka elects new leaders within 38s",
		"60000": "unknown, because the sweep cannot time a failover of Kafka: raise max_stall for rack to 2m2s",
	} {
		for _, f := range []*clusterfile.File{
			parse(t, file, config.Setting{Key: key, Value: value}), parse(t, file+"configs: {"+key+": "+value+"}"),
		} {
			if r := sweepRacks(f); !strings.Contains(r.Summary(), want) || len(r.Unused) > 0 {
				t.Errorf("%s: got %q and the unused configs %v, want %q and none", value, r.Summary(), r.Unused, want)
			}
		}
	}
	for _, bad := range []config.Setting{{Key: key, Value: "60s"}, {Key: "broker.session.timeout", Value: "60000"}} {
		if _, err := clusterfile.Parse("cluster.yaml", []byte(file), []config.Setting{bad}); err == nil {
			t.Errorf("%s=%s is accepted, want an error", bad.Key, bad.Value)
		}
	}
}

func TestSessionTimeout_ReachesTheVerdict(t *testing.T) {
	f := parse(t, "brokers: [{id: 1, rack: a}, {id: 2, rack: b}, {id: 3, rack: c}]\n"+
		"expect:\n- {no_loss: [], max_stall: {}}\n- max_stall: {rack: 20s}\n",
		config.Setting{Key: config.SessionTimeout, Value: "9000"})
	if got, want := sweepRacks(f).Summary(), "raise max_stall for rack to 25s"; !strings.Contains(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestProperties_DoNotReplaceStoredValues(t *testing.T) {
	for _, file := range []string{
		"brokers: 3\ndynamic_configs: {min.insync.replicas: 3}",
		"brokers: [{id: 1}, {id: 2, dynamic_configs: {min.insync.replicas: 3}}, {id: 3}]",
	} {
		r, text := sweep(parse(t, file, config.Setting{Key: "min.insync.replicas", Value: "2"},
			config.Setting{Key: "confluent.balancer.enable", Value: "true"}), 1, 1, false)
		if r.Verdict != report.Missed || !r.Findings[0].Shown ||
			!strings.Contains(text, "min.insync.replicas: the cluster stores the value 3") ||
			!strings.Contains(text, "confluent.balancer.enable: the sweep does not apply") {
			t.Errorf("%q: want a stall in the seed, and both keys without effect:\n%s", file, text)
		}
	}
}

func TestProperties_CannotTellWhetherAValueIsStored(t *testing.T) {
	for value, gaps := range map[string]int{"2": 1, "3": 0} {
		f := parse(t, "brokers: 3\nconfigs: {min.insync.replicas: 3}",
			config.Setting{Key: "min.insync.replicas", Value: value})
		if got := analysis.New(f).Gaps; len(got) != gaps {
			t.Errorf("the value %s: got the gaps %v, want %d", value, got, gaps)
		}
	}
}

func TestRemedy_IsWithheldIfItsSweepFails(t *testing.T) {
	r := report.New(analysis.New(load(t, "one-replica")), "test", "sweep")
	r.Finish()
	r.AddRemedy(func(_ *analysis.Analysis, check *report.Report) {
		check.Add(&trial.Result{Seed: 1, Unknown: "timeout"})
	})
	if len(r.Remedy.Steps) > 0 || r.Findings[0].Causes[0].Remedy != "" {
		t.Errorf("got the remedy %+v, want none", r.Remedy)
	}
}

func TestRun_Repeats(t *testing.T) {
	a := analysis.New(load(t, "unclean"))
	first, second := trial.Run(trial.NewPlan(a, 4)), trial.Run(trial.NewPlan(a, 4))
	if !reflect.DeepEqual(first, second) {
		t.Errorf("two runs of one seed differ:\n%+v\n%+v", first, second)
	}
}

// sixBrokers returns a file whose topics have no placement.
func sixBrokers(topics, partitions int) string {
	var b strings.Builder
	b.WriteString("brokers:\n")
	for id := range 6 {
		fmt.Fprintf(&b, "- {id: %d, rack: r%d}\n", id, id%3)
	}
	b.WriteString("topics:\n")
	for i := range topics {
		fmt.Fprintf(&b, "  topic-%d: {partitions: %d}\n", i, partitions)
	}
	return b.String()
}

// BenchmarkVerdictCost reports what a verdict for 2,000 topics costs in verdicts for one topic. It fails above two.
func BenchmarkVerdictCost(b *testing.B) {
	var cost [2]time.Duration
	for b.Loop() {
		for i, topics := range []int{1, 2000} {
			began := time.Now()
			if r, text := sweep(parse(b, sixBrokers(topics, 6)), 1, 50, false); r.Verdict != report.Met {
				b.Fatalf("the verdict is %s, want met:\n%s", r.Verdict, text)
			}
			cost[i] += time.Since(began)
		}
	}
	ratio := float64(cost[1]) / float64(cost[0])
	b.ReportMetric(ratio, "small-verdicts/verdict")
	if ratio > 2 {
		b.Errorf("2,000 topics cost %.1f times as much as one, want at most 2", ratio)
	}
}

// BenchmarkSeedCost reports what a seed of 6 brokers and 1,000 partitions costs in default seeds. It fails above 20.
func BenchmarkSeedCost(b *testing.B) {
	a := analysis.New(parse(b, sixBrokers(50, 20)))
	var own, standard time.Duration
	for b.Loop() {
		for i := range a.Cases {
			seed, began := uint64(i+1), time.Now()
			if r := trial.Run(trial.NewPlan(a, seed)); r.Effects == nil || r.Bug != nil {
				b.Fatalf("seed %d: %+v", seed, r)
			}
			own += time.Since(began)
			began = time.Now()
			plan, err := world.Generate(seed, fault.Mixed)
			if err != nil {
				b.Fatal(err)
			}
			world.Run(plan, world.Options{Probes: true, NoDigest: true, Scenarios: operator.For(plan)})
			standard += time.Since(began)
		}
	}
	ratio := float64(own) / float64(standard)
	b.ReportMetric(ratio, "default-seeds/seed")
	if ratio > 20 {
		b.Errorf("a seed costs %.1f default seeds, want at most 20", ratio)
	}
}
