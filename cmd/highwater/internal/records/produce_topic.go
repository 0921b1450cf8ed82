package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// The client library's limits for a batch: its least, and its default.
	minBatchBytes, defaultBatchBytes = 512, 1_000_012
	// maxRecordBytes leaves room for a request's other fields within the default socket.request.max.bytes.
	maxRecordBytes = 99 << 20
)

// target is what `produce` knows of its topic.
type target struct {
	missing    bool
	partitions int32
	limit      int // max.message.bytes, or 0 if the user may not read it
}

// describeTarget creates no topic, and asks for nothing that would be denied.
func describeTarget(ctx context.Context, cl *kgo.Client, topic string) (t target, err error) {
	adm := kadm.NewClient(cl)
	m, err := adm.Metadata(kadm.WithAuthorizedOps(ctx), topic)
	found := m.Topics[topic]
	if err = cmp.Or(err, found.Err); err != nil {
		return target{missing: errors.Is(err, kerr.UnknownTopicOrPartition)}, err
	}
	t.partitions = int32(len(found.Partitions))
	if !slices.Contains(found.AuthorizedOperations, kadm.OpDescribeConfigs) {
		return t, nil
	}
	configs, _ := adm.DescribeTopicConfigs(ctx, topic) // Without the limit, the broker still enforces it.
	resource, _ := configs.On(topic, nil)
	for _, c := range resource.Configs {
		if c.Key == "max.message.bytes" {
			t.limit, _ = strconv.Atoi(c.MaybeValue())
		}
	}
	return t, nil
}

// batchBytes is the size up to which records share a batch.
func (t target) batchBytes() int {
	return max(min(cmp.Or(t.limit, defaultBatchBytes), defaultBatchBytes), minBatchBytes)
}

func (t target) checkPartition(topic string, p int32) error {
	if p >= t.partitions {
		return fmt.Errorf("topic %q has no partition %d: its partitions are 0 to %d", topic, p, t.partitions-1)
	}
	return nil
}

// batchSize returns an upper bound of the size of a batch that has only r.
func batchSize(r *kgo.Record) int {
	const batchOverhead, headerOverhead = 128, 10
	size := batchOverhead + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += headerOverhead + len(h.Key) + len(h.Value)
	}
	return size
}

// javaPartitioner partitions like Kafka's Java client: murmur2 of the key modulo the partition count. Records without
// a key stick to one partition per batch.
func javaPartitioner() kgo.Partitioner { return kgo.StickyKeyPartitioner(nil) }

// copyPartitioner is javaPartitioner, except that keyless records from one partition stay together, and so in order.
func copyPartitioner() kgo.Partitioner {
	return kgo.BasicConsistentPartitioner(func(topic string) func(*kgo.Record, int) int {
		byKey := javaPartitioner().ForTopic(topic)
		return func(r *kgo.Record, n int) int {
			if r.Key != nil {
				return byKey.Partition(r, n)
			}
			return int(r.Partition) % n
		}
	})
}
