package world

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"pgregory.net/rapid"
)

func TestQueue_PopsInOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var q queue
		last := item{at: -1}
		for n := range rapid.IntRange(0, 60).Draw(t, "items") {
			q.push(item{
				at: event.Time(rapid.IntRange(0, 5).Draw(t, "at")), tie: rapid.Uint64Range(0, 3).Draw(t, "tie"),
				id: uint64(n),
			})
		}
		expedited := rapid.Bool().Draw(t, "expedited")
		if expedited {
			for i := range q.items {
				q.items[i].kind = kind(i % 2)
			}
			q.expedite(1, 2)
		}
		for q.len() > 0 {
			x := q.pop()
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
