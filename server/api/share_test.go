package api

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/net/kafka"
)

func FuzzShareGroupHeartbeat(f *testing.F)       { fuzzAPI(f, kafka.KeyShareGroupHeartbeat) }
func FuzzShareGroupDescribe(f *testing.F)        { fuzzAPI(f, kafka.KeyShareGroupDescribe) }
func FuzzStreamsGroupHeartbeat(f *testing.F)     { fuzzAPI(f, kafka.KeyStreamsGroupHeartbeat) }
func FuzzStreamsGroupDescribe(f *testing.F)      { fuzzAPI(f, kafka.KeyStreamsGroupDescribe) }
func FuzzShareFetch(f *testing.F)                { fuzzAPI(f, kafka.KeyShareFetch) }
func FuzzShareAcknowledge(f *testing.F)          { fuzzAPI(f, kafka.KeyShareAcknowledge) }
func FuzzDescribeShareGroupOffsets(f *testing.F) { fuzzAPI(f, kafka.KeyDescribeShareGroupOffsets) }
func FuzzAlterShareGroupOffsets(f *testing.F)    { fuzzAPI(f, kafka.KeyAlterShareGroupOffsets) }
func FuzzDeleteShareGroupOffsets(f *testing.F)   { fuzzAPI(f, kafka.KeyDeleteShareGroupOffsets) }

func TestShareFetch_Validation(t *testing.T) {
	type request = kmsg.ShareFetchRequest
	type acks = kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch
	for i, c := range []struct {
		change func(*request, *acks)
		want   string
	}{
		{func(*request, *acks) {}, "[{0 4 1} {5 6 1} {7 7 3}] }"},
		{func(r *request, a *acks) { r.IsRenewAck, a.AcknowledgeTypes = true, []int8{4} }, "{5 7 4}] }"},
		{func(_ *request, a *acks) { a.AcknowledgeTypes[0] = 4 }, "needs IsRenewAck"},
		{func(_ *request, a *acks) { a.AcknowledgeTypes[0] = 5 }, "from 0 to 4"},
		{func(_ *request, a *acks) { a.AcknowledgeTypes = nil }, "one for each offset"},
		{func(_ *request, a *acks) { a.FirstOffset = 4 }, "must not overlap"},
		{func(_ *request, a *acks) { a.LastOffset = 1<<63 - 1 }, "must be ascending"},
		{func(r *request, _ *acks) { r.Topics = append(r.Topics, r.Topics...) }, "two lists"},
		{func(r *request, _ *acks) { r.IsRenewAck, r.MaxRecords = true, 1 }, "must be 0 with IsRenewAck"},
		{func(r *request, _ *acks) { r.ShareSessionEpoch = 0 }, "opens a session"},
		{func(r *request, _ *acks) { r.GroupID = nil }, "can't be empty"},
	} {
		list := []acks{
			{LastOffset: 4, AcknowledgeTypes: []int8{1}},
			{FirstOffset: 5, LastOffset: 7, AcknowledgeTypes: []int8{1, 1, 3}},
		}
		req := &request{Version: 2, GroupID: new("g"), MemberID: new("m"), ShareSessionEpoch: 1}
		req.Topics = []kmsg.ShareFetchRequestTopic{
			{Partitions: []kmsg.ShareFetchRequestTopicPartition{{AcknowledgementBatches: list}}},
		}
		c.change(req, &list[1])
		out := New(Config{}).Decode(requestID, frameOf(req))
		if got := fmt.Sprintf("%v %s", out.Body, out.Response); !strings.Contains(got, c.want) {
			t.Errorf("case %d: got %q, want %q", i, got, c.want)
		}
	}
}
