package store

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
)

// A replica that is moved away and back has the directory name of its predecessor. A replacement written there before
// the old directory is removed would be removed with it.
func TestRewrite_WaitsForRemovalOfOldDirectory(t *testing.T) {
	w, tp := newFilledWorld(t, 12, 200), testTP(0)
	w.checkpoint()
	w.do(op{kind: "delete", tp: tp})
	w.do(op{kind: "create", tp: tp})
	w.do(op{kind: "append", tp: tp, batch: w.batch(w.model()[tp], 200)})
	p, rw := w.store.Get(tp), w.store.Rewriter()
	rw.Roll(p, &w.out)
	rw.Begin(p, 0)
	rw.Add(w.model()[tp].batches[0])
	for rw.Commit(log.Compaction{}, true, &w.out) != RewriteDone {
		for _, e := range w.out.Effects() {
			if e.File.Kind == event.FileSegment && e.File.TP() == tp && w.store.parts.hasPendingDeletion(tp) {
				t.Fatalf("%v of %s precedes the removal of the old directory", e.Op, e.File.Path())
			}
		}
		w.turn()
		w.step()
	}
	w.checkpoint()
	w.drainAndKill()
	if state := w.reopen(); state != Ready {
		t.Fatalf("the store is %v: %s", state, w.store.Refusal().Text)
	}
	w.verify()
}

// Replaced files wait for the generation that they were given. If no checkpoint were scheduled for it, they would stay
// on disk, and a clean stop would wait for their removal forever.
func TestRewrite_RequestSurvivesAbortedCheckpoint(t *testing.T) {
	c := &checkpointer{env: &env{}, phase: checkpointWriting, generation: 18}
	first := c.requestBothCopies()
	c.phase = checkpointIdle
	if second := c.requestBothCopies(); first != 21 || second != 20 || c.requested != first {
		t.Errorf("files wait for generations %d and %d, and %d is requested; want 21, 20 and 21",
			first, second, c.requested)
	}
}

func TestRewrite_KeepsUnwrittenBatchesOfEarlierSegments(t *testing.T) {
	w, tp := newFilledWorld(t, 0, 0), testTP(0)
	p, rw := w.store.Get(tp), w.store.Rewriter()
	finishSlowOp := w.store.segments.beginOp(p, p.active())
	for range 2 {
		w.appendAndFlush(200)
		rw.Roll(p, &w.out)
	}
	second := w.model()[tp].batches[1]
	rw.Begin(p, second.BaseOffset())
	rw.Add(second)
	state := log.Compaction{Compaction: event.Compaction{Rewritten: second.NextOffset()}}
	for steps := 0; rw.Commit(state, true, &w.out) != RewriteDone; steps++ {
		if steps == 100 {
			finishSlowOp(&w.out)
		}
		w.turn()
		w.step()
	}
	if f := p.files[0]; f.Written() < f.Size() {
		t.Errorf("the second segment was replaced with %d bytes of the first written, want %d", f.Written(), f.Size())
	}
}
