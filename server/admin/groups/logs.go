package groups

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TopicPartition names a partition.
type TopicPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
}

func (tp TopicPartition) String() string { return fmt.Sprintf("%s-%d", tp.Topic, tp.Partition) }

func sorted(set kadm.TopicsSet) []TopicPartition {
	list := []TopicPartition{}
	set.Each(func(topic string, p int32) { list = append(list, TopicPartition{topic, p}) })
	slices.SortFunc(list, func(a, b TopicPartition) int {
		return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return list
}

// Special timestamps of ListOffsets.
const (
	latest   = -1
	earliest = -2
)

// logs holds the leaders and offset ranges of some topics.
type logs struct {
	topics       kadm.TopicDetails
	err          error // of the metadata request
	starts, ends offsets
}

type offsets map[TopicPartition]listedOffset

type listedOffset struct {
	offset int64
	err    error
}

// describeLogs looks up all partitions of the topics in set.
func describeLogs(ctx context.Context, cl *kgo.Client, set kadm.TopicsSet) *logs {
	l := &logs{}
	if len(set) > 0 {
		l.topics, l.err = kadm.NewClient(cl).ListTopicsWithInternal(ctx, set.Topics()...)
		l.starts, l.ends = l.listOffsets(ctx, cl, earliest), l.listOffsets(ctx, cl, latest)
	}
	return l
}

// bounds returns the log start offset and the high watermark of tp.
func (l *logs) bounds(tp TopicPartition) (start, end int64, err error) {
	s, ok := l.starts[tp]
	if !ok {
		return 0, 0, cmp.Or[error](l.err, l.topics[tp.Topic].Err, kerr.UnknownTopicOrPartition)
	}
	return s.offset, l.ends[tp].offset, cmp.Or(s.err, l.ends[tp].err)
}

// listOffsets returns an entry for every partition. It skips those without a leader and uses a part of the remaining
// time, so that an unavailable partition does not hide the others.
func (l *logs) listOffsets(ctx context.Context, cl *kgo.Client, timestamp int64) offsets {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/3)
		defer cancel()
	}
	found, req := offsets{}, kmsg.NewPtrListOffsetsRequest()
	for _, t := range l.topics {
		rt := kmsg.ListOffsetsRequestTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			found[TopicPartition{t.Topic, p.Partition}] = listedOffset{err: kerr.LeaderNotAvailable}
			if p.Leader >= 0 {
				rp := kmsg.NewListOffsetsRequestTopicPartition()
				rp.Partition, rp.Timestamp = p.Partition, timestamp
				rt.Partitions = append(rt.Partitions, rp)
			}
		}
		if len(rt.Partitions) > 0 {
			req.Topics = append(req.Topics, rt)
		}
	}
	if len(req.Topics) == 0 {
		return found
	}
	for _, shard := range cl.RequestSharded(ctx, req) {
		if resp, ok := shard.Resp.(*kmsg.ListOffsetsResponse); ok && resp != nil {
			for _, t := range resp.Topics {
				for _, p := range t.Partitions {
					found[TopicPartition{t.Topic, p.Partition}] = listedOffset{p.Offset, kerr.ErrorForCode(p.ErrorCode)}
				}
			}
		}
	}
	return found
}
