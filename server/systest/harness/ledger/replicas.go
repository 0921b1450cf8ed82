package ledger

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// AwaitReplicas waits until every broker says of every partition of the topic that all its replicas are in sync, and all name the same leaders.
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

// compareReplicas says what is missing.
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
				return fmt.Errorf("%s: partition %d is led by %d, and of replicas %v, %v are in sync", address, i, p.Leader, p.Replicas, p.ISR)
			case len(first) != len(partitions) || p.Leader != first[i].Leader || p.LeaderEpoch != first[i].LeaderEpoch:
				return fmt.Errorf("%s and %s name different leaders of partition %d", brokers[0], address, i)
			}
		}
	}
	return nil
}

// Replicas is what one broker says of the partitions of a topic, by their numbers. Another one may know better.
func Replicas(ctx context.Context, topic, broker string) ([]kmsg.MetadataResponseTopicPartition, error) {
	cl, err := Connect(broker)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second) // it may hang
	defer cancel()
	req, asked := kmsg.NewPtrMetadataRequest(), kmsg.NewMetadataRequestTopic()
	asked.Topic = &topic
	req.Topics = append(req.Topics, asked)
	resp, err := cl.SeedBrokers()[0].Request(ctx, req) // a client would ask any of them
	if err != nil {
		return nil, fmt.Errorf("%s: %w", broker, err)
	}
	topics := resp.(*kmsg.MetadataResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) == 0 {
		return nil, errors.Join(fmt.Errorf("%s does not know the partitions of %s", broker, topic), ctx.Err())
	}
	partitions := topics[0].Partitions
	slices.SortFunc(partitions, func(a, b kmsg.MetadataResponseTopicPartition) int { return int(a.Partition - b.Partition) })
	return partitions, nil
}
