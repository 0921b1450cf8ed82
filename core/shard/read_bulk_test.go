package shard

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/flow"
)

// newHistoryHarness returns a pacedHarness in whose topic 2 only the last of four offsets is recent. The test
// plays the first shard, which grants at most two batches at once.
func newHistoryHarness(t testing.TB) *pacedHarness {
	r := newPacedHarness(t)
	for i := range uint64(4) {
		r.wait(3 * event.Second)
		r.produce(9, i, 1, pacedBatch(), 2)
		r.drainIO()
	}
	r.setBandwidth(23_500)
	r.take()
	return r
}

func (r *pacedHarness) read(conn event.ConnID, offset int64, internal bool) {
	item := event.ShardFetchItem{TP: partitionOf(2), CurrentEpoch: -1, LastFetchedEpoch: -1, Offset: offset}
	r.message(conn, 0, &event.ShardRead{
		Items: []event.ShardGrant{{Item: item, Bytes: 1 << 20, Whole: true}}, Internal: internal,
	})
}

func (r *pacedHarness) grant(conn event.ConnID, bytes int64) {
	r.message(0, 0, &event.BulkGrant{User: uint64(flow.Connection(conn)), Bytes: bytes})
}

func TestBulkReads_OnlyClientsWaitForHistory(t *testing.T) {
	r := newHistoryHarness(t)
	r.read(1, 1, false)
	r.read(2, 3, false)
	r.read(3, 2, true)
	r.expect("c2/0 data 0:4 [3,4)e0", "c3/0 data 0:4 [2,3)e0 [3,4)e0")
	r.grant(1, 2000)
	r.expect()
	r.grant(1, 2000)
	r.expect("c1/0 data 0:4 [1,2)e0 [2,3)e0 [3,4)e0")
}

func TestBulkReads_TakeWhatTheyHaveAtTheirDeadline(t *testing.T) {
	r := newHistoryHarness(t)
	r.read(1, 0, false)
	r.grant(1, 2000)
	r.wait(bulkReadWait)
	r.expect("c1/0 data 0:4 [0,1)e0 [1,2)e0")
}

func TestBulkReads_WaitIsBoundedAndReportedIfTheLagGrows(t *testing.T) {
	for _, grows := range []bool{false, true} {
		r := newHistoryHarness(t)
		for i := range 10*event.Second/bulkReadWait + 1 {
			r.read(1, 0, false)
			r.wait(bulkReadWait)
			data := lastMessage[*event.ShardData](r.harness)
			if got := data.Results[0]; !data.Loading || !got.Deferred || got.Code != event.CodeNone || got.Bytes() > 0 {
				t.Fatalf("got %+v, want Loading and Deferred, without an error or records", data)
			}
			if grows && i == 1 {
				r.produce(9, 4, 1, pacedBatch(), 2)
				r.drainIO()
			}
			r.take()
		}
		if got := r.s.Stats().Sent.HeldBack; got != grows {
			t.Errorf("HeldBack is %t, want %t", got, grows)
		}
		r.wait(20 * event.Second)
		if r.s.Stats().Sent.HeldBack {
			t.Error("HeldBack is set without a reader, want it cleared")
		}
	}
}

func TestBulkReads_PassedOverConnectionKeepsItsPlace(t *testing.T) {
	r := newHistoryHarness(t)
	requests := 0
	for range 20 {
		r.read(1, 0, false)
		r.wait(bulkReadWait)
		for _, e := range r.take() {
			if _, ok := e.Body.(*event.BulkRequest); ok {
				requests++
			}
		}
	}
	if requests != 1 {
		t.Errorf("the shard has sent %d requests for a connection that keeps fetching, want 1", requests)
	}
}

func TestBulkReads_PartitionIsRemovedDuringTheWait(t *testing.T) {
	r := newHistoryHarness(t)
	r.read(1, 0, false)
	r.assign(true)
	r.wait(bulkReadWait)
	r.expect("c1/0 data 0:error 6")
}

// The link has no room, so each read expires and its connection sends the next.
func BenchmarkBulkReads(b *testing.B) {
	for _, conns := range []int{10, 1000, 10_000} {
		b.Run(fmt.Sprint("connections=", conns), func(b *testing.B) {
			r := newHistoryHarness(b)
			read := func(i int) {
				r.now += bulkReadWait / event.Time(conns)
				r.read(event.ConnID(1+i%conns), 0, false)
				r.take()
				r.requestIDs = nil
			}
			for i := range conns {
				read(i)
			}
			for i := 0; b.Loop(); i++ {
				read(i)
			}
		})
	}
}

func TestBulkReads_ClosedConnectionGivesUpItsPlace(t *testing.T) {
	r := newHistoryHarness(t)
	r.read(1, 0, false)
	r.take()
	r.message(1, 0, &event.ReaderGone{})
	if got := lastMessage[*event.BulkRequest](r.harness); got.Bytes != 0 || len(r.s.bulkReads.waiting) > 0 {
		t.Errorf("got the request %+v and %d waiting users, want a withdrawal and none",
			got, len(r.s.bulkReads.waiting))
	}
}

func TestBulkReads_TinyFetchAsksForAWholeBatch(t *testing.T) {
	r := newHistoryHarness(t)
	item := event.ShardFetchItem{TP: partitionOf(2), CurrentEpoch: -1, LastFetchedEpoch: -1}
	r.message(1, 0, &event.ShardRead{Items: []event.ShardGrant{{Item: item, Bytes: 1, Whole: true}}})
	r.grant(1, 1)
	r.expect("c1/0 data 0:4 [0,1)e0")
	r.message(2, 0, &event.ShardRead{Items: []event.ShardGrant{{Item: item, Bytes: 1, Whole: true}}})
	if got, want := lastMessage[*event.BulkRequest](r.harness).Bytes, int64(len(pacedBatch())); got != want {
		t.Errorf("a new connection asks for %d bytes, want the %d of a batch", got, want)
	}
}
