package store

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// A segment file is too short, and the journal holds later batches. Wherever recovery crashes, the next one must
// still report the hole, even if the file has regained its length.
func TestPersistHoles_SurvivesCrashDuringRecovery(t *testing.T) {
	noted := false
	for steps := 0; ; steps++ {
		w := newFilledWorld(t, 20, 400)
		w.checkpoint()
		for range 20 {
			w.do(op{kind: "append", tp: testTP(0), batch: w.batch(w.model()[testTP(0)], 400)})
			w.turn()
		}
		for range 50 {
			w.step()
		}
		w.crash(true) // so that no unsynced write lands after the file is shortened
		for f := range w.disk.volatile {
			if f.Kind == event.FileSegment {
				w.modifyFile(f, func(p []byte) []byte { return p[:event.BlockSize] })
			}
		}
		w.start()
		for range steps {
			w.step()
		}
		done := w.store.State() == Ready
		w.crash(steps%2 == 0)
		if state := w.reopen(); state != Ready {
			t.Fatalf("killed after %d steps: %v: %s", steps, state, w.store.Refusal().Text)
		}
		if d := w.store.Get(testTP(0)).Damaged(); len(d) == 0 || d[0].From != 0 {
			t.Fatalf("killed after %d steps: got damage %+v, want damage from offset 0", steps, d)
		}
		noted = noted || w.disk.probes["store/holes-noted"] > 0
		if done {
			break
		}
	}
	if !noted {
		t.Error("no hole was persisted")
	}
}

// A segment that lacks only the block of which the journal has a copy has lost nothing.
func TestRecovery_RestoresAMissingLastBlockFromTheJournal(t *testing.T) {
	for name, shorten := range map[string]func(*world, event.File){
		"truncated": func(w *world, f event.File) { w.modifyFile(f, func(p []byte) []byte { return p[:10] }) },
		"deleted": func(w *world, f event.File) {
			delete(w.disk.volatile, f)
			delete(w.disk.durable, f)
		},
	} {
		w := newWorld(t, 1)
		w.cfg.CheckpointAge = 1000 * event.Second
		w.start()
		w.runUntil(Ready)
		for range 2 { // The recovery in the second round writes the first batch, and the journal gets its block.
			w.crash(true)
			w.reopen()
			if w.model()[testTP(0)] == nil {
				w.do(op{kind: "create", tp: testTP(0)})
			}
			w.do(op{kind: "append", tp: testTP(0), batch: w.batch(w.model()[testTP(0)], 400)})
			w.turn()
			for range 50 {
				w.step()
			}
		}
		w.crash(true)
		for f := range w.disk.volatile {
			if f.Kind == event.FileSegment {
				shorten(w, f)
			}
		}
		if state := w.reopen(); state != Ready {
			t.Fatalf("%s: got the state %v, want Ready: %s", name, state, w.store.Refusal().Text)
		}
		p := w.store.Get(testTP(0))
		if len(p.Damaged()) > 0 || len(w.model()[testTP(0)].batches) != 2 {
			t.Fatalf("%s: got damage %+v and the end offset %d, want two intact batches", name, p.Damaged(), p.Log().End())
		}
		w.verify()
	}
}
