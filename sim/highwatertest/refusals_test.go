package highwatertest_test

import (
	"encoding/binary"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

// These errors show a faulty client, and the broker's core never sees their requests.
func TestTimeline_ShowsRequestsThatAreRefusedWhileDecoded(t *testing.T) {
	format := func(req kmsg.Request) []byte { return new(kmsg.RequestFormatter).AppendRequest(nil, req, 1) }
	acknowledging := format(&kmsg.ShareFetchRequest{
		Version: 1, GroupID: new("g"), MemberID: new("m"), Topics: []kmsg.ShareFetchRequestTopic{{
			Partitions: []kmsg.ShareFetchRequestTopicPartition{{
				AcknowledgementBatches: []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{{
					AcknowledgeTypes: []int8{1},
				}},
			}},
		}},
	})
	topic := func(name string) kmsg.CreateTopicsRequestTopic {
		return kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 1, ReplicationFactor: 1}
	}
	partlyValid := format(&kmsg.CreateTopicsRequest{
		Version: 4, TimeoutMillis: 5000, Topics: []kmsg.CreateTopicsRequestTopic{topic("a"), topic("b"), topic("b")},
	})
	truncated := format(&kmsg.MetadataRequest{Version: 4})
	truncated = truncated[:len(truncated)-2]
	binary.BigEndian.PutUint32(truncated, uint32(len(truncated)-4))

	for want, frame := range map[string][]byte{
		"gets INVALID_REQUEST for ShareFetch: ": acknowledging,
		"gets INVALID_REQUEST for CreateTopics": partlyValid,
		"its request is malformed: API key 3":   truncated,
	} {
		synctest.Test(t, func(t *testing.T) {
			c := ht.New(t, ht.Config{Brokers: 1})
			conn, err := c.Dial(t.Context(), "tcp", c.Addrs()[0])
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			conn.Write(frame)
			io.ReadFull(conn, make([]byte, 4))
			if got := c.Timeline().Text(50); strings.Count(got, want) != 1 {
				t.Errorf("got this timeline, want %q once:\n%s", want, got)
			}
		})
	}
}
