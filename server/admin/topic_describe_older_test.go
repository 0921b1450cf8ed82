package admin

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// olderKafka answers only Metadata, in no particular order.
type olderKafka struct{}

func (olderKafka) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	if m, ok := req.(*kmsg.MetadataRequest); !ok || m.AllowAutoTopicCreation {
		return nil, errors.New("broker is too old; the broker has already indicated " +
			"it will not know how to handle the request")
	}
	return &kmsg.MetadataResponse{Topics: []kmsg.MetadataResponseTopic{
		{Topic: new("b")},
		{Topic: new("a"), Partitions: []kmsg.MetadataResponseTopicPartition{
			{Partition: 1, Leader: 2, Replicas: []int32{2, 1}}, {Partition: 0, Leader: 1, Replicas: []int32{1, 2}},
		}},
	}}, nil
}

func TestReadTopics_WithoutDescribeTopicPartitions(t *testing.T) {
	topics, err := readTopics(t.Context(), olderKafka{})
	if err != nil || len(topics) != 2 || topics[0].Name != "a" || topics[0].ReplicationFactor != 2 ||
		topics[0].Partitions[0].Leader != 1 || topics[0].Partitions[1].Leader != 2 {
		t.Errorf("got %+v and the error %v", topics, err)
	}
}
