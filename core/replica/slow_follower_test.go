package replica

import (
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// checkSlowFollowerStaysWhileNeeded marks follower 3 as slow, although it keeps up. It must leave the ISR only if the
// others are enough for the minimum ISR, and for a second copy.
func checkSlowFollowerStaysWhileNeeded() error {
	for _, c := range []struct {
		isr, want []event.NodeID
		minISR    int
	}{
		{isr: []event.NodeID{1, 2, 3}, minISR: 2, want: []event.NodeID{1, 2}},
		{isr: []event.NodeID{1, 2, 3}, minISR: 3, want: []event.NodeID{1, 2, 3}},
		{isr: []event.NodeID{1, 3}, minISR: 1, want: []event.NodeID{1, 3}},
	} {
		w := newSteadyWrites(func(w *steadyWrites) {
			w.a.Replicas, w.a.ISR, w.a.Slow = c.isr, c.isr, []event.NodeID{3}
			w.a.Limits.MinInsyncReplicas = int32(c.minISR)
		})
		w.run(3000, delayedBy(10))
		if !slices.Equal(w.a.ISR, c.want) {
			return fmt.Errorf("ISR %v of at least %d: got %v, want %v", c.isr, c.minISR, w.a.ISR, c.want)
		}
	}
	return nil
}

func TestReplica_SlowFollowerStaysWhileCommitsNeedIt(t *testing.T) {
	if err := checkSlowFollowerStaysWhileNeeded(); err != nil {
		t.Error(err)
	}
}

// checkSilentFollowerLeaves lets follower 3 send no fetch to a new leader. It must leave the ISR after Config.Lag.
func checkSilentFollowerLeaves() error {
	w := newSteadyWrites(func(w *steadyWrites) { w.a.ISR = w.a.Replicas })
	silent := func(int64) int64 { return 0 }
	w.run(999, silent)
	before := slices.Clone(w.a.ISR)
	w.run(1100, silent)
	if len(before) != 3 || !slices.Equal(w.a.ISR, []event.NodeID{1, 2}) {
		return fmt.Errorf("got the ISR %v before the lag time and %v after it, want [1 2 3] and [1 2]", before, w.a.ISR)
	}
	return nil
}

func TestReplica_SilentFollowerLeavesAfterTheLagTime(t *testing.T) {
	if err := checkSilentFollowerLeaves(); err != nil {
		t.Error(err)
	}
}
