package records

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/net/kafka"
)

// Values of --isolation.
const (
	readUncommitted = "read_uncommitted"
	readCommitted   = "read_committed"
)

// idlePoll is how long a poll may return nothing before skipAborted runs.
const idlePoll = 250 * time.Millisecond

// skipAborted advances the position of a partition past aborted records. The client drops those silently, so if their
// marker is beyond the last stable offset, no poll shows that the end was reached. The polls report any errors.
func (c *consumer) skipAborted(ctx context.Context, cl *kgo.Client, partition int32) {
	if c.follow || c.isolation != readCommitted || c.next[partition] >= c.end[partition] {
		return
	}
	// The first fetch takes one batch, because the poll may only be waiting for its turn on a full link.
	for _, maxBytes := range []int32{1, 32 << 20} {
		result := c.fetchOnce(ctx, cl, partition, maxBytes)
		if result == nil || len(result.RecordBatches) == 0 {
			return
		}
		opts := kgo.ProcessFetchPartitionOpts{Offset: c.next[partition], IsolationLevel: kgo.ReadCommitted()}
		fetched, next := kgo.ProcessFetchPartition(opts, result, kgo.DefaultDecompressor(), nil)
		if fetched.Err != nil || len(fetched.Records) > 0 {
			return
		}
		c.next[partition] = min(next, c.end[partition])
	}
}

// explainAfter is how long no record must arrive before explainWait asks for the reason, and the time between its
// requests.
const explainAfter = time.Second

// explainWait tells the user, once, if the leader of a partition defers its reads. The client hides that field of a
// response, so this takes a fetch of its own.
func (c *consumer) explainWait(ctx context.Context, cl *kgo.Client, partition int32) {
	if c.deferred || c.next[partition] >= c.seenEnd(partition) || time.Since(c.activeAt) < explainAfter {
		return
	}
	result := c.fetchOnce(ctx, cl, partition, 1)
	c.activeAt = time.Now()
	if result == nil {
		return
	}
	_, c.deferred = kafka.Tag(&result.UnknownTags, kafka.TagDeferred)
	if c.deferred {
		cli.Linef(c.stderr, "highwater: waiting for partition %d: its leader's link is full, and writes come before "+
			"older records (network.bandwidth.bytes.per.second)", partition)
	}
}

// seenEnd returns the highest end offset that is known of a partition.
func (c *consumer) seenEnd(partition int32) int64 { return max(c.end[partition], c.stable[partition]) }

// fetchOnce fetches a partition at its position, apart from the client's polls. It returns nil after any error.
func (c *consumer) fetchOnce(
	ctx context.Context, cl *kgo.Client, partition, maxBytes int32,
) *kmsg.FetchResponseTopicPartition {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	m, err := kadm.NewClient(cl).Metadata(ctx, c.topic)
	if err != nil {
		return nil
	}
	topic, req, p := m.Topics[c.topic], kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	req.IsolationLevel, p.Partition, p.FetchOffset, p.PartitionMaxBytes = 1, partition, c.next[partition], maxBytes
	req.UnknownTags.Set(kafka.TagCompaction, nil)
	req.Topics = []kmsg.FetchRequestTopic{
		{Topic: c.topic, TopicID: topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{p}},
	}
	resp, err := req.RequestWith(ctx, cl.Broker(int(topic.Partitions[partition].Leader)))
	if err != nil || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil
	}
	return &resp.Topics[0].Partitions[0]
}
