package faultgen

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

func TestShrink_KeepsTheSameRepeatableFailure(t *testing.T) {
	t.Setenv(ht.ArtifactsEnv, t.TempDir())
	flaky := 0
	s := &search{t: t, cfg: ht.Config{Brokers: 1}}
	s.test = func(t testing.TB, c *ht.Cluster) {
		has := func(text string) bool { return strings.Contains(fmt.Sprint(c.Faults()), text) }
		if !has("after=3s") {
			flaky++
		}
		switch {
		case !has("disconnect"):
		case !has("after=2s"):
			panic("another failure")
		case has("after=3s") || flaky%2 == 1:
			t.Fatal("the failure")
		}
	}
	c, err := parseCase("seed=1; heal after=1s optional; heal after=2s optional; heal after=3s optional; "+
		"pause client:* name=a on=request:Produce nth=2 optional; disconnect client:* when=fired:a optional", 1)
	if err != nil {
		t.Fatal(err)
	}
	o := s.shrink(s.run(c))
	c = o.testCase
	want := "seed=1; heal after=2s optional; heal after=3s optional; disconnect client:* on=request:Produce optional"
	if c.String() != want || !strings.Contains(o.log, "Repeat: "+CaseEnv+"='"+want+"' go test") {
		t.Errorf("got %s, want %s, also in the log:\n%s", c, want, o.log)
	}
}

// With rapid.Check of rapid 1.3.0, the seeds 1 to 1,000 give 5,950 distinct cases of 100,000.
func TestGenerator_ConsecutiveSeedsGiveDistinctCases(t *testing.T) {
	generate, _ := new(search).generator(Schedule(time.Second, Outage(ht.Controller(), ht.Client("c"))))
	var cases []string
	for seed := range uint64(20) {
		for i := range 25 {
			cases = append(cases, generate.draw(seed+1, i).String())
		}
	}
	if again := generate.draw(1, 3).String(); again != cases[3] {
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
		c := testCase{Seed().Example(i), schedule.Example(i), i%2 == 0}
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
