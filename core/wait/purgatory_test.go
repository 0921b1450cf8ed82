package wait

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

func requestID(conn event.ConnID, seq uint64) event.RequestID {
	return event.RequestID{Conn: conn, Seq: seq}
}

func tp(partition int32) event.TP { return event.TP{Partition: partition} }

func TestPurgatory_ProduceWaitsForEveryPartition(t *testing.T) {
	var p Purgatory[string]
	p.Park(requestID(1, 0), 100, "first", Condition{tp(0), 10}, Condition{tp(1), 5})
	p.Park(requestID(2, 0), 90, "second", Condition{tp(0), 12})

	if met := p.Reach(tp(0), 9); len(met) != 0 {
		t.Errorf("at 9: %v", met)
	}
	if met := p.Reach(tp(0), 11); len(met) != 1 || met[0] != (Resolved[string]{requestID(1, 0), "first", 0, false}) {
		t.Errorf("at 11: %v", met)
	}
	if met := p.Reach(tp(0), 12); len(met) != 1 || met[0] != (Resolved[string]{requestID(2, 0), "second", 0, true}) {
		t.Errorf("at 12: %v", met)
	}
	if p.Waiting(tp(0)) || !p.Waiting(tp(1)) || p.Len() != 1 || p.NextDeadline() != 100 {
		t.Errorf("%d parked, next deadline %d", p.Len(), p.NextDeadline())
	}
	removed := p.Expire(100)
	if len(removed) != 1 || removed[0].RequestID != requestID(1, 0) || !slices.Equal(removed[0].Unmet, []int{1}) {
		t.Errorf("at the deadline: %v", removed)
	}
	if p.Len() != 0 || p.Waiting(tp(1)) || p.NextDeadline() != event.Never || len(p.Reach(tp(1), 99)) != 0 {
		t.Error("purgatory is not empty")
	}
}

func TestPurgatory_FailEndsEveryWaitForThePartition(t *testing.T) {
	var p Purgatory[int]
	p.Park(requestID(1, 0), event.Never, 1, Condition{tp(0), math.MaxInt64}, Condition{tp(1), 1})
	p.Park(requestID(1, 1), event.Never, 2, Condition{tp(0), 3}, Condition{tp(0), 2})
	met := p.Fail(tp(0))
	want := []Resolved[int]{{requestID(1, 0), 1, 0, false}, {requestID(1, 1), 2, 0, false},
		{requestID(1, 1), 2, 1, true}}
	if !slices.Equal(met, want) {
		t.Errorf("%v, want %v", met, want)
	}
}

func TestPurgatory_LongPollEndsWithTake(t *testing.T) {
	var p Purgatory[string]
	p.Park(requestID(1, 4), 50, "poll")
	if got, ok := p.Payload(requestID(1, 4)); !ok || got != "poll" || !p.Parked(requestID(1, 4)) {
		t.Error("request is not parked")
	}
	if removed, ok := p.Take(requestID(1, 4)); !ok || removed.Payload != "poll" || removed.Unmet != nil {
		t.Errorf("%v", removed)
	}
	if _, ok := p.Take(requestID(1, 4)); ok || p.Parked(requestID(1, 4)) || len(p.Expire(50)) != 0 {
		t.Error("request was removed twice")
	}
	if _, ok := p.Payload(requestID(1, 4)); ok {
		t.Error("payload is still present after Take")
	}
}

func TestPurgatory_DropTakesOneConnectionInOrderOfParking(t *testing.T) {
	var p Purgatory[string]
	p.Park(requestID(7, 2), 1, "later ID, parked first", Condition{tp(0), 1})
	p.Park(requestID(8, 0), 1, "other")
	p.Park(requestID(7, 1), 1, "earlier ID, parked last")
	removed := p.Drop(7)
	if len(removed) != 2 || removed[0].RequestID != requestID(7, 2) || removed[1].RequestID != requestID(7, 1) {
		t.Errorf("%v", removed)
	}
	if len(p.Drop(7)) != 0 || len(p.Drop(9)) != 0 || p.Len() != 1 || p.Waiting(tp(0)) {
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
	requestID  event.RequestID
	deadline   event.Time
	payload    int
	conditions []Condition
	open       []int
}

func (n *naive) reach(tp event.TP, offset int64) (met []Resolved[int]) {
	for _, g := range slices.Clone(n.waiters) {
		for _, i := range slices.Clone(g.open) {
			if g.conditions[i].TP != tp || g.conditions[i].Offset > offset {
				continue
			}
			g.open = slices.DeleteFunc(g.open, func(j int) bool { return j == i })
			met = append(met, Resolved[int]{g.requestID, g.payload, i, len(g.open) == 0})
		}
		if len(g.conditions) > 0 && len(g.open) == 0 {
			n.remove(g)
		}
	}
	return met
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
	condition := rapid.Custom(func(t *rapid.T) Condition {
		return Condition{tp(rapid.Int32Range(0, 2).Draw(t, "partition")), rapid.Int64Range(0, 6).Draw(t, "offset")}
	})
	rapid.Check(t, func(t *rapid.T) {
		var p Purgatory[int]
		var model naive
		compare := func(got []Removed[int], want []*naiveWaiter) {
			if len(got) != len(want) {
				t.Fatalf("removed %d requests, want %d", len(got), len(want))
			}
			for i, g := range got {
				w := want[i]
				if g.RequestID != w.requestID || g.Payload != w.payload || !slices.Equal(g.Unmet, w.open) {
					t.Fatalf("result %d: got %v, want unmet %v for %v", i, g, w.open, w.requestID)
				}
			}
		}
		for step := range rapid.IntRange(0, 40).Draw(t, "steps") {
			conn := event.ConnID(rapid.IntRange(0, 3).Draw(t, "conn"))
			id := requestID(conn, rapid.Uint64Range(0, 3).Draw(t, "seq"))
			now := event.Time(rapid.IntRange(0, 9).Draw(t, "now"))
			switch rapid.SampledFrom([]string{"park", "park", "park", "reach", "fail", "expire", "drop", "take"}).Draw(
				t, "op") {
			case "park":
				if p.Parked(id) {
					continue
				}
				g := &naiveWaiter{requestID: id, deadline: now, payload: step}
				if rapid.Bool().Draw(t, "no deadline") {
					g.deadline = event.Never
				}
				g.conditions = rapid.SliceOfN(condition, 0, 3).Draw(t, "needs")
				for i := range g.conditions {
					g.open = append(g.open, i)
				}
				model.waiters = append(model.waiters, g)
				p.Park(id, g.deadline, step, g.conditions...)
			case "reach":
				n := condition.Draw(t, "reached")
				if got, want := p.Reach(n.TP, n.Offset), model.reach(n.TP, n.Offset); !slices.Equal(got, want) {
					t.Fatalf("reach: %v, want %v", got, want)
				}
			case "fail":
				n := condition.Draw(t, "failed")
				if got, want := p.Fail(n.TP), model.reach(n.TP, math.MaxInt64); !slices.Equal(got, want) {
					t.Fatalf("fail: %v, want %v", got, want)
				}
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
		if len(p.bySeq)+len(p.queues)+p.count+p.deadlines.Len() != 0 {
			t.Fatalf("empty purgatory still has %d waiters and %d queues", len(p.bySeq), len(p.queues))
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
				p.Park(requestID(event.ConnID(at%100), uint64(at)), event.Time(at), int(at),
					Condition{tp(int32(at % 8)), at})
			}
			for range parked {
				park()
			}
			b.ReportAllocs()
			for b.Loop() {
				park()
				reached := at - int64(parked)
				p.Reach(tp(int32(reached%8)), reached)
			}
		})
	}
}
