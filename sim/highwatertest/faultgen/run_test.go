package faultgen

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

var (
	oneBroker = ht.Config{Brokers: 1}
	firing    = rapid.Just([]ht.Fault{ht.Pause(ht.Broker(0))})
)

func TestRunCases_ContinuesInRealTimeFromTheCaseThatStopsTheClock(t *testing.T) {
	t.Parallel()
	var calls atomic.Int32
	s := &search{t: t, cfg: oneBroker, test: func(testing.TB, *ht.Cluster) {
		if calls.Add(1) > 1 {
			var mu sync.Mutex
			mu.Lock()
			time.AfterFunc(time.Millisecond, mu.Unlock)
			mu.Lock()
		}
	}}
	var passed []string
	for _, o := range s.runCases(3, func(i int) testCase { return testCase{seed: uint64(i)} }) {
		if !o.failed() && o.unfinished == nil {
			passed = append(passed, o.testCase.String())
		}
	}
	if got, want := strings.Join(passed, ", "), "seed=0, seed=1; real-time, seed=2; real-time"; got != want {
		t.Errorf("got the passes %q, want %q", got, want)
	}
}

func TestRun_UsesOneThreadOnlyInVirtualTime(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	for concurrency, want := range []int{1, 2} {
		var got int
		s := &search{t: t, cfg: oneBroker, concurrency: concurrency}
		s.test = func(testing.TB, *ht.Cluster) { got = runtime.GOMAXPROCS(0) }
		s.run(testCase{})
		if after := runtime.GOMAXPROCS(0); got != want || after != 2 {
			t.Errorf("concurrency %d: got %d threads and then %d, want %d and 2", concurrency, got, after, want)
		}
	}
}

func TestExplore_PassesOnlyWhatItRan(t *testing.T) {
	idle := func(testing.TB, *ht.Cluster) {}
	for name, tc := range map[string]struct {
		search   search
		schedule *rapid.Generator[[]ht.Fault]
		want     error
	}{
		"fired":    {search{test: idle}, firing, nil},
		"leak":     {search{test: func(testing.TB, *ht.Cluster) { go func() { select {} }() }}, firing, nil},
		"no fault": {search{test: idle}, rapid.Just([]ht.Fault{ht.DropResponse(kmsg.EndTxn).Optional()}), errNoFault},
		"heal":     {search{test: idle}, rapid.Just([]ht.Fault{ht.Heal()}), errNoFault},
		"typo": {search{test: idle}, rapid.Just([]ht.Fault{
			ht.Pause(ht.Broker(0)), ht.Kill(ht.Client("typo")).Optional(),
		}), ht.ErrNotFired},
		"name that a fault keeps from being used": {search{test: func(t testing.TB, c *ht.Cluster) {
			if len(c.Faults()) == 0 {
				c.Run("rare", func(ctx context.Context, _ *ht.Process) error { <-ctx.Done(); return nil })
			}
		}}, rapid.Just([]ht.Fault{ht.Pause(ht.Broker(0)), ht.Kill(ht.Client("rare")).Optional()}), nil},
		"skipped": {search{test: func(t testing.TB, _ *ht.Cluster) { t.SkipNow() }}, firing, errNoFault},
		"hang": {search{
			test:        func(t testing.TB, _ *ht.Cluster) { <-t.Context().Done() },
			concurrency: 2,
		}, firing, errOutOfTime},
	} {
		tc.search.t, tc.search.cfg = t, oneBroker
		if name == "hang" {
			tc.search.deadline = time.Now().Add(time.Second / 2)
		}
		if err := tc.search.explore(tc.schedule, 1, 2); !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", name, err, tc.want)
		}
	}
}

// Leftover goroutines fail no case, but an application that hangs must not count as one of them.
func TestRun_FailsIfAnInstanceNeverReturns(t *testing.T) {
	s := &search{t: t, cfg: oneBroker, test: func(_ testing.TB, c *ht.Cluster) {
		c.Run("app", func(context.Context, *ht.Process) error { select {} })
	}}
	if got, want := s.run(testCase{}).message, "app has not returned"; !strings.Contains(got, want) {
		t.Errorf("got the failure %q, want %q", got, want)
	}
}

func TestShrink_InRealTimeWritesThePageOfTheFinalCase(t *testing.T) {
	dir := t.TempDir()
	t.Setenv(ht.ArtifactsEnv, dir)
	s := &search{t: t, cfg: oneBroker, concurrency: defaultConcurrency, test: func(t testing.TB, c *ht.Cluster) {
		if strings.Contains(fmt.Sprint(c.Faults()), "pause") {
			t.Fatal("the failure")
		}
	}}
	o := s.shrink(s.run(testCase{faults: []ht.Fault{ht.Heal(), ht.Pause(ht.Broker(0))}}))
	if log, want := s.describe(o), "'seed=0; real-time; pause broker:0' go test"; !strings.Contains(log, want) {
		t.Errorf("got this log, want %q:\n%s", want, log)
	}
	page, err := os.ReadFile(dir + "/faultgen-" + t.Name() + ".html")
	if err != nil || !strings.Contains(string(page), "faults=1") {
		t.Errorf("got the error %v or another page, want that of the case with one fault", err)
	}
}
