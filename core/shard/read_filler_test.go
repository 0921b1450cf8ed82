package shard

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// A replica that is elected while it copies a compacted log can end in a filler. Without that batch, consumers would
// never reach the end, and a coordinator would never finish loading.
func TestRead_ReturnsFillerThatEndsTheLog(t *testing.T) {
	r := newHarness(t)
	r.boot()
	r.assign(true, 0)
	p := r.s.partitions[partitionOf(0)]
	r.s.store.Rewriter().Inherit(p.Stored(), event.Compaction{Clean: 40, Rewritten: 40}, &r.out)
	r.s.store.EpochStart(p.Stored(), p.Replica().Epoch(), 0, &r.out)
	r.s.store.Append(p.Stored(), record.Filler(0, 18, p.Replica().Epoch()), &r.out)
	r.epoch++
	r.partitionEpoch++
	a := r.assignment(0)
	r.s.assignPartition(&a, &r.out)
	r.step(event.Event{Kind: event.KindTick})
	r.drainAndSeal()
	r.take()

	item := event.ShardFetchItem{TP: p.TP(), CurrentEpoch: -1, LastFetchedEpoch: -1, Offset: 5, MaxBytes: 1000}
	r.message(1, 1, &event.ShardRead{Items: []event.ShardGrant{{Item: item, Bytes: 1000, Whole: true}}})
	r.drainIO()
	var got event.FetchPartitionReply
	for _, e := range r.take() {
		if data, ok := e.Body.(*event.ShardData); ok {
			got = data.Results[0]
		}
	}
	if len(got.Records) != 1 || firstBatch(got.Records).NextOffset() != 18 {
		t.Errorf("got %+v, want the filler that ends at offset 18", got)
	}
}
