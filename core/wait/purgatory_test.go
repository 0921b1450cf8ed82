package wait

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

func requestID(conn event.ConnID, seq uint64) event.RequestID {
	return event.RequestID{Conn: conn, Seq: seq}
}

func TestPurgatory_LongPollEndsWithTake(t *testing.T) {
	var p Purgatory[string]
	p.Park(requestID(1, 4), 50, "poll")
	if got, ok := p.Payload(requestID(1, 4)); !ok || got != "poll" {
		t.Error("request is not parked")
	}
	if removed, ok := p.Take(requestID(1, 4)); !ok || removed.Payload != "poll" {
		t.Errorf("%v", removed)
	}
	if _, ok := p.Take(requestID(1, 4)); ok || len(p.Expire(50)) != 0 {
		t.Error("request was removed twice")
	}
	if _, ok := p.Payload(requestID(1, 4)); ok {
		t.Error("payload is still present after Take")
	}
}

func TestPurgatory_DropTakesOneConnectionInOrderOfParking(t *testing.T) {
	var p Purgatory[string]
	p.Park(requestID(7, 2), 1, "later ID, parked first")
	p.Park(requestID(8, 0), 1, "other")
	p.Park(requestID(7, 1), 1, "earlier ID, parked last")
	removed := p.Drop(7)
	if len(removed) != 2 || removed[0].RequestID != requestID(7, 2) || removed[1].RequestID != requestID(7, 1) {
		t.Errorf("%v", removed)
	}
	if len(p.Drop(7)) != 0 || len(p.Drop(9)) != 0 || p.Len() != 1 {
		t.Errorf("%d parked", p.Len())
	}
}

func TestPurgatory_ParkingTwiceViolatesInvariant(t *testing.T) {
	defer func() {
		if _, broken := recover().(invariant.Violation); !broken {
			t.Error("no W-1 violation")
		}
	}()
	var p Purgatory[int]
	p.Park(requestID(1, 0), 1, 1)
	p.Park(requestID(1, 0), 2, 2)
}

// naive models the purgatory as one list in parking order.
type naive struct{ waiters []*naiveWaiter }

type naiveWaiter struct {
	requestID event.RequestID
	deadline  event.Time
	payload   int
}

func (n *naive) remove(g *naiveWaiter) {
	n.waiters = slices.DeleteFunc(n.waiters, func(o *naiveWaiter) bool { return o == g })
}

func (n *naive) leave(which func(*naiveWaiter) bool) (removed []*naiveWaiter) {
	for _, g := range slices.Clone(n.waiters) {
		if which(g) {
			n.remove(g)
			removed = append(removed, g)
		}
	}
	return removed
}

func (n *naive) next() event.Time {
	next := event.Never
	for _, g := range n.waiters {
		next = min(next, g.deadline)
	}
	return next
}

func TestPurgatory_MatchesModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var p Purgatory[int]
		var model naive
		compare := func(got []Removed[int], want []*naiveWaiter) {
			if len(got) != len(want) {
				t.Fatalf("removed %d requests, want %d", len(got), len(want))
			}
			for i, g := range got {
				w := want[i]
				if g.RequestID != w.requestID || g.Payload != w.payload {
					t.Fatalf("result %d: got %v, want %v", i, g, *w)
				}
			}
		}
		for step := range rapid.IntRange(0, 40).Draw(t, "steps") {
			conn := event.ConnID(rapid.IntRange(0, 3).Draw(t, "conn"))
			id := requestID(conn, rapid.Uint64Range(0, 3).Draw(t, "seq"))
			now := event.Time(rapid.IntRange(0, 9).Draw(t, "now"))
			switch rapid.SampledFrom([]string{"park", "park", "park", "expire", "drop", "take"}).Draw(t, "op") {
			case "park":
				if _, parked := p.Payload(id); parked {
					continue
				}
				g := &naiveWaiter{requestID: id, deadline: now, payload: step}
				if rapid.Bool().Draw(t, "no deadline") {
					g.deadline = event.Never
				}
				model.waiters = append(model.waiters, g)
				p.Park(id, g.deadline, step)
			case "expire":
				want := model.leave(func(g *naiveWaiter) bool { return g.deadline <= now })
				slices.SortStableFunc(want, func(a, b *naiveWaiter) int { return cmp.Compare(a.deadline, b.deadline) })
				compare(p.Expire(now), want)
			case "drop":
				compare(p.Drop(conn), model.leave(func(g *naiveWaiter) bool { return g.requestID.Conn == conn }))
			case "take":
				var got []Removed[int]
				if l, ok := p.Take(id); ok {
					got = append(got, l)
				}
				compare(got, model.leave(func(g *naiveWaiter) bool { return g.requestID == id }))
			}
			if p.Len() != len(model.waiters) || p.NextDeadline() != model.next() {
				t.Fatalf("%d parked until %d, want %d until %d",
					p.Len(), p.NextDeadline(), len(model.waiters), model.next())
			}
		}
		if removed := p.Expire(event.Never - 1); len(removed) > 0 && p.NextDeadline() != event.Never {
			t.Fatal("deadlines are left")
		}
		for conn := range event.ConnID(4) {
			p.Drop(conn)
		}
		if len(p.bySeq)+p.count+p.deadlines.Len() != 0 {
			t.Fatalf("empty purgatory still has %d waiters", len(p.bySeq))
		}
	})
}

func BenchmarkPurgatory(b *testing.B) {
	for _, parked := range []int{10, 10000} {
		b.Run(fmt.Sprint(parked), func(b *testing.B) {
			var p Purgatory[int]
			at := int64(0)
			park := func() {
				at++
				p.Park(requestID(event.ConnID(at%100), uint64(at)), event.Time(at), int(at))
			}
			for range parked {
				park()
			}
			b.ReportAllocs()
			for b.Loop() {
				park()
				oldest := at - int64(parked)
				p.Take(requestID(event.ConnID(oldest%100), uint64(oldest)))
			}
		})
	}
}
