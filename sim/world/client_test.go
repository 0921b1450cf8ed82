package world

import (
	"runtime/pprof"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/workload"
)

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
		interrupt func(*World)
		checker   property.Name
		text      string
	}{
		{"success", func(*World) {}, "", ""},
		{"failure", func(w *World) { w.Fail(property.Protocol, "injected") }, property.Protocol, "injected"},
		{"panic in a broker", func(*World) { panic("injected") }, property.Panic, "injected"},
		{"panic in a client", func(w *World) {
			k := &workload.Canary{Op: workload.CanaryTopicSetup}
			w.startClient(workload.NewCanary(len(w.clients), &w.plan.Header, k))
			k.Op = workload.CanaryProduce // It has no partition to write to.
			k.Repeat(w.now, 0)
		}, property.Panic, "canary.go"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			seen := false
			r := Run(plan(t, 1, "calm"), Options{Hooks: Hooks{OnEvent: func(w *World, _ int, ev *event.Event) {
				if _, ok := ev.Body.(*event.Produce); ok && !seen {
					seen = hasCoroutines(t)
					tc.interrupt(w)
				}
			}}})
			if r.Checker != tc.checker || !strings.Contains(r.Text, tc.text) {
				t.Errorf("got %q: %s, want %q with %q", r.Checker, r.Text, tc.checker, tc.text)
			}
			if left := hasCoroutines(t); !seen || left {
				t.Errorf("got coroutines during the run: %t, and afterwards: %t, want true and false", seen, left)
			}
		})
	}
}
