package replica

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func TestReplica_CommitsWaitForFutureReplicaOnlyDuringTheSwitch(t *testing.T) {
	r, l := newTestReplica(0, 0)
	a := assignment(1, 1, 1)
	a.Futures = []event.FutureReplica{{Node: 2, Shard: 1}}
	r.Assign(0, a, 7)
	future := r.FollowerID(2, 1)
	report := func(last int32, end int64, ids ...event.NodeID) {
		for _, id := range ids {
			r.OnFollowerFetch(fetchAt(id, 1, last, end))
		}
	}
	report(0, 2, 2, 3)
	report(0, 1, future)
	if p, due := r.ProposeISRChange(0); due || r.HighWatermark() != 2 {
		t.Fatalf("got %+v and high watermark %d, want no proposal and 2", p, r.HighWatermark())
	}
	report(0, 2, future)
	if p, _ := r.ProposeISRChange(0); p.Kind != event.ProposeSwitch || p.Future.Node != 2 {
		t.Fatalf("got %+v, want a switch on broker 2", p)
	}
	l.recs = append(l.recs, rec{1, 2})
	r.OnAppended(0)
	l.flush(0)
	report(1, 3, 2, 3)
	without := r.HighWatermark()
	report(1, 3, future)
	if without != 2 || r.HighWatermark() != 3 {
		t.Errorf("got high watermarks %d and %d, want 2 and 3", without, r.HighWatermark())
	}
}
