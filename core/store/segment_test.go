package store

import "testing"

// Write-behind runs after the turn's frame was submitted, and may stage the last block of a segment.
func TestStore_RequestsATickForAnEntryStagedAfterTheTurn(t *testing.T) {
	w := newIndexedWorld(t, 1, 100)
	for range 50 {
		w.step()
	}
	p := w.store.Get(testTP(0))
	w.store.writer.stagePartialBlock(p, p.active(), &w.out)
	if deadline := w.store.NextDeadline(); deadline > w.now {
		t.Errorf("with a staged entry at %s, the deadline is %s", w.now, deadline)
	}
	w.turn()
	if deadline := w.store.NextDeadline(); deadline <= w.now {
		t.Errorf("after the entry was submitted at %s, the deadline is %s", w.now, deadline)
	}
}
