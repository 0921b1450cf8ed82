package load

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/coretest/fuzz"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/net/kafka"
)

// FuzzFetched feeds arbitrary Fetch responses to the raw consumer, with and without verification.
func FuzzFetched(f *testing.F) {
	b := record.NewBuilder()
	b.Add(1, nil, []byte("foreign value"))
	resp := kmsg.NewPtrFetchResponse()
	resp.Version = versionFetch
	topic := kmsg.NewFetchResponseTopic()
	topic.Topic = "bench"
	one := kmsg.NewFetchResponseTopicPartition()
	one.RecordBatches = b.Build()
	topic.Partitions = append(topic.Partitions, one)
	resp.Topics = append(resp.Topics, topic)
	f.Add(resp.AppendTo(nil))
	broken := slices.Clone(one.RecordBatches)
	broken[record.HeaderSize] = 1 // record length -1
	resp.Topics[0].Partitions[0].RecordBatches = broken
	f.Add(resp.AppendTo(nil))
	codec := kafka.NewCodec(kafka.Limits{Floor: 1 << 20, Inflated: 4 << 20, Window: 1 << 20})
	f.Fuzz(func(t *testing.T, body []byte) {
		p := append(binary.BigEndian.AppendUint32(nil, 7), body...)
		for _, verifying := range []bool{false, true} {
			fuzz.Memory{Floor: 16 << 20}.Check(t, len(p), func() { // allows for decompression windows
				c := &consumer{
					correlation: 7, verifying: verifying, meter: meter{verifier: NewVerifier()}, codec: codec,
					cursors: []*cursor{{end: 1 << 40}},
				}
				_ = c.handleResponse(p, 1)
			})
		}
	})
}
