package world

import (
	"runtime/pprof"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/scenario"
	"github.com/highwater-log/highwater/sim/workload"
)

// atProduce is a scenario that acts inside each step with a Produce request.
type atProduce struct {
	scenario.Base
	do func(*scenario.Run)
}

func (s atProduce) Attach(r *scenario.Run) cluster.Hooks {
	return cluster.Hooks{OnRequest: func(_ *cluster.Cluster, _ int, ev *event.Event) {
		if _, ok := ev.Body.(*event.Produce); ok {
			s.do(r)
		}
	}}
}

func TestRun_ReleasesClientCoroutines(t *testing.T) {
	hasCoroutines := func(t *testing.T) bool {
		var stacks strings.Builder
		if err := pprof.Lookup("goroutine").WriteTo(&stacks, 1); err != nil {
			t.Fatal(err)
		}
		return strings.Contains(stacks.String(), "sim/workload.")
	}
	for _, tc := range []struct {
		name      string
		interrupt func(*scenario.Run)
		checker   property.Name
		text      string
	}{
		{"success", func(*scenario.Run) {}, "", ""},
		{"failure", func(r *scenario.Run) { r.Fail(property.Protocol, "injected") }, property.Protocol, "injected"},
		{"panic in a broker", func(*scenario.Run) { panic("injected") }, property.Panic, "injected"},
		{"panic in a client", func(r *scenario.Run) {
			k := &workload.Canary{Op: workload.CanaryTopicSetup}
			r.StartClient(workload.NewCanary(r.NextClientID(), r.Header(), k))
			k.Op = workload.CanaryProduce // It has no partition to write to.
			k.Repeat(r.Now(), 0)
		}, property.Panic, "canary.go"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			seen := false
			s := atProduce{do: func(r *scenario.Run) {
				if !seen {
					seen = hasCoroutines(t)
					tc.interrupt(r)
				}
			}}
			got := Run(plan(t, 1, "calm"), Options{Scenarios: []scenario.Scenario{s}})
			if got.Checker != tc.checker || !strings.Contains(got.Text, tc.text) {
				t.Errorf("got %q: %s, want %q with %q", got.Checker, got.Text, tc.checker, tc.text)
			}
			if left := hasCoroutines(t); !seen || left {
				t.Errorf("got coroutines during the run: %t, and afterwards: %t, want true and false", seen, left)
			}
		})
	}
}
