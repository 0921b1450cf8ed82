package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// stampedBatch returns a batch with the given base offset and leader epoch, and one record per timestamp.
func stampedBatch(base int64, epoch int32, timestamps ...int64) record.Batch {
	b := record.NewBuilder()
	for _, ts := range timestamps {
		b.Add(ts, nil, []byte("v"))
	}
	batch := b.Build()
	batch.Stamp(base, epoch)
	return batch
}

// If the log start offset is inside a batch, the lookup skips the deleted records and falls back to the next batch.
func TestListOffsets_NeverBelowTheLogStart(t *testing.T) {
	a := New(Config{})
	for _, c := range []struct {
		name       string
		first      []int64 // timestamps of offsets 0 to 2; the log starts at 2
		sought     int64
		next       bool
		offset, ts int64
		epoch      int32
	}{
		{"a retained record matches", []int64{10, 40, 30}, 25, true, 2, 30, 1},
		{"only a deleted record matches", []int64{10, 40, 5}, 25, true, 4, 50, 2},
		{"nothing matches", []int64{10, 40, 5}, 25, false, -1, -1, -1},
		{"maximum is retained", []int64{10, 40, 90}, event.TimestampMax, true, 2, 90, 1},
		{"maximum is deleted", []int64{10, 99, 5}, event.TimestampMax, true, 4, 50, 2},
		{"tie picks the first", []int64{10, 99, 50}, event.TimestampMax, true, 2, 50, 1},
		{"no other batch", []int64{10, 99, 5}, event.TimestampMax, false, 2, 5, 1},
	} {
		req := kmsg.NewPtrListOffsetsRequest()
		req.Version = 11
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Timestamp = c.sought
		req.Topics = []kmsg.ListOffsetsRequestTopic{{
			Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{p},
		}}
		_, pending := decoded[*event.ListOffsets](t, a, req)
		result := event.ListOffsetsPartitionReply{
			Offset: 2, Timestamp: -1, Epoch: 1, Batch: stampedBatch(0, 1, c.first...),
		}
		if c.next {
			result.Next = stampedBatch(3, 2, 1, 50)
		}
		resp := encoded[*kmsg.ListOffsetsResponse](t, a, req, pending, &event.ListOffsetsReply{
			Partitions: []event.ListOffsetsPartitionReply{result},
		})
		got := resp.Topics[0].Partitions[0]
		if got.Offset != c.offset || got.Timestamp != c.ts || got.LeaderEpoch != c.epoch || got.ErrorCode != 0 {
			t.Errorf("%s: offset %d at %d of epoch %d, want %d at %d of epoch %d", c.name, got.Offset, got.Timestamp,
				got.LeaderEpoch, c.offset, c.ts, c.epoch)
		}
	}
}
