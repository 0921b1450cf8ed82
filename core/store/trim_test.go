package store

import (
	"bytes"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// newTrimWorld returns a store with several segments on disk, and an offset in the second to last.
func newTrimWorld(t *testing.T) (w *world, to int64) {
	w = newFilledWorld(t, 40, 3000)
	w.drainAndKill()
	w.recoverWithCrashes()
	w.verify()
	segments := w.store.Get(testTP(0)).Log().Segments()
	if len(segments) < 5 {
		t.Fatalf("%d segments", len(segments))
	}
	return w, segments[len(segments)-2].Base + 1
}

// countFilesBelow counts the segment and index files that a trim to newTrimWorld's offset must remove.
func (w *world) countFilesBelow(to int64) (n int) {
	for f := range w.disk.volatile {
		if (f.Kind == event.FileSegment || f.Kind == event.FileIndex) && f.Base < to-1 {
			n++
		}
	}
	return n
}

// After a crash at any step of a trim, the log start offset is the old or the new one, and the new one if it was
// visible. No record above it is lost, and the files below it are eventually removed.
func TestTrim_CrashAtEveryStep(t *testing.T) {
	testsize.Require(t, testsize.CI, "crashes at every step")
	moved, kept := 0, 0
	for round := range int64(6) {
		power := round%2 == 1
		for step := 0; ; step++ {
			w, to := newTrimWorld(t)
			w.rng.Seed(round)
			w.do(op{kind: "trim", tp: testTP(0), to: to})
			w.turn()
			for range step {
				w.step()
			}
			acked := w.store.Get(testTP(0)).Log().Start()
			if acked == 0 && w.countFilesBelow(to) < 4 {
				t.Fatalf("after %d steps, files were removed while the log start offset is still 0", step)
			}
			finished := acked == to && w.countFilesBelow(to) == 0
			w.crash(power)
			w.recoverWithCrashes()
			start := w.store.Get(testTP(0)).Log().Start()
			if start < acked {
				t.Fatalf("crash after %d steps: log start offset regressed from %d to %d", step, acked, start)
			}
			w.verify()
			moved++
			if start == 0 {
				moved, kept = moved-1, kept+1
			}
			for range 300 {
				w.step()
			}
			if n := w.countFilesBelow(to); start == to && n > 0 {
				t.Fatalf("crash after %d steps: %d trimmed files remain", step, n)
			}
			if finished {
				break
			}
		}
	}
	if moved < 4 || kept < 1 {
		t.Errorf("too little coverage: %d crashes after the trim was durable, %d before", moved, kept)
	}
}

// A checkpoint captured while a trim is pending covers its entry, so it must record the new start offset.
func TestTrim_IsInTheCheckpointThatCoversIt(t *testing.T) {
	w, to := newTrimWorld(t)
	w.do(op{kind: "trim", tp: testTP(0), to: to})
	w.store.ckpt.begin(&w.out)
	if w.store.ckpt.phase != checkpointWriting {
		t.Fatal("no checkpoint began")
	}
	w.turn()
	for w.store.ckpt.phase != checkpointIdle {
		w.step()
	}
	w.crash(true) // the trim is not visible yet, as it is not proven
	if state := w.reopen(); state != Ready {
		t.Fatal(w.store.Refusal().Text)
	}
	if start := w.store.Get(testTP(0)).Log().Start(); start != to {
		t.Errorf("after the crash, the log begins at %d, want %d", start, to)
	}
	w.durableOps = len(w.ops)
	w.verify()
}

// trimTo trims partition 0 and waits until the new start offset is visible.
func (w *world) trimTo(to int64) {
	p := w.store.Get(testTP(0))
	w.store.Trim(p, to, &w.out)
	w.turn()
	for p.Log().Start() < to {
		w.step()
	}
}

// appendOne appends a batch, bypassing the model, and waits until it is durable.
func (w *world) appendOne() record.Batch {
	p := w.store.Get(testTP(0))
	b := w.batch(&modelLog{base: p.Log().End()}, 100)
	b.Stamp(p.Log().End(), max(p.Log().LastEpoch(), 0))
	w.store.Append(p, b, &w.out)
	w.turn()
	for p.Log().Flushed() < p.Log().End() {
		w.step()
	}
	return b
}

func TestTrim_PastDamageBringsPartitionOnline(t *testing.T) {
	w := newFilledWorld(t, 60, 3000)
	w.stop()
	lost := w.store.Get(testTP(0)).Log().Segments()[1]
	name := event.File{Kind: event.FileSegment, Store: event.Shard0, Topic: testTP(0).Topic, Base: lost.Base}
	delete(w.disk.volatile, name)
	delete(w.disk.durable, name)
	if state := w.reopen(); state != Ready {
		t.Fatal(w.store.Refusal().Text)
	}
	p := w.store.Get(testTP(0))
	w.trimTo(lost.End - 1)
	if d := p.Damaged(); len(d) != 1 || d[0].From != lost.End-1 || d[0].To != lost.End {
		t.Fatalf("wrong damage after trimming into it: %+v", d)
	}
	w.trimTo(lost.End)
	if code, reason := p.Offline(); code != event.CodeNone {
		t.Fatalf("still offline: %s", reason)
	}
	b := w.appendOne()
	w.crash(true)
	if state := w.reopen(); state != Ready {
		t.Fatal(w.store.Refusal().Text)
	}
	if code, reason := w.store.Get(testTP(0)).Offline(); code != event.CodeNone {
		t.Fatalf("offline again after a crash: %s", reason)
	}
	d := w.readNow(Read{TP: testTP(0), From: b.BaseOffset(), To: b.NextOffset(), Bytes: 1 << 20, Whole: true})
	if !bytes.Equal(bytes.Join(d.Batches, nil), b) {
		t.Errorf("read after the damage: got code %d, %d pieces", d.Code, len(d.Batches))
	}
}

// Acknowledged records lost at the end of a log remain damage until they are trimmed explicitly. The log then
// continues after them, so that no offset is reused.
func TestTrim_DiscardsLostTail(t *testing.T) {
	for _, crash := range []string{"at once", "after an append"} {
		w := newFilledWorld(t, 12, 200)
		batches := w.model()[testTP(0)].batches
		for range 50 {
			w.step()
		}
		w.crash(false)
		last := batches[11]
		if !w.flip(event.FileChunk, last, 100) {
			t.Fatal("the batch is not in the journal")
		}
		if state := w.reopen(); state != Ready {
			t.Fatal(w.store.Refusal().Text)
		}
		p := w.store.Get(testTP(0))
		if code, _ := p.Offline(); p.Log().End() != last.NextOffset() || code == event.CodeNone {
			t.Fatalf("the log ends at %d, code %d", p.Log().End(), code)
		}
		w.trimTo(last.NextOffset())
		if code, reason := p.Offline(); code != event.CodeNone || p.Log().End() != last.NextOffset() {
			t.Fatalf("the log ends at %d: %s", p.Log().End(), reason)
		}
		end := last.NextOffset()
		if crash == "after an append" {
			end = w.appendOne().NextOffset()
		}
		for round := range 2 {
			w.crash(round == 0)
			if state := w.reopen(); state != Ready {
				t.Fatal(w.store.Refusal().Text)
			}
			p = w.store.Get(testTP(0))
			if code, reason := p.Offline(); code != event.CodeNone || p.Log().Start() != last.NextOffset() ||
				p.Log().End() != end {
				t.Fatalf("%s, round %d: the log is [%d, %d): %s", crash, round, p.Log().Start(), p.Log().End(), reason)
			}
		}
		w.appendOne()
	}
}
