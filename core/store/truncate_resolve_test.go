package store

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// A scan for the truncation point that meets corruption must report it, and leave a state that can be recovered.
func TestTruncate_ScanMeetsCorruptBatch(t *testing.T) {
	const inBaseOffset, inRecords = 6, 100
	for _, batch := range []int{0, 1} {
		for _, at := range []int{inBaseOffset, inRecords} {
			t.Run(fmt.Sprintf("batch %d byte %d", batch, at), func(t *testing.T) {
				w := newFilledWorld(t, 40, 200)
				w.stop()
				w.reopen()
				tp := testTP(0)
				batches := w.model()[tp].batches
				if !w.flip(event.FileSegment, batches[batch], at) {
					t.Fatal("the batch is not in its segment")
				}
				to := batches[3].BaseOffset()
				w.do(op{kind: "truncate", tp: tp, to: to})
				w.turn()
				w.runFor(event.Second)
				for round := range 3 {
					p := w.store.Get(tp)
					if d := p.Damaged(); len(d) == 0 || d[0].From != 0 || d[0].To != to || p.Log().End() != to {
						t.Fatalf("round %d: damage %+v and end %d, want [0, %d)", round, d, p.Log().End(), to)
					}
					w.checkpoint()
					w.crash(round == 1)
					if state := w.reopen(); state != Ready {
						t.Fatalf("round %d: %v: %s", round, state, w.store.Refusal().Text)
					}
				}
			})
		}
	}
}
