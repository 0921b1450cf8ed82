package protocol

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
)

// Every log has a start and an end, but it may have no record after a time, and none in remote storage.
func TestDecodeFailback_AcceptsLookupsWithoutAResult(t *testing.T) {
	resp := &kmsg.ListOffsetsResponse{Version: 9, Topics: []kmsg.ListOffsetsResponseTopic{{
		Topic: "orders", Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Offset: -1}},
	}}}
	for timestamp, want := range map[int64]event.Code{
		0:                           event.CodeNone,
		1_700_000_000_000:           event.CodeNone,
		event.TimestampLatestTiered: event.CodeNone,
		event.TimestampEarliest:     event.CodeUnknownServer,
		event.TimestampLatest:       event.CodeUnknownServer,
	} {
		sent := &event.ListOffsets{Partitions: []event.ListOffsetsPartition{{Name: "orders", Timestamp: timestamp}}}
		got := DecodeFailback(sent, resp).Reply.(*event.ListOffsetsReply).Partitions[0]
		if got.Code != want || got.Offset != -1 {
			t.Errorf("timestamp %d: got offset %d and %s, want -1 and %s", timestamp, got.Offset, got.Code, want)
		}
	}
}
