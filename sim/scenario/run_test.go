package scenario

import (
	"math"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
)

// healingRun returns a run of one broker in the heal phase, which began with a pause of the given length.
func healingRun(pause event.Time) *Run {
	r := NewRun(&fault.Header{}, cluster.Production(1, 0, []string{""}, nil))
	r.Boot(0)
	r.Inject(&fault.Fault{Do: fault.DoPause, For: pause}, cluster.On(0))
	r.Heal()
	return r
}

func TestRun_LimitsStartWhenPausesEnd(t *testing.T) {
	r := healingRun(2 * cluster.SettleTime)
	r.AdvanceTo(2*cluster.SettleTime - 1)
	if r.ExceedsLimits() {
		t.Fatal("the limit applies during the pause")
	}
	r.AdvanceTo(3*cluster.SettleTime + 1)
	if !r.ExceedsLimits() {
		t.Error("the limit does not apply after the pause")
	}
}

func TestRun_EventLimitCountsFromProgress(t *testing.T) {
	r := healingRun(0)
	r.AdvanceTo(1)
	for _, want := range []bool{false, true} {
		r.ReserveEvents(SettleEvents + 1)
		r.Approach("a part that advances only once", 1)
		if got := r.ExceedsLimits(); got != want {
			t.Fatalf("after %d events: the limit is exceeded: %t, want %t", r.Event(), got, want)
		}
	}
}

func TestRun_GoingInCirclesIsNoProgress(t *testing.T) {
	r := healingRun(0)
	for _, step := range []struct {
		distance int64
		exceeds  bool
	}{{9, false}, {8, false}, {7, false}, {8, false}, {7, true}} {
		r.AdvanceTo(r.Now() + cluster.SettleTime*2/3)
		r.Approach("a part", step.distance)
		if got := r.ExceedsLimits(); got != step.exceeds {
			t.Fatalf("at distance %d and %v: the limit is exceeded: %t, want %t", step.distance, r.Now(), got, !got)
		}
	}
}

func TestRetryOrder(t *testing.T) {
	type batch struct {
		sequence            int32
		validated, timesOut bool
	}
	timedOut := batch{5, true, true}
	for name, tc := range map[string]struct {
		batches []batch
		legal   bool // the last one
	}{
		"a later batch waits":            {[]batch{timedOut, {6, false, false}}, true},
		"a later batch overtakes":        {[]batch{timedOut, {6, true, false}}, false},
		"the retry is rejected":          {[]batch{timedOut, {5, false, false}}, false},
		"a batch follows the retry":      {[]batch{timedOut, {5, true, false}, {6, true, false}}, true},
		"a batch overtakes after a wrap": {[]batch{{math.MaxInt32, true, true}, {0, true, false}}, false},
	} {
		order, problem := retryOrder{}, ""
		for _, b := range tc.batches {
			problem = order.check(producerStream{}, b.sequence, b.validated, b.timesOut)
		}
		if (problem == "") != tc.legal {
			t.Errorf("%s: got the problem %q, want none: %t", name, problem, tc.legal)
		}
	}
}
