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

func TestStop_TruncatesAFileThatWasBeingPreallocated(t *testing.T) {
	w := newWorld(t, 1)
	w.cfg.DirectBytes, w.cfg.DirectWrites, w.cfg.LargestBatch = event.BlockSize, 1, 1<<20
	w.recoverWithCrashes()
	w.do(op{kind: "create", tp: testTP(0)})
	w.runFor(event.Second)
	p := w.store.Get(testTP(0))
	w.store.PrepareAppend(w.now, p, 100<<10, 0, &w.out)
	for w.turn(); w.disk.probes["store/segment-reserved"] == 0; {
		w.step()
	}
	w.stopOnly() // It fails if the file has anything but batches.
}
