package flow

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/violation"
	"github.com/highwater-log/highwater/core/event"
)

const ms = event.Millisecond

func Example() {
	w := NewWindow(1000, 250*ms)
	now := event.Second
	for range 500 { // The leader appends whenever it may, and the follower flushes 100 kB a second.
		for w.HasRoom(1000, false) {
			w.Add(now, 1000)
		}
		now += 10 * ms
		w.Release(now, 1000)
	}
	fmt.Println(w.InFlight(), "bytes wait for the follower")
	// Output: 25000 bytes wait for the follower
}

func TestWindow_FollowsTheReceiversRate(t *testing.T) {
	w, now := NewWindow(1000, 250*ms), event.Second
	for _, perTick := range []int64{100_000, 10_000, 300_000} {
		for range 500 {
			for w.HasRoom(1000, false) {
				w.Add(now, 1000)
			}
			now += 10 * ms
			w.Release(now, min(perTick, w.InFlight()))
		}
		if ticks := w.InFlight() / perTick; ticks < 20 || ticks > 30 {
			t.Errorf("%d bytes in 10 ms: the window holds %d ms, want about 250", perTick, 10*ticks)
		}
	}
}

func TestWindow_AdmitsAnOversizedBatchAndSmallOnesBesideIt(t *testing.T) {
	w := NewWindow(1000, 250*ms)
	if !w.HasRoom(1<<30, true) {
		t.Fatal("an empty window has no room")
	}
	w.Add(event.Second, 1<<30)
	if large, small := w.HasRoom(1000, false), w.HasRoom(100, false); large || !small {
		t.Errorf("got room for a large batch: %t, and for a small one: %t; want only the latter", large, small)
	}
}

func TestWindow_RejectsAnUnknownRelease(t *testing.T) {
	violation.Expect(t, "FL-1", func() { NewWindow(1000, ms).Release(0, 1) })
}

type batch struct {
	key   string
	seq   int
	bytes int64
}

func (b batch) NextBytes() int64 { return b.bytes }

func TestQueue_SharesBytesAndKeepsOrder(t *testing.T) {
	var q Queue[string, batch]
	for seq := range 1000 {
		q.Push("large", batch{"large", seq, 1000})
		q.Push("stuck", batch{"stuck", seq, 1})
		q.Push("small", batch{"small", seq, 100})
	}
	served := map[string]int64{}
	var blocked batch
	q.Serve(func(b batch) Outcome {
		switch {
		case b.key == "stuck":
			return Skipped
		case served[b.key] != int64(b.seq)*b.bytes:
			t.Fatalf("got %+v after %d bytes of its key", b, served[b.key])
		case served["large"] == 50_000:
			blocked = b
			return Blocked
		}
		served[b.key] += b.bytes
		return Done
	})
	if small := served["small"]; small < 49_000 || small > 51_000 {
		t.Errorf("the small batches got %d bytes, want about 50000 like the large ones", small)
	}
	q.Push("new", batch{key: "new"})
	q.Serve(func(b batch) Outcome {
		if b != blocked {
			t.Errorf("%+v overtook the blocked %+v", b, blocked)
		}
		return Blocked
	})
}

// fetchUnderLoad returns a Path that has measured a round trip of 2 ms, and has then had only full responses over a
// link with the given round trip and bytes per second.
func fetchUnderLoad(roundTrip event.Time, rate int64) *Path {
	p, now := NewPath(Unit), event.Second
	p.OnResponse(now, 2*ms, 0)
	for range 600 {
		depth := event.Time(p.Depth())
		elapsed := max(roundTrip, depth*event.Time(MulDiv(p.Size(), int64(event.Second), rate)))
		now += elapsed / depth
		p.OnResponse(now, elapsed, p.Size())
	}
	return &p
}

func TestPath_KeepsFetchesSmallOnASlowLink(t *testing.T) {
	if p := fetchUnderLoad(2*ms, 1<<20); p.Depth() != 3 || p.Size() > 2*Unit {
		t.Errorf("got depth %d and size %d, want 3 and at most %d", p.Depth(), p.Size(), 2*Unit)
	}
}

// A leader's window admits one large batch at a time until it knows the round trip.
func TestPath_LearnsALongerRouteFromSingleResponses(t *testing.T) {
	p, now := NewPath(Unit), event.Second
	p.OnResponse(now, 2*ms, 0)
	for range 50 {
		now += 200 * ms
		p.OnResponse(now, 200*ms, 4*Unit)
	}
	if got := p.RoundTrip(); got != 200*ms {
		t.Errorf("got the round trip %s, want %s", got, 200*ms)
	}
}

func checkLongerRoute() error {
	if p := fetchUnderLoad(300*ms, 1<<30); p.Size() != MaxSize {
		return fmt.Errorf("fetches over a fast route of 300 ms have size %d, want %d", p.Size(), MaxSize)
	}
	return nil
}

func TestPath_GrowsFetchesIfSmallOnesAreAsLate(t *testing.T) {
	err := checkLongerRoute()
	if err != nil {
		t.Error(err)
	}
}

func TestRecency_EndsAfterOneToThreeSeconds(t *testing.T) {
	for _, interval := range []int64{1, 300, 900, 1700, 5000} {
		r := NewRecency(0)
		for at := int64(0); at < 20_000; at++ { // The offset of a record is the millisecond of its commit.
			now := 10*event.Second + event.Time(at)*ms
			if at%interval == 0 {
				r.Observe(now, at+1)
			}
			end := r.HistoryEnd(now)
			firstRecent := (end + interval - 1) / interval * interval
			if end > 0 && end-1 > at-1000 || firstRecent < at-3000 {
				t.Fatalf("a commit every %d ms: at %d ms, history ends at %d", interval, at, end)
			}
		}
	}
}
