package kafka

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"
)

// X-3 for metadata log Fetch responses.
func TestEncodeQuorumFetch(t *testing.T) {
	api, _ := BrokerAPIs().Lookup(KeyFetch)
	h := Header{Key: KeyFetch, Version: api.Max, Correlation: 77, Flexible: true}
	rapid.Check(t, func(t *rapid.T) {
		resp := kmsg.NewPtrFetchResponse()
		resp.Version = api.Max
		topic, part := kmsg.NewFetchResponseTopic(), kmsg.NewFetchResponseTopicPartition()
		part.HighWatermark = rapid.Int64().Draw(t, "high watermark")
		part.DivergingEpoch.EndOffset = rapid.Int64Range(-1, 1).Draw(t, "end")
		part.CurrentLeader.LeaderID = rapid.Int32Range(-1, 1).Draw(t, "leader")
		part.SnapshotID.EndOffset = rapid.Int64Range(-1, 1).Draw(t, "snapshot")
		part.RecordBatches = []byte{}
		topic.TopicID = [16]byte{15: 1}
		topic.Partitions = append(topic.Partitions, part)
		resp.Topics = append(resp.Topics, topic)
		records := rapid.SliceOfN(rapid.SliceOfN(rapid.Byte(), 0, 200), 0, 3).Draw(t, "records")
		got := bytes.Join(EncodeQuorumFetch(h, resp, records), nil)
		resp.Topics[0].Partitions[0].RecordBatches = append([]byte{}, bytes.Join(records, nil)...)
		if want := Encode(h, resp, 0); !bytes.Equal(got, want) {
			t.Fatalf("got  %x\nwant %x", got, want)
		}
	})
}
