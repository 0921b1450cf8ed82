package records

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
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
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	m, err := kadm.NewClient(cl).Metadata(ctx, c.topic)
	if err != nil {
		return
	}
	topic, req, p := m.Topics[c.topic], kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	req.IsolationLevel, p.Partition, p.FetchOffset, p.PartitionMaxBytes = 1, partition, c.next[partition], 32<<20
	req.Topics = []kmsg.FetchRequestTopic{
		{Topic: c.topic, TopicID: topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{p}},
	}
	resp, err := req.RequestWith(ctx, cl.Broker(int(topic.Partitions[partition].Leader)))
	if err != nil || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return
	}
	opts := kgo.ProcessFetchPartitionOpts{Offset: p.FetchOffset, IsolationLevel: kgo.ReadCommitted()}
	fetched, next := kgo.ProcessFetchPartition(opts, &resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
	if fetched.Err == nil && len(fetched.Records) == 0 {
		c.next[partition] = min(next, c.end[partition])
	}
}
