package shard

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
)

// A new leader's search ends at its high watermark. If the records of the previous epoch commit while it runs, it must
// not claim that no record matches.
func TestListOffsets_ASearchBelowAnEarlyHighWatermarkProvesNothing(t *testing.T) {
	c := newIdleCluster(t, 1)
	leader, follower := c.node(1), c.node(2)
	follower.stalled = true
	c.replicate(1, 1)
	c.lead(1, 1)
	c.run(20 * event.Millisecond)

	w := &pendingLookup{
		ends: make([]int64, 1),
		tps:  []event.TP{partitionOf(1)}, items: []event.ListOffsetsPartition{{CurrentEpoch: -1}},
		contexts: make([]readContext, 1), ifAbsent: make([]event.Code, 1), remaining: 3,
		response: event.ShardListedOffsets{Results: make([]event.ListOffsetsPartitionReply, 1)},
	}
	leader.s.beginLookup(w, 0, &leader.out)
	follower.stalled = false
	c.run(event.Second)
	if hw := leader.s.partitions[partitionOf(1)].Replica().HighWatermark(); hw != 1 {
		t.Fatalf("the high watermark is %d, want 1", hw)
	}
	w.complete(leader.s, 0, &store.ReadDone{}, &leader.out) // as a slow disk would deliver the result
	if got := w.response.Results[0].Code; got != event.CodeOffsetNotAvailable {
		t.Errorf("got %s, want OFFSET_NOT_AVAILABLE", got)
	}

	// The same holds if it finds a batch in which only deleted records match.
	for _, resolved := range []int64{-1, 1} {
		leader.s.cfg.ResolveOffset = func(event.ListOffsetsPartitionReply, int64) event.ListOffsetsPartitionReply {
			return event.ListOffsetsPartitionReply{Offset: resolved}
		}
		straddling := batch(2, 10, -1, 0)
		straddling.Stamp(-1, 0) // The log starts at its second record.
		w.remaining, w.response.Results[0] = 2, event.ListOffsetsPartitionReply{Offset: -1}
		w.complete(leader.s, 0, &store.ReadDone{Batches: [][]byte{straddling}}, &leader.out)
		if got := w.response.Results[0].Code; (got == event.CodeOffsetNotAvailable) != (resolved < 0) {
			t.Errorf("got %s for a batch whose first match is %d", got, resolved)
		}
	}
}
