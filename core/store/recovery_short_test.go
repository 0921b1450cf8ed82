package store

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// A segment file is too short, and the journal holds later batches. Wherever recovery crashes, the next one must
// still report the missing bytes, and must still replay those batches.
func TestRecovery_KeepsTheEvidenceOfAShortSegment(t *testing.T) {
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
		want := logBytes(w.store.Get(testTP(0)))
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
		if got := logBytes(w.store.Get(testTP(0))); got != want {
			t.Fatalf("killed after %d steps: the log has %d bytes, want %d", steps, got, want)
		}
		noted = noted || w.disk.probes["store/segment-not-extended"] > 0
		if done {
			break
		}
	}
	if !noted {
		t.Error("no recovery has started a new segment")
	}
}

func logBytes(p *Partition) (n int64) {
	for _, g := range p.Log().Segments() {
		n += g.Size
	}
	return n
}
