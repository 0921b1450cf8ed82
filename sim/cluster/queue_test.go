package cluster

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"pgregory.net/rapid"
)

func TestQueue_PopsInOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var q queue
		last := item{at: -1}
		items := rapid.IntRange(0, 3*maxSoon).Draw(t, "items")
		for n := range items {
			q.push(&item{
				at: event.Time(rapid.IntRange(0, 5).Draw(t, "at")), tie: rapid.Uint64Range(0, 3).Draw(t, "tie"),
				id: uint64(n), kind: kind(n % 2),
			})
		}
		expedited := rapid.Bool().Draw(t, "expedited")
		if expedited {
			q.expedite(1, 2)
		}
		if q.len() != items {
			t.Fatalf("got %d items, want %d", q.len(), items)
		}
		for q.len() > 0 {
			next := q.nextTime()
			var x item
			q.pop(&x)
			if x.at != next {
				t.Fatalf("popped %v, want an item that is due at time %d", x, next)
			}
			if x.before(&last) {
				t.Fatalf("popped %v after %v, want ascending order", x, last)
			}
			if expedited && x.kind == 1 && x.at > 2 {
				t.Fatalf("got %v, want it due by time 2", x)
			}
			last = x
		}
	})
}
