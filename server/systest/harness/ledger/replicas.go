package ledger

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// AwaitReplicas waits until all brokers report a full ISR and the same leader for every partition of topic.
func AwaitReplicas(ctx context.Context, topic string, brokers ...string) error {
	for {
		reason := compareReplicas(ctx, topic, brokers)
		if reason == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the replicas of %s are not in sync: %w", topic, reason)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// compareReplicas returns why the condition of AwaitReplicas does not hold yet, or nil.
func compareReplicas(ctx context.Context, topic string, brokers []string) error {
	var first []kmsg.MetadataResponseTopicPartition
	for _, address := range brokers {
		partitions, err := Replicas(ctx, topic, address)
		if err != nil {
			return err
		}
		if first == nil {
			first = partitions
		}
		for i, p := range partitions {
			switch {
			case p.Leader < 0 || len(p.ISR) < len(p.Replicas):
				return fmt.Errorf("%s: partition %d has leader %d, replicas %v, ISR %v",
					address, i, p.Leader, p.Replicas, p.ISR)
			case len(first) != len(partitions) || p.Leader != first[i].Leader || p.LeaderEpoch != first[i].LeaderEpoch:
				return fmt.Errorf("%s and %s report different leaders for partition %d", brokers[0], address, i)
			}
		}
	}
	return nil
}

// Replicas returns one broker's possibly stale metadata for topic, sorted by partition.
func Replicas(ctx context.Context, topic, broker string) ([]kmsg.MetadataResponseTopicPartition, error) {
	cl, err := Connect(broker)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second) // the broker may hang
	defer cancel()
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	resp, err := cl.SeedBrokers()[0].Request(ctx, req) // cl.Request would pick any broker
	if err != nil {
		return nil, fmt.Errorf("%s: %w", broker, err)
	}
	topics := resp.(*kmsg.MetadataResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) == 0 {
		return nil, errors.Join(fmt.Errorf("%s does not know the partitions of %s", broker, topic), ctx.Err())
	}
	partitions := topics[0].Partitions
	slices.SortFunc(partitions, func(a, b kmsg.MetadataResponseTopicPartition) int {
		return int(a.Partition - b.Partition)
	})
	return partitions, nil
}
