package check

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/cluster"
)

func TestReplaced_LimitCountsFromTheCut(t *testing.T) {
	const ms = event.Millisecond
	isolate := cluster.Interruption{Silent: true, For: 4000 * ms}
	partial := cluster.Interruption{Silent: true, Partial: true, For: 4000 * ms}
	pause := cluster.Interruption{Silent: true, Paused: true, For: 500 * ms}
	longPause := cluster.Interruption{Silent: true, Paused: true, For: 6000 * ms}
	restart := cluster.Interruption{Restart: true}
	for name, c := range map[string]struct {
		faults           []cluster.Interruption // at 1 s, 2 s and so on
		replacedAt, want event.Time
	}{
		"replaced at once":       {[]cluster.Interruption{isolate}, 1010 * ms, 1000 * ms},
		"replaced by timeout":    {[]cluster.Interruption{isolate}, 2500 * ms, 1000 * ms},
		"replaced after the cut": {[]cluster.Interruption{isolate}, 6000 * ms, 6000 * ms},
		"overlapping cuts":       {[]cluster.Interruption{isolate, isolate}, 5500 * ms, 1000 * ms},
		"paused during the cut":  {[]cluster.Interruption{isolate, pause}, 3000 * ms, 1500 * ms},
		"killed in a pause":      {[]cluster.Interruption{longPause, restart, isolate}, 3010 * ms, 3000 * ms},
		"killed in a cut":        {[]cluster.Interruption{isolate, restart, isolate}, 3010 * ms, 1000 * ms},
		"reaches the controller": {[]cluster.Interruption{partial}, 3000 * ms, 3000 * ms},
	} {
		var cut cutOff
		for i := range c.faults {
			now := event.Time(i+1) * event.Second
			cut = cut.with(c.faults[i], now)
			if c.faults[i].Restart {
				cut = cut.booted(now)
			}
		}
		if got := cut.began(c.replacedAt); got != c.want {
			t.Errorf("%s: got a cut from %d ms on, want %d", name, got/ms, c.want/ms)
		}
	}
}
