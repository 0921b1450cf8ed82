package replica

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// KIP-392: consumers are only redirected to followers that have the committed records.
func TestReplica_ReadReplicaMustBeInSync(t *testing.T) {
	r, b := newTestReplica(0, 0, 0)
	r.Assign(0, assignment(1, 1, 1), 7)
	check := func(when string, now event.Time, n event.NodeID, offset int64, want bool) {
		t.Helper()
		if got := r.IsReadReplica(now, n, offset); got != want {
			t.Errorf("%s: node %d is a read replica at offset %d: got %v, want the opposite", when, n, offset, got)
		}
	}
	check("before any fetch", 0, 2, 0, false)
	r.OnFollowerFetch(fetchAt(2, 1, 0, 3))
	r.OnFollowerFetch(fetchAt(3, 1, 0, 3))
	check("fully replicated", 0, 2, 0, true)
	check("fully replicated", 0, 2, 3, true)
	check("fully replicated", 0, 2, 4, false)
	check("fully replicated", 0, 4, 0, false)
	appendAndFlush(r, b, event.Second, 2)
	r.OnFollowerFetch(fetchAt(3, 1, 1, 5))
	check("2 is slow, so nothing new is committed", event.Second, 3, 4, false)
	check("2 is slow", event.Second, 2, 3, true)
	check("2 is out of sync", 3*event.Second, 2, 0, false)
	check("3 is in sync", 3*event.Second, 3, 0, true)
	if p, ok := r.ProposeISRChange(2 * event.Second); !ok || len(p.ISR) != 2 {
		t.Fatalf("%+v", p)
	}
	r.OnFollowerFetch(fetchAt(2, 1, 1, 5))
	check("2 is proposed to leave", 2*event.Second, 2, 0, false)
	a := assignment(1, 1, 2)
	a.ISR = []event.NodeID{1, 3}
	r.Assign(2*event.Second, a, 7)
	check("2 has left", 2*event.Second, 2, 0, false)
	r.Assign(2*event.Second, assignment(2, 2, 3), 7)
	check("not the leader", 2*event.Second, 3, 0, false)
}
