package shard

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/flow"
)

// newHistoryHarness returns a pacedHarness in whose topic 2 only the last of four offsets is recent. Bulk
// traffic is limited to eight of its batches a second.
func newHistoryHarness(t testing.TB) *pacedHarness {
	r := newPacedHarness(t)
	for i := range uint64(4) {
		r.wait(3 * event.Second)
		r.produce(9, i, 1, pacedBatch(), 2)
		r.drainIO()
	}
	r.message(0, 0, &event.BulkRates{Send: 8000})
	r.take()
	return r
}

func (r *pacedHarness) read(conn event.ConnID, offset int64, internal bool) {
	item := event.ShardFetchItem{TP: partitionOf(2), CurrentEpoch: -1, LastFetchedEpoch: -1, Offset: offset}
	r.message(conn, 0, &event.ShardRead{
		Items: []event.ShardGrant{{Item: item, Bytes: 1 << 20, Whole: true}}, Internal: internal,
	})
}

func TestBulkReads_OnlyClientsWaitForHistory(t *testing.T) {
	r := newHistoryHarness(t)
	r.read(1, 0, false)
	r.expect("c1/0 data 0:4 [0,1)e0 [1,2)e0 [2,3)e0 [3,4)e0")
	r.read(1, 1, false)
	r.read(2, 3, false)
	r.read(3, 2, true)
	r.expect("c2/0 data 0:4 [3,4)e0", "c3/0 data 0:4 [2,3)e0 [3,4)e0")
	r.wait(bulkReadWait * 9 / 10)
	r.expect("c1/0 data 0:4 [1,2)e0 [2,3)e0 [3,4)e0")
}

func TestBulkReads_WaitIsBoundedAndReportedIfTheLagGrows(t *testing.T) {
	for _, grows := range []bool{false, true} {
		r := newHistoryHarness(t)
		r.s.replicas.Bulk().Send.Charge(r.now, flow.History, 1<<30)
		served := 0
		for i := range lagPeriod/bulkReadWait + 1 {
			r.read(1, 0, false)
			r.wait(bulkReadWait)
			r.drainIO()
			served += len(lastMessage[*event.ShardData](r.harness).Results[0].Records)
			if grows && i == 1 {
				r.produce(9, 4, 1, pacedBatch(), 2)
				r.drainIO()
			}
			r.take()
		}
		if want := int(lagPeriod / maxSilence); served != want {
			t.Errorf("got %d batches in %s without a turn, want %d", served, lagPeriod, want)
		}
		if got := r.s.Stats().ReaderHeldBack; got != grows {
			t.Errorf("ReaderHeldBack is %t, want %t", got, grows)
		}
		r.message(0, 0, &event.BulkRates{})
		r.wait(2 * lagPeriod)
		if r.s.Stats().ReaderHeldBack {
			t.Error("ReaderHeldBack is set without a limit, want it cleared")
		}
	}
}

func TestBulkReads_PassedOverConnectionKeepsItsPlace(t *testing.T) {
	r := newHistoryHarness(t)
	limiter := &r.s.replicas.Bulk().Send
	limiter.Charge(r.now, flow.History, 1<<20)
	r.read(1, 0, false)
	r.wait(bulkReadWait)
	data := lastMessage[*event.ShardData](r.harness)
	if got := data.Results[0]; !data.Loading || !got.Deferred || got.Code != event.CodeNone || len(got.Records) > 0 {
		t.Fatalf("got %+v, want Loading and Deferred, without an error or records", data)
	}
	r.wait(event.Millisecond)
	r.read(2, 0, false)
	r.read(1, 0, false)
	// A larger refund would be saved up, and leave room for both reads.
	pause := limiter.ReadyAt(flow.History) - r.now + event.Millisecond
	limiter.Charge(r.now, flow.History, -flow.MulDiv(int64(pause), limiter.Rate(), int64(event.Second)))
	r.wait(0)
	r.expect("c1/0 data 0:4 [0,1)e0 [1,2)e0 [2,3)e0 [3,4)e0")
}

func TestBulkReads_PartitionIsRemovedDuringTheWait(t *testing.T) {
	r := newHistoryHarness(t)
	r.s.replicas.Bulk().Send.Charge(r.now, flow.History, 1000)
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
			r.s.replicas.Bulk().Send.Charge(r.now, flow.History, 1<<50)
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
