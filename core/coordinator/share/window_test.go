package share

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/golden"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
)

// A window behaves like an array of statuses, and a snapshot loses only the locks.
func TestWindow_MatchesArray(t *testing.T) {
	all := []status{
		{}, {state: finished}, {deliveries: 1}, {rejected, 1, nil, 0}, {acquired, 2, &lock{}, 0},
		{delayed, 1, nil, 7 * event.Second}, {delayed, 1, nil, 8 * event.Second},
	}
	// The successor has another monotonic clock, and loads the snapshot a second later.
	saver, loader := clocks{now: 5 * event.Second, wall: 1e12}, clocks{now: 60 * event.Second, wall: 1e12 + 1000}
	for seed := range uint64(200) {
		rng, w, model := rand.New(seed), newWindow(0), make([]status, 30)
		for range 50 {
			from, next := int64(rng.IntN(24)), all[rng.IntN(len(all))]
			to := from + int64(rng.IntN(6))
			for first, s := range w.between(from, to) {
				for w.set(first, s.end, next); first < s.end; first++ {
					model[first] = next
				}
			}
			restored, err := restore(new(w.snapshot(saver)), loader)
			if err != nil || restored.start != w.start || w.spans[0].state == finished {
				t.Fatalf("seed %d: %+v was restored as %+v, %v", seed, w, restored, err)
			}
			for i := range w.spans[1:] {
				if w.spans[i].status == w.spans[i+1].status {
					t.Fatalf("seed %d: equal neighbors in %+v", seed, w)
				}
			}
			for i, want := range model {
				stored := want
				if want.state == acquired {
					stored = status{deliveries: 1}
				}
				if want.state == delayed {
					stored.until += 54*event.Second + 2*event.Millisecond
				}
				if statusAt(&w, int64(i)) != want || statusAt(&restored, int64(i)) != stored {
					t.Fatalf("seed %d: offset %d is not %+v in %+v and %+v", seed, i, want, w, restored)
				}
			}
		}
	}
}

func TestSnapshot_IsFrozen(t *testing.T) {
	w := newWindow(0)
	for i, s := range []status{{deliveries: 1}, {state: finished}, {rejected, 2, nil, 0}, {delayed, 3, nil, 7e9}} {
		w.set(int64(10*i), int64(10*i+5), s)
	}
	golden.Frozen(t, "testdata/frozen.txt", fmt.Sprintf("%x\n", w.snapshot(clocks{now: 5e9, wall: 1e12}).Spans))
}

func statusAt(w *window, offset int64) status {
	if offset < w.start {
		return status{state: finished}
	}
	return w.spans[w.index(offset)].status
}

func TestRestore_RejectsMalformedSpans(t *testing.T) {
	for _, spans := range [][]byte{
		{2}, {0, 0, 1}, {1, 0, 1}, {2, 4, 1}, {2, 0, 127}, {2, 1, 1}, {2, 4, 0, 2}, {2, 5, 1},
	} {
		if w, err := restore(&event.ShareState{Spans: spans}, clocks{}); err == nil {
			t.Errorf("%v was restored as %+v", spans, w)
		}
	}
}

// An unclean election can move the end of the log below offsets that are finished.
func TestLag_CountsOnlyOffsetsInTheLog(t *testing.T) {
	w := newWindow(5)
	w.set(6, 30, status{state: finished})
	saved := w.snapshot(clocks{})
	for _, c := range []struct{ end, want int64 }{{0, 0}, {5, 0}, {6, 1}, {20, 1}, {30, 1}, {33, 4}} {
		if got := Lag(&saved, c.end); got != c.want {
			t.Errorf("got the lag %d at the end offset %d, want %d", got, c.end, c.want)
		}
	}
}
