package shard

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

func TestResponseMemory_CountsEachBufferOnce(t *testing.T) {
	l := responseMemory{limit: 100}
	a, b := event.NewBuffer(make([]byte, 60), event.Shard0), event.NewBuffer(make([]byte, 30), event.Shard0)
	l.pin([]*event.Buffer{a, b, a})
	l.pin([]*event.Buffer{a})
	l.reserved = 5
	if l.pinned != 90 || l.available(50) != 5 || l.available(3) != 3 {
		t.Errorf("got %d bytes pinned and %d available, want 90 and 5", l.pinned, l.available(50))
	}
	l.pin([]*event.Buffer{event.NewBuffer(make([]byte, 40), event.Shard0)}) // a first batch may exceed the limit
	if l.available(50) != 0 {
		t.Errorf("over the limit: got %d bytes available, want 0", l.available(50))
	}
	l.unpin([]*event.Buffer{a, b, a})
	if l.pinned != 100 {
		t.Errorf("one reference left: got %d bytes pinned, want 100", l.pinned)
	}
	l.unpin([]*event.Buffer{a})
	if l.pinned != 40 {
		t.Errorf("got %d bytes pinned, want 40", l.pinned)
	}
	defer func() {
		if _, broken := recover().(invariant.Violation); !broken {
			t.Error("unpinning an unreferenced buffer did not violate an invariant")
		}
	}()
	l.unpin([]*event.Buffer{a})
}

// readFirstBatch sends a read of the batch at offset from a connection.
func (r *harness) readFirstBatch(conn event.ConnID, offset int64, internal bool) {
	item := event.ShardFetchItem{TP: partitionOf(1), CurrentEpoch: -1, LastFetchedEpoch: -1, Offset: offset}
	r.message(conn, 0, &event.ShardRead{Items: []event.ShardGrant{{Item: item, Whole: true}}, Internal: internal})
}

// takeOnlyRead completes all I/O, and requires exactly one response with records, to conn.
func takeOnlyRead(t *testing.T, r *harness, conn event.ConnID) *event.ShardData {
	t.Helper()
	r.drainIO()
	sent := r.take()
	if len(sent) != 1 || sent[0].RequestID.Conn != conn {
		t.Fatalf("got %d responses, want one to connection %d: %+v", len(sent), conn, sent)
	}
	data := sent[0].Body.(*event.ShardData)
	if len(data.Results[0].Records) == 0 {
		t.Fatalf("connection %d got no records", conn)
	}
	return data
}

func TestResponseMemory_BatchesAboveTheLimitTakeTurns(t *testing.T) {
	r, _ := newRestartedHarness(t, 1)
	r.s.responseMemory.limit = 1
	r.readFirstBatch(10, 0, false)
	r.readFirstBatch(11, 1, false) // the first read is still on disk
	r.readFirstBatch(12, 2, false)
	r.readFirstBatch(2, 3, false)
	r.readFirstBatch(13, 39, false)
	r.readFirstBatch(14, 4, false)
	held := takeOnlyRead(t, r, 10).Held

	// The smallest read, the oldest connection, and then the longest wait.
	for _, conn := range []event.ConnID{13, 2, 11} {
		r.message(0, 0, &event.ReturnBuffers{Held: held})
		held = takeOnlyRead(t, r, conn).Held
	}
	r.readFirstBatch(20, 0, true)
	takeOnlyRead(t, r, 20)

	r.wait(memoryWait)
	expired := r.take()
	if len(expired) != 2 || r.s.Stats().WaitingReads != 0 {
		t.Fatalf("got %d responses after the wait, want 2", len(expired))
	}
	for _, e := range expired {
		if got := e.Body.(*event.ShardData).Results[0]; got.Code != event.CodeNone || len(got.Records) > 0 {
			t.Errorf("an expired read got %+v, want no error and no records", got)
		}
	}
}

func TestResponseMemory_FollowersNeitherWaitNorDelayConsumers(t *testing.T) {
	r, _ := newRestartedHarness(t, 1)
	r.s.responseMemory.limit = 1
	r.readFirstBatch(2, 0, false)
	held := takeOnlyRead(t, r, 2).Held

	r.fetchAsFollower(5000, 1)
	if len(lastMessage[*event.ReplicaFetched](r).Partitions[0].Records) == 0 {
		t.Fatal("the follower got no records")
	}

	r.message(0, 0, &event.ReturnBuffers{Held: held})
	r.readFirstBatch(3, 1, false)
	takeOnlyRead(t, r, 3)
}

// answeredAboveLimit returns how many of several stalled readers get a batch that exceeds the limit.
func answeredAboveLimit(t *testing.T) int {
	r, _ := newRestartedHarness(t, 1)
	r.s.responseMemory.limit = 1
	for conn := range event.ConnID(5) {
		r.readFirstBatch(conn+2, int64(conn), false)
		r.drainIO()
	}
	return len(r.take())
}

func TestResponseMemory_BoundsStalledReaders(t *testing.T) {
	if got := answeredAboveLimit(t); got != 1 {
		t.Errorf("%d readers got a batch, want 1", got)
	}
}
