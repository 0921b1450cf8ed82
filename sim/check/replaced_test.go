package check

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
)

func TestReplaced_LimitCountsFromTheCut(t *testing.T) {
	const ms = event.Millisecond
	isolate := fault.Fault{Do: fault.DoPartition, Isolate: true, For: 4000 * ms}
	partial := fault.Fault{Do: fault.DoPartition, Isolate: true, KeepController: true, For: 4000 * ms}
	pause := fault.Fault{Do: fault.DoPause, For: 500 * ms}
	for name, c := range map[string]struct {
		faults           []fault.Fault // at 1 s, 2 s and so on
		replacedAt, want event.Time
	}{
		"replaced at once":       {[]fault.Fault{isolate}, 1010 * ms, 1000 * ms},
		"replaced by timeout":    {[]fault.Fault{isolate}, 2500 * ms, 1000 * ms},
		"replaced after the cut": {[]fault.Fault{isolate}, 6000 * ms, 6000 * ms},
		"overlapping cuts":       {[]fault.Fault{isolate, isolate}, 5500 * ms, 1000 * ms},
		"paused during the cut":  {[]fault.Fault{isolate, pause}, 3000 * ms, 1500 * ms},
		"reaches the controller": {[]fault.Fault{partial}, 3000 * ms, 3000 * ms},
	} {
		var cut cutOff
		for i := range c.faults {
			cut = cut.with(&c.faults[i], event.Time(i+1)*event.Second)
		}
		if got := cut.began(c.replacedAt); got != c.want {
			t.Errorf("%s: got a cut from %d ms on, want %d", name, got/ms, c.want/ms)
		}
	}
}
