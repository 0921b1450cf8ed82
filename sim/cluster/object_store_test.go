package cluster

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func TestFoundEmptyAt_CountsOnlyListingsThatProveIt(t *testing.T) {
	cl := &Cluster{store: objectStore{objects: map[string][]byte{}, emptyAt: map[string]event.Time{}}}
	apply := func(r event.ObjectRequest, problem string) {
		cl.now++
		cl.store.apply(cl, &objectCall{ObjectRequest: r, result: event.ObjectResult{Error: problem}})
		if got := cl.FoundEmptyAt("topic/"); got != 1 {
			t.Fatalf("after request %d, the prefix was found empty at %d, want 1", cl.now, got)
		}
	}
	list := event.ObjectRequest{Op: event.ObjectList, Key: "topic/", Limit: 1}

	apply(list, "")
	apply(list, "timeout")
	apply(event.ObjectRequest{Op: event.ObjectPut, Key: "topic/late"}, "timeout")
	apply(list, "")
	list.After = "topic/late"
	apply(list, "")
}
