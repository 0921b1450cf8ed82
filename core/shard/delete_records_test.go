package shard

import (
	"bytes"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// A log whose tail is lost rejects appends. Deleting up to the high watermark gives up the lost records: the log then
// continues after them, and no offset is reused.
func TestDeleteRecords_SkipsLostTail(t *testing.T) {
	r := newHarness(t)
	r.boot()
	r.assign(true, 1)
	r.drainIO()
	for i := range 3 {
		r.produce(1, uint64(i), -1, batch(4, 100, 7, int32(4*i)), 1)
		r.drainIO()
	}
	r.wait(event.Second / 2) // seal the journal, so that the last batch is known to have been durable
	r.drainIO()
	corrupted := false
	for name, data := range r.disk.files {
		if at := bytes.LastIndex(data, []byte("xxxx")); name.Kind == event.FileChunk && at >= 0 {
			data[at] ^= 1
			corrupted = true
		}
	}
	if !corrupted {
		t.Fatal("the batch is not in the journal")
	}
	last := func() event.Body {
		sent := r.take()
		return sent[len(sent)-1].Body
	}
	trim := func(offset int64) event.DeleteRecordsPartitionReply {
		r.message(3, 0, &event.ShardDeleteRecords{
			Deadline: r.now + event.Second, Index: []int{0}, TP: []event.TP{partitionOf(1)},
			Items: []event.DeleteRecordsPartition{{Offset: offset}},
		})
		r.drainAndSeal()
		return last().(*event.ShardDeletedRecords).Results[0]
	}
	attempt := func(seq int32) event.ProducePartitionReply {
		r.produce(1, 9, -1, batch(4, 100, 7, seq), 1)
		r.drainIO()
		return last().(*event.ShardProduced).Results[0]
	}
	r.boot()
	r.assign(true, 1)
	r.drainIO()
	if p := attempt(12); p.Code != event.CodeKafkaStorageError {
		t.Fatalf("append to a damaged log: got %+v, want a storage error", p)
	}
	if d := trim(13); d.Code != event.CodeOffsetOutOfRange {
		t.Fatalf("delete beyond the high watermark: got %+v, want offset out of range", d)
	}
	if d := trim(8); d.Code != event.CodeNone || d.LowWatermark != 8 {
		t.Fatalf("delete below the damage: got %+v, want low watermark 8", d)
	}
	if p := attempt(12); p.Code != event.CodeKafkaStorageError {
		t.Fatalf("append while still damaged: got %+v, want a storage error", p)
	}
	if d := trim(event.HighWatermark); d.Code != event.CodeNone || d.LowWatermark != 12 {
		t.Fatalf("delete to the high watermark: got %+v, want low watermark 12", d)
	}
	// The producer's last sequence number was lost with the batch, so its next batch is out of order.
	if p := attempt(12); p.Code != event.CodeOutOfOrderSequence {
		t.Errorf("batch after the lost one: got %+v, want out of order sequence", p)
	}
	r.produce(1, 10, -1, batch(2, 100, -1, 0), 1)
	r.drainIO()
	if p := last().(*event.ShardProduced).Results[0]; p.Code != event.CodeNone || p.BaseOffset != 12 ||
		p.LogStart != 12 {
		t.Fatalf("first append: got %+v, want base offset and log start 12", p)
	}
	r.boot()
	r.assign(true, 1)
	r.drainIO()
	r.take()
	r.message(2, 1, &event.ShardRead{
		Items: []event.ShardGrant{{Item: parsePositions([]string{"1@12"})[0], Bytes: 1 << 20, Whole: true}},
	})
	r.drainIO()
	d := last().(*event.ShardData).Results[0]
	if d.Code != event.CodeNone || d.HighWatermark != 14 || d.LogStart != 12 ||
		record.Batch(d.Records[0]).BaseOffset() != 12 {
		t.Errorf("after a restart: %+v", d)
	}
}
