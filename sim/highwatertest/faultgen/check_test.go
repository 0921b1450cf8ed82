package faultgen

import (
	"strings"
	"testing"
	"time"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

func TestSearch_ShrinksOnlyToTheSameRepeatableFailure(t *testing.T) {
	t.Setenv(ht.ArtifactsEnv, t.TempDir())
	runs := 0
	s := &search{t: t, cfg: ht.Config{Brokers: 1}, outcomes: map[string]*outcome{}}
	s.test = func(t testing.TB, c *ht.Cluster) {
		runs++
		switch delay := c.Faults()[0].Fault.String(); {
		case strings.Contains(delay, "2s"):
			panic("another failure")
		case !strings.Contains(delay, "3s") || runs%2 == 0:
			t.Fatalf("run %d", runs)
		}
	}
	for _, tc := range []struct {
		text  string
		fails bool
		runs  int // so far
	}{
		{"seed=1; heal after=1s optional; heal", true, 1},
		{"seed=1; heal after=1s optional; heal", true, 1},
		{"seed=2; heal after=4s optional; heal", false, 1}, // unrelated
		{"seed=1; heal after=3s optional; heal", false, 3}, // flaky
		{"seed=1; heal after=2s optional; heal", false, 4},
		{"seed=1; heal after=1s optional", true, 7},
	} {
		c, err := parseCase(tc.text, 1)
		o := s.evaluate(c)
		if err != nil || c.String() != tc.text || o.failed() != tc.fails || runs != tc.runs {
			t.Errorf("%s: failed=%t after %d runs, want %t after %d: %v", c, o.failed(), runs, tc.fails, tc.runs, err)
		}
		if o.failed() {
			s.last = c
		}
	}
	want := "Repeat: " + CaseEnv + "='seed=1; heal after=1s optional' go test"
	if log := s.evaluate(s.last).log; !strings.Contains(log, want) {
		t.Errorf("the log lacks %q:\n%s", want, log)
	}
}

func TestSchedule_GeneratesFaultsThatParse(t *testing.T) {
	leader, client := ht.Leader("t", 0), ht.Client("c")
	schedule := Schedule(time.Second, On(Outage(leader, client), ht.Rebalance("g")), Slowdown(leader, client),
		Restart(leader), MoveLeader(leader), ForceRebalance("g"), Disk(leader), DropResponse(0), ReturnError(0))
	kinds := map[string]bool{}
	for i := range 500 {
		c := testCase{Seed().Example(i), schedule.Example(i)}
		if parsed, err := parseCase(c.String(), 3); err != nil || parsed.String() != c.String() {
			t.Fatalf("%s was parsed as %s: %v", c, parsed, err)
		}
		for _, f := range c.faults {
			kinds[strings.Fields(f.String())[0]] = true
		}
	}
	if len(kinds) != 16 {
		t.Errorf("got the kinds %v, want all 16 apart from heal", kinds)
	}
}
