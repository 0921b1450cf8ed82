package store

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// A stop can wait for a seal for longer than the checkpoint age. A deadline that a tick does not clear would keep the
// worker spinning until then.
func TestStop_SleepsWhileWaitingForSeal(t *testing.T) {
	w := newFilledWorld(t, 4, 3000)
	w.drainAndKill()
	w.cfg.CheckpointAge, w.cfg.SealAfter = 50*event.Millisecond, event.Second
	w.start()
	w.runUntil(Ready)
	w.do(op{kind: "delete", tp: testTP(0)})
	w.store.Stop(w.now, &w.out)
	w.turn()
	began, ticks := w.now, 0
	for ; w.store.State() != Stopped; w.step() {
		if len(w.disk.inFlight) > 0 {
			continue
		}
		ticks++
		if ticks > 10 {
			t.Fatalf("still stopping after %d ticks: deadline %v at %v", ticks, w.store.NextDeadline(), w.now)
		}
	}
	if took := w.now - began; took <= w.cfg.CheckpointAge {
		t.Fatalf("the stop took only %v, so no checkpoint became due", took)
	}
}
