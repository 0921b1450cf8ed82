package store

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// Recovery leaves the last block suspect until it is rewritten, and a follower may truncate its log before that.
func TestSegmentFile_RewritesNothingAfterATruncationAtABlockBoundary(t *testing.T) {
	const size = 4*event.BlockSize + 100
	f := segmentFile{size: size, durable: size, written: size, head: make([]byte, 100), headSuspect: true}
	f.shrink(4 * event.BlockSize)
	if from, to, ok := f.nextWrite(event.BlockSize); ok {
		t.Errorf("the next write is [%d, %d), want none", from, to)
	}
}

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
