package faultgen

import (
	"context"
	"errors"
	"fmt"
	"html"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

func TestShrink_KeepsTheSameRepeatableFailure(t *testing.T) {
	t.Setenv(ht.ArtifactsEnv, t.TempDir())
	flaky := 0
	s := &search{t: t, cfg: ht.Config{Brokers: 1}}
	s.test = func(t testing.TB, c *ht.Cluster) {
		time.Sleep(5 * time.Second)
		has := func(text string) bool { return strings.Contains(fmt.Sprint(c.Faults()), text) }
		if !has("after=3s") {
			flaky++
		}
		switch {
		case !has("latency"):
		case !has("after=2s"):
			panic("another failure")
		case has("after=3s") || flaky%2 == 1:
			t.Fatal("the failure")
		}
	}
	o := s.shrink(s.run(mustParse(t, "seed=1; heal after=1s optional; heal after=2s optional; heal after=3s optional; "+
		"pause broker:0 name=a after=4s optional; latency broker:0 1s when=fired:a optional")))
	want := "seed=1; heal after=2s optional; heal after=3s optional; latency broker:0 1s after=4s optional"
	if log := s.describe(o); !strings.Contains(log, "Repeat: "+CaseEnv+"='"+want+"' go test") {
		t.Errorf("got %s, want %s, also in the log:\n%s", o.testCase, want, log)
	}
}

func mustParse(t *testing.T, text string) testCase {
	t.Helper()
	c, err := parseCase(text, 1)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// failEvery returns a test that fails in its first run, and then in every nth.
func failEvery(n int) func(testing.TB, *ht.Cluster) {
	runs := 0
	return func(t testing.TB, _ *ht.Cluster) {
		runs++
		if (runs-1)%n == 0 {
			t.Logf("got <1>")
			t.Fatal("wrong balances")
		}
	}
}

// Shrinking confirms no smaller case here, because the failure is too rare.
func TestMeasure_ReportsARareFailureWithOnlyItsFiredFaults(t *testing.T) {
	dir := t.TempDir()
	t.Setenv(ht.ArtifactsEnv, dir)
	s := &search{t: t, cfg: oneBroker, test: failEvery(5)}
	c := mustParse(t, "seed=1; pause broker:0 name=a optional; heal when=ended:a optional; "+
		"drop-response EndTxn optional")
	log := s.describe(s.measure(s.shrink(s.run(c))))
	page, err := os.ReadFile(dir + "/faultgen-" + t.Name() + ".html")
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"Case: seed=1; pause broker:0 optional\n", "It failed again in 4 of 20 runs", "got <1>", "FAIL: wrong balances",
		"Repeat: " + CaseEnv + "='seed=1; pause broker:0 optional' go test",
	} {
		if !strings.Contains(log, want) || !strings.Contains(html.UnescapeString(string(page)), want) {
			t.Errorf("got this log, want %q in it and in the page:\n%s", want, log)
		}
	}
	if strings.Contains(log, "did not fire") || !strings.Contains(string(page), `"verdict">wrong balances`) {
		t.Errorf("got this log, want no fault that did not fire, and the message as the verdict of the page:\n%s", log)
	}
}

func TestShrink_KeepsAFaultThatFailsByNotFiring(t *testing.T) {
	s := &search{t: t, cfg: oneBroker, test: func(testing.TB, *ht.Cluster) {}}
	o := s.shrink(s.run(mustParse(t, "seed=1; heal; drop-response EndTxn")))
	if got, want := o.testCase.String(), "seed=1; drop-response EndTxn"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// skipAfter returns a test that skips all but its first runs.
func skipAfter(runs int) func(testing.TB, *ht.Cluster) {
	return func(t testing.TB, _ *ht.Cluster) {
		runs--
		if runs < 0 {
			t.Skip("nothing to do")
		}
	}
}

func TestReplay_FailsIfTheGeneratorHasChanged(t *testing.T) {
	idle := func(testing.TB, *ht.Cluster, int) {}
	s := searchWithInputs(t, oneBroker, rapid.IntRange(1, 100), idle)
	text, _, _ := strings.Cut(s.describe(s.run(mustParse(t, "seed=1; input=5; pause broker:0"))), "\n")
	text = strings.TrimPrefix(text, "Case: ")
	if err := s.replay(text); err != nil {
		t.Errorf("%s: got %v with the same generator, want a pass", text, err)
	}
	err := searchWithInputs(t, oneBroker, rapid.IntRange(101, 200), idle).replay(text)
	if !strings.Contains(fmt.Sprint(err), "its generator has changed") {
		t.Errorf("%s: got %v with another generator, want an error that says so", text, err)
	}
}

func TestReplay_SkipsAFaultWhoseNameTheOthersKeepFromBeingUsed(t *testing.T) {
	s := &search{t: t, cfg: oneBroker, test: func(_ testing.TB, c *ht.Cluster) {
		if len(c.Faults()) == 0 {
			c.Run("rare", func(ctx context.Context, _ *ht.Process) error { <-ctx.Done(); return nil })
		}
	}}
	for _, c := range []struct {
		env, client string
		want        error
	}{{"set", "rare", nil}, {"set", "typo", ht.ErrNotFired}, {"", "rare", ht.ErrNotFired}} {
		t.Setenv(CaseEnv, c.env)
		if err := s.replay("seed=1; pause broker:0; kill client:" + c.client + " optional"); !errors.Is(err, c.want) {
			t.Errorf("with %s=%q and the client %s, got %v, want %v", CaseEnv, c.env, c.client, err, c.want)
		}
	}
}

func TestReplay_DoesNotPassByChance(t *testing.T) {
	t.Setenv(ht.ArtifactsEnv, t.TempDir())
	idle, rare := func(testing.TB, *ht.Cluster) {}, failEvery(15)
	for _, tc := range []struct {
		text string
		test func(testing.TB, *ht.Cluster)
		want string
	}{
		{"seed=1; pause broker:0", idle, "<nil>"},
		{"seed=1; pause broker:0", rare, "run 1 of the case failed: wrong balances"},
		{"seed=1; pause broker:0", rare, "run 15 of the case failed: wrong balances"},
		{"seed=1; pause broker:0; drop-response EndTxn optional", idle, `EndTxn optional" never fired in 20 runs`},
		{"seed=1; input=2; pause broker:0", idle, "is of another test"},
		{"seed=1; pause broker:0", skipAfter(1), "the test skipped run 2"},
		{"seed=1; input=x", idle, "is invalid"},
	} {
		s := &search{t: t, cfg: oneBroker, test: tc.test}
		if err := s.replay(tc.text); !strings.Contains(fmt.Sprint(err), tc.want) {
			t.Errorf("%s: got %v, want %s", tc.text, err, tc.want)
		}
	}
}

func TestCheckInputs_DrawsShrinksAndReplaysTheInput(t *testing.T) {
	t.Setenv(ht.ArtifactsEnv, t.TempDir())
	var failed []int
	inputs := rapid.SliceOfN(rapid.IntRange(0, 9), 1, 40)
	test := func(t testing.TB, _ *ht.Cluster, input []int) {
		if slices.Contains(input, 7) {
			failed = input
			t.Fatal("a seven")
		}
	}
	s := searchWithInputs(t, oneBroker, inputs, test)
	generate, _ := s.generator(firing)
	var c testCase
	for i := 0; len(failed) < 10; i++ {
		c = s.draw(generate, 1, i)
		s.run(c)
	}
	o := s.shrink(s.run(c))
	failed = nil
	err := s.replay(o.testCase.String())
	if log := s.describe(o); err == nil || len(failed) > 4 || !strings.Contains(log, fmt.Sprintln("Input:", failed)) {
		t.Errorf("got %v for the input %v, want a failure for at most 4 numbers, which this log names:\n%s",
			err, failed, log)
	}

	failed = nil
	CheckInputs(t, oneBroker, nil, inputs, func(_ testing.TB, _ *ht.Cluster, input []int) { failed = input },
		Replay(o.testCase.String()))
	if !slices.Contains(failed, 7) {
		t.Errorf("got the input %v from Replay, want the one with a seven", failed)
	}
}

// With rapid.Check of rapid 1.3.0, the seeds 1 to 1,000 give 5,950 distinct cases of 100,000.
func TestGenerator_ConsecutiveSeedsGiveDistinctCases(t *testing.T) {
	s := new(search)
	generate, _ := s.generator(Schedule(time.Second, Outage(ht.Controller(), ht.Client("c"))))
	var cases []string
	for seed := range uint64(20) {
		for i := range 25 {
			cases = append(cases, s.draw(generate, seed+1, i).String())
		}
	}
	if again := s.draw(generate, 1, 3).String(); again != cases[3] {
		t.Errorf("the same seed gave %s and %s", cases[3], again)
	}
	slices.Sort(cases)
	if n := len(slices.Compact(cases)); n != 500 {
		t.Errorf("got %d distinct cases of 500", n)
	}
}

func TestGenerator_RefusesAUselessRunWithoutFaults(t *testing.T) {
	t.Setenv(ht.ArtifactsEnv, t.TempDir())
	for want, test := range map[string]func(testing.TB, *ht.Cluster){
		"fails without faults": func(t testing.TB, _ *ht.Cluster) { t.Error("broken") },
		"nothing to disturb":   func(testing.TB, *ht.Cluster) {},
	} {
		s := &search{t: t, cfg: ht.Config{Brokers: 1}, test: test}
		if _, err := s.generator(nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestSchedule_GeneratesFaultsThatParse(t *testing.T) {
	leader, client := ht.Leader("t", 0), ht.Client("c")
	schedule := Schedule(time.Second, On(Outage(leader, client), ht.Rebalance("g")), Slowdown(leader, client),
		Restart(leader), MoveLeader(leader), ForceRebalance("g"), Disk(leader), DropResponse(0), ReturnError(0))
	kinds, chains := map[string]bool{}, 0
	for i := range 500 {
		c := testCase{seed: Seed().Example(i), input: i % 3, faults: schedule.Example(i), realTime: i%2 == 0}
		if parsed, err := parseCase(c.String(), 3); err != nil || parsed.String() != c.String() {
			t.Fatalf("%s was parsed as %s: %v", c, parsed, err)
		}
		chains += strings.Count(c.String(), " when=")
		for _, f := range c.faults {
			kinds[strings.Fields(f.String())[0]] = true
		}
	}
	if len(kinds) != 16 || chains == 0 {
		t.Errorf("got %d chains and the kinds %v, want some and all 16 apart from heal", chains, kinds)
	}
}
