package check

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
)

func TestLateness_UnansweredWriteFails(t *testing.T) {
	p := ShortLargePlan(SmallLarge)
	expectViolation(t, p, attachLateness(runOf(&p.Header)), "")
	hooks := attachLateness(runOf(&p.Header))
	hooks.OnReply = nil
	expectViolation(t, p, hooks, property.TimelyProgress)
}

func TestWaste_RetriesWithoutAPauseFail(t *testing.T) {
	p := ShortLargePlan(SmallLarge)
	hooks := attachWaste(nil)
	onComplete := hooks.OnComplete
	hooks.OnComplete = func(cl *cluster.Cluster, node int, ev *event.Event) {
		for range maxFailedWrites + 1 {
			onComplete(cl, node, &event.Event{IO: ev.IO, Status: event.StatusNoSpace})
		}
	}
	expectViolation(t, p, hooks, property.WastedWork)
}
