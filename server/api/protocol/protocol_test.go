package protocol

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

func TestDecode_SmallPartitionDoesNotHoldTheResponse(t *testing.T) {
	batch := func(size int) []byte {
		w := record.NewBuilder()
		w.Add(0, nil, make([]byte, size))
		return w.Build()
	}
	small := batch(1)
	response := slices.Concat(small, batch(1000))
	result := Decode(&event.Fetch{Partitions: []event.FetchPartition{{Partition: 0}, {Partition: 1}}},
		&kmsg.FetchResponse{Version: minFetchVersion, Topics: []kmsg.FetchResponseTopic{{
			Partitions: []kmsg.FetchResponseTopicPartition{
				{Partition: 0, RecordBatches: response[:len(small)]},
				{Partition: 1, RecordBatches: response[len(small):]},
			},
		}}})
	got := result.Reply.(*event.FetchReply).Partitions
	if &got[0].Records[0][0] == &response[0] || &got[1].Records[0][0] != &response[len(small)] {
		t.Error("the small partition's batch must be copied, and the large one's must not")
	}
}
