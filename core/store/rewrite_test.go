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

// Lost batches leave no segment, so a truncation to the first of them ends the log with the segment before.
func TestRewrite_CompactedSegmentGetsNoAppendsAfterATruncationToItsEnd(t *testing.T) {
	for _, checkpoint := range []bool{false, true} {
		w, tp := newFilledWorld(t, 1, 200), testTP(0)
		p, rw, kept := w.store.Get(tp), w.store.Rewriter(), w.model()[tp].batches[0]
		rw.Roll(p, &w.out)
		rw.Begin(p, 0)
		rw.Add(kept)
		state := log.Compaction{Compaction: event.Compaction{Rewritten: kept.NextOffset()}}
		w.runWhile("compacting", func() bool { return rw.Commit(state, true, &w.out) != RewriteDone })
		w.checkpoint()
		w.appendAndFlush(200)
		w.drainAndKill()
		if !w.flip(event.FileChunk, w.model()[tp].batches[1], 100) || w.reopen() != Ready {
			t.Fatalf("the batch is not in the journal, or the store is %v", w.store.State())
		}
		if d := w.store.Get(tp).Damaged(); len(d) != 1 || d[0].From != kept.NextOffset() {
			t.Fatalf("got the damage %+v, want it to start at offset %d", d, kept.NextOffset())
		}

		w.do(op{kind: "truncate", tp: tp, to: kept.NextOffset()})
		w.appendAndFlush(200)
		if checkpoint {
			w.checkpoint()
		}
		w.drainAndKill()
		if state := w.reopen(); state != Ready {
			t.Fatalf("the store is %v: %s", state, w.store.Refusal().Text)
		}
		w.verify()
		if g := w.store.Get(tp).Log().Segments()[0]; g.Revision == 0 || g.End != kept.NextOffset() {
			t.Errorf("the first segment is %+v, want a compacted one that ends at offset %d", g, kept.NextOffset())
		}
	}
}
