package shard

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// The sequence number of a mirror's filler is the source's leader epoch, which the next leader needs.
func TestShortenFiller_KeepsTheSequenceNumber(t *testing.T) {
	batches := []record.Batch{record.Filler(0, 18, 1)}
	batches[0].SetProducer(-1, -5)
	shortenFiller(batches, 7, &event.Buf{})
	if b := batches[0]; b.BaseOffset() != 7 || b.NextOffset() != 18 || b.BaseSequence() != -5 {
		t.Errorf("got [%d, %d) with sequence %d, want [7, 18) with -5",
			b.BaseOffset(), b.NextOffset(), b.BaseSequence())
	}
}

// A replica that is elected while it copies a compacted log can end in a filler. Without that batch, consumers would
// never reach the end, and a coordinator would never finish loading.
func TestRead_ReturnsFillerThatEndsTheLog(t *testing.T) {
	r := newHarness(t)
	r.boot()
	r.assign(true, 0)
	p := r.s.partitions[partitionOf(0)]
	r.s.store.Rewriter().Inherit(p.log, event.Compaction{Clean: 40, Rewritten: 40}, &r.out)
	r.s.store.EpochStart(p.log, p.replica.Epoch(), 0, &r.out)
	r.s.store.Append(p.log, record.Filler(0, 18, p.replica.Epoch()), &r.out)
	r.epoch++
	r.partitionEpoch++
	a := r.assignment(0)
	r.s.assignPartition(&a, &r.out)
	r.step(event.Event{Kind: event.KindTick})
	r.drainAndSeal()
	r.take()

	item := event.ShardFetchItem{TP: p.tp, CurrentEpoch: -1, LastFetchedEpoch: -1, Offset: 5, MaxBytes: 1000}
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
