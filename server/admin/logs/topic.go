package logs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
)

// Special timestamps for Offsets.
const (
	Latest   = -1
	Earliest = -2
	// LastStable is Latest for a reader of committed records. The value is not sent to brokers.
	LastStable = -1 << 63
)

// brokerTimeout limits the wait for one broker, so that a hung broker does not hide the others.
const brokerTimeout = 3 * time.Second

var errOmitted = errors.New("the broker's response omits the partition")

// Topic is the metadata of a topic.
type Topic struct {
	Name       string      `json:"topic"`
	ID         [16]byte    `json:"-"`
	Internal   bool        `json:"internal"`
	Partitions []Partition `json:"partitions"` // indexed by partition
}

// Partition is the metadata of a partition.
type Partition struct {
	Partition int32   `json:"partition"`
	Leader    int32   `json:"leader"` // -1 for none
	Epoch     int32   `json:"leader_epoch"`
	Replicas  []int32 `json:"replicas"`
	ISR       []int32 `json:"isr"`
}

// Lookup returns the current metadata of a topic, without creating it.
func Lookup(ctx context.Context, cl *kgo.Client, name string) (*Topic, error) {
	return lookupAt(ctx, cl.SeedBrokers()[0], name)
}

func lookupAt(ctx context.Context, b *kgo.Broker, name string) (*Topic, error) {
	topics, err := lookup(ctx, b, []kmsg.MetadataRequestTopic{{Topic: &name}})
	if len(topics) == 0 {
		return nil, fmt.Errorf("topic %q: %w", name, cmp.Or(err, errOmitted))
	}
	return topics[0], nil
}

// List returns all topics that the client may describe.
func List(ctx context.Context, cl *kgo.Client) ([]*Topic, error) {
	return lookup(ctx, cl.SeedBrokers()[0], nil)
}

func lookup(ctx context.Context, b *kgo.Broker, want []kmsg.MetadataRequestTopic) (topics []*Topic, err error) {
	resp, err := b.RetriableRequest(ctx, &kmsg.MetadataRequest{Topics: want})
	if err != nil {
		return nil, err
	}
	for _, from := range resp.(*kmsg.MetadataResponse).Topics {
		if err := kerr.ErrorForCode(from.ErrorCode); err != nil {
			return nil, err
		}
		topics = append(topics, NewTopic(*from.Topic, &from))
	}
	return topics, nil
}

// NewTopic converts the named topic of a Metadata response.
func NewTopic(name string, from *kmsg.MetadataResponseTopic) *Topic {
	t := &Topic{Name: name, ID: from.TopicID, Internal: from.IsInternal}
	for _, p := range from.Partitions {
		t.Partitions = append(t.Partitions,
			Partition{p.Partition, p.Leader, p.LeaderEpoch, p.Replicas, append([]int32{}, p.ISR...)})
	}
	slices.SortFunc(t.Partitions, func(a, b Partition) int { return cmp.Compare(a.Partition, b.Partition) })
	return t
}

// Check fails unless t has the partition.
func (t *Topic) Check(partition int32) error {
	if partition < 0 || int(partition) >= len(t.Partitions) {
		return fmt.Errorf("topic %q has partitions 0 to %d, not %d: %w", t.Name, len(t.Partitions)-1, partition,
			kerr.UnknownTopicOrPartition)
	}
	return nil
}

// ConfirmLeader returns a retriable error unless the other in-sync replicas of a partition know of no later leader.
// A leader that was replaced without noticing lacks its successor's records, so it rejects valid offsets and sequence
// numbers. Kafka clients avoid it by remembering leader epochs, which a caller without state cannot do.
func (t *Topic) ConfirmLeader(ctx context.Context, cl *kgo.Client, partition int32) error {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	at := t.Partitions[partition]
	for _, replica := range at.ISR {
		if replica == at.Leader {
			continue
		}
		seen, err := lookupAt(ctx, cl.Broker(int(replica)), t.Name)
		if err != nil || seen.Check(partition) != nil || seen.Partitions[partition].Epoch > at.Epoch {
			return fmt.Errorf("broker %d does not confirm that broker %d is still the leader: %w", replica, at.Leader,
				kerr.LeaderNotAvailable)
		}
	}
	return nil
}

// Only returns a copy of t in which the other partitions have no leader, so that Offsets skips them.
func (t *Topic) Only(partitions ...int32) *Topic {
	only := *t
	only.Partitions = slices.Repeat([]Partition{{Leader: -1}}, len(t.Partitions))
	for _, p := range partitions {
		only.Partitions[p] = t.Partitions[p]
	}
	return &only
}

// Values holds a number for each partition, by topic name and partition. It is -1 if unknown.
type Values map[string][]int64

func (v Values) set(topic string, partition int32, value int64) {
	if partition >= 0 && int(partition) < len(v[topic]) {
		v[topic][partition] = value
	}
}

// askLeaders calls ask concurrently for each leader, with its partitions by topic.
func askLeaders(
	ctx context.Context, topics []*Topic, ask func(ctx context.Context, leader int, led map[string][]int32, to Values),
) Values {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	values, byLeader := Values{}, map[int32]map[string][]int32{}
	for _, t := range topics {
		values[t.Name] = slices.Repeat([]int64{-1}, len(t.Partitions))
		for _, p := range t.Partitions {
			if byLeader[p.Leader] == nil {
				byLeader[p.Leader] = map[string][]int32{}
			}
			byLeader[p.Leader][t.Name] = append(byLeader[p.Leader][t.Name], p.Partition)
		}
	}
	delete(byLeader, -1)
	var requests sync.WaitGroup
	for leader, led := range byLeader {
		requests.Go(func() { ask(ctx, int(leader), led, values) })
	}
	requests.Wait()
	return values
}

// AfterEnd is the result of Offsets for a timestamp after the last record.
const AfterEnd = 1<<63 - 1

// Offsets returns the first offsets at or after a timestamp in Unix milliseconds, or for a special timestamp.
func Offsets(ctx context.Context, cl *kgo.Client, timestamp int64, topics ...*Topic) Values {
	var isolation int8
	if timestamp == LastStable {
		timestamp, isolation = Latest, 1
	}
	base := kmsg.NewListOffsetsRequest()
	base.IsolationLevel = isolation
	return listOffsets(ctx, cl, base, timestamp, topics, func(p kmsg.ListOffsetsResponseTopicPartition) int64 {
		switch {
		case p.ErrorCode != 0:
			return -1
		case p.Offset < 0:
			return AfterEnd
		}
		return p.Offset
	})
}

// Refusals returns the error code with which each leader would reject a write, such as for too few in-sync replicas or
// a full disk, or 0.
func Refusals(ctx context.Context, cl *kgo.Client, topics ...*Topic) Values {
	const debuggingReplicaID = -2
	return listOffsets(ctx, cl, kmsg.ListOffsetsRequest{ReplicaID: debuggingReplicaID}, event.TimestampWritable, topics,
		func(p kmsg.ListOffsetsResponseTopicPartition) int64 { return int64(p.ErrorCode) })
}

func listOffsets(
	ctx context.Context, cl *kgo.Client, base kmsg.ListOffsetsRequest, timestamp int64, topics []*Topic,
	valueOf func(kmsg.ListOffsetsResponseTopicPartition) int64,
) Values {
	return askLeaders(ctx, topics, func(ctx context.Context, leader int, led map[string][]int32, to Values) {
		req := base
		for name, partitions := range led {
			t := kmsg.ListOffsetsRequestTopic{Topic: name}
			for _, p := range partitions {
				t.Partitions = append(t.Partitions,
					kmsg.ListOffsetsRequestTopicPartition{Partition: p, CurrentLeaderEpoch: -1, Timestamp: timestamp})
			}
			req.Topics = append(req.Topics, t)
		}
		resp, err := req.RequestWith(ctx, cl.Broker(leader))
		if err != nil {
			return
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				to.set(t.Topic, p.Partition, valueOf(p))
			}
		}
	})
}

// Sizes returns the bytes on each leader's disk. They are unknown unless the client may describe the cluster.
func Sizes(ctx context.Context, cl *kgo.Client, topics ...*Topic) Values {
	return askLeaders(ctx, topics, func(ctx context.Context, leader int, led map[string][]int32, to Values) {
		req := kmsg.NewPtrDescribeLogDirsRequest()
		for name, partitions := range led {
			req.Topics = append(req.Topics, kmsg.DescribeLogDirsRequestTopic{Topic: name, Partitions: partitions})
		}
		resp, err := req.RequestWith(ctx, cl.Broker(leader))
		if err != nil {
			return
		}
		for _, dir := range resp.Dirs {
			for _, t := range dir.Topics {
				for _, p := range t.Partitions {
					if !p.IsFuture {
						to.set(t.Topic, p.Partition, p.Size)
					}
				}
			}
		}
	})
}
