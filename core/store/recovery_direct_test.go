package store

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// killAfterDirectWrites writes one batch directly to each of two partitions, in two frames that are in flight together.
// No later frame shows that those were durable, unless sealed is set.
func killAfterDirectWrites(t *testing.T, sealed bool) *world {
	w := newDirectWorld(t, 0, func(*Config) {})
	w.do(op{kind: "create", tp: testTP(1)})
	w.do(op{kind: "append", tp: testTP(1), batch: w.batch(w.model()[testTP(1)], 5000)})
	w.runFor(event.Second)
	for i := range 2 {
		w.do(op{kind: "append", tp: testTP(i), batch: w.batch(w.model()[testTP(i)], 9000)})
		w.turn()
	}
	if x := w.store.writer.inFlight; w.disk.probes["store/direct"] != 2 || len(x) != 2 || x[0].seq == x[1].seq {
		t.Fatalf("got %d direct writes and %+v, want two in two frames", w.disk.probes["store/direct"], x)
	}
	w.flush()
	if sealed {
		w.runFor(event.Second)
	}
	w.disk.kill()
	w.disk.losePower(1)
	return w
}

func TestDirect_MissingFileIsNoLossOnlyAfterATornWrite(t *testing.T) {
	const none = -1
	for name, c := range map[string]struct {
		corrupt, missing int // partitions, in the order of their writes
		sealed, lost     bool
	}{
		"after a torn write":    {corrupt: 0, missing: 1},
		"before a torn write":   {corrupt: 1, missing: 0, lost: true},
		"after an intact write": {corrupt: none, missing: 1, lost: true},
		"after a damaged write": {corrupt: 0, missing: 1, sealed: true, lost: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := killAfterDirectWrites(t, c.sealed)
			if c.corrupt != none && !w.flip(event.FileSegment, w.model()[testTP(c.corrupt)].batches[1][5000:5040], 0) {
				t.Fatal("the batch is not in its segment")
			}
			file := segmentOf(0)
			file.Partition = int32(c.missing)
			delete(w.disk.volatile, file)
			delete(w.disk.durable, file)
			if state := w.reopen(); state != Ready {
				t.Fatalf("the store is %v: %s", state, w.store.Refusal().Text)
			}
			p, b := w.store.Get(file.TP()), w.model()[file.TP()].batches[1]
			end := b.BaseOffset()
			if c.lost {
				end = b.NextOffset()
			}
			if p.Log().End() != end || p.intactEnd() != b.BaseOffset() || (len(p.Damaged()) > 0) != c.lost {
				t.Errorf("the log ends at offset %d with the damage %+v, want it to end at %d and be intact below %d",
					p.Log().End(), p.Damaged(), end, b.BaseOffset())
			}
		})
	}
}
