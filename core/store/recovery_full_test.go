package store

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// Recovery must write before it can publish its checkpoint, so without a reserve it needs the space of its garbage.
func TestRecovery_RemovesGarbageToGetSpace(t *testing.T) {
	large := testTP(1)
	for name, c := range map[string]struct{ beforeFull, whenFull func(*world) }{
		"deletion": {whenFull: func(w *world) { w.do(op{kind: "delete", tp: large}) }},
		"trim":     {whenFull: func(w *world) { w.do(op{kind: "trim", tp: large, to: w.model()[large].end()}) }},
		"compaction": {beforeFull: func(w *world) {
			rw := w.store.Rewriter()
			rw.Begin(w.store.Get(large), 0)
			for _, b := range w.model()[large].batches {
				rw.Add(b)
				for rw.Write(&w.out) != RewriteDone {
					w.turn()
					w.step()
				}
				w.turn()
			}
			w.runFor(event.Second)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newSpaceWorld(t)
			w.do(op{kind: "create", tp: large})
			for range 200 {
				w.do(op{kind: "append", tp: large, batch: w.batch(w.model()[large], 6000)})
				w.turn()
				w.flush()
				w.runFor(10 * event.Millisecond)
			}
			w.runFor(2 * w.cfg.CheckpointAge)
			if c.beforeFull != nil {
				c.beforeFull(w)
			}

			// Another program takes all space, including that of the reserve.
			w.disk.limit = 1
			for i := 0; !w.store.disk.reserve.released && i < 1000; i++ {
				w.appendAndFlush(3000)
				w.runFor(w.cfg.CheckpointAge)
			}
			w.runFor(event.Second)
			w.disk.limit = w.disk.used()
			if c.whenFull != nil {
				c.whenFull(w)
				w.turn()
				w.flush()
				w.disk.limit = w.disk.used()
			}

			end := w.model()[testTP(0)].end()
			w.crash(false)
			w.start()
			w.runFor(60 * event.Second)
			if w.store.State() != Ready {
				t.Fatalf("the store is %v, and uses %d of %d bytes", w.store.State(), w.disk.used(), w.disk.limit)
			}
			if p := w.store.Get(testTP(0)); p.Log().End() != end || len(p.Damaged()) > 0 {
				t.Errorf("the log ends at %d with damage %v, want %d and none", p.Log().End(), p.Damaged(), end)
			}
		})
	}
}
