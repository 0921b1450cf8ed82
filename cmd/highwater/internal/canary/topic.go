package canary

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/logs"
	"github.com/highwater-log/highwater/server/verify"
)

// retention is how long the topic keeps records.
const retention = time.Hour

// topicConfigs bound the topic's size. Timestamps are the brokers', so that the canary's clock cannot expire records.
// Other configs, such as min.insync.replicas, are the cluster's defaults, as for an application.
func topicConfigs() (configs []kmsg.CreateTopicsRequestTopicConfig) {
	for _, c := range [][2]string{
		{"cleanup.policy", "delete"}, {"message.timestamp.type", "LogAppendTime"},
		{"retention.ms", strconv.FormatInt(retention.Milliseconds(), 10)}, {"retention.bytes", strconv.Itoa(16 << 20)},
		{"segment.ms", strconv.FormatInt(retention.Milliseconds()/4, 10)}, {"segment.bytes", strconv.Itoa(1 << 20)},
	} {
		configs = append(configs, kmsg.CreateTopicsRequestTopicConfig{Name: c[0], Value: &c[1]})
	}
	return configs
}

// readView reads the topic and then the brokers from one broker, so that the list has every broker that has a replica
// and has not left. If only the topic cannot be read, it returns the brokers with the error.
func readView(ctx context.Context, source kmsg.Requestor, topic string) (*view, error) {
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	resp, err := req.RequestWith(ctx, source)
	if err != nil {
		return nil, fmt.Errorf("read the cluster's metadata: %w", err)
	}
	v := &view{}
	v.brokers, err = admin.ListBrokers(ctx, source)
	if err != nil {
		return nil, err
	}
	for _, t := range resp.Topics {
		switch err := kerr.ErrorForCode(t.ErrorCode); {
		case errors.Is(err, kerr.UnknownTopicOrPartition):
			continue
		case err != nil:
			return v, fmt.Errorf("describe the topic: %w", explain(err))
		}
		v.topic = logs.NewTopic(topic, &t)
	}
	return v, nil
}

var errDenied = errors.New("the canary's user needs ALL on its topic (TOPIC_AUTHORIZATION_FAILED)")

// explain names the missing ACL.
func explain(err error) error {
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return errDenied
	}
	return err
}

// apply makes a change to the topic of v.
func (c *canary) apply(ctx context.Context, v *view, change change) error {
	if !change.create {
		return c.addPartitions(ctx, len(v.topic.Partitions), change.partitions)
	}
	if v.topic != nil { // The ID keeps an old view from removing a newer topic.
		if err := verify.DeleteTopic(ctx, c.control, c.topic, v.topic.ID); err != nil {
			return fmt.Errorf("delete the topic, because %s: %w", change.reason, explain(err))
		}
	}
	return c.createTopic(ctx, change.partitions)
}

func (c *canary) createTopic(ctx context.Context, partitions [][]int32) error {
	t := kmsg.CreateTopicsRequestTopic{
		Topic: c.topic, NumPartitions: -1, ReplicationFactor: -1, Configs: topicConfigs(),
	}
	for i, replicas := range partitions {
		t.ReplicaAssignment = append(t.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: replicas})
	}
	req := &kmsg.CreateTopicsRequest{TimeoutMillis: c.timeoutMillis(), Topics: []kmsg.CreateTopicsRequestTopic{t}}
	resp, err := req.RequestWith(ctx, c.control)
	if err == nil && len(resp.Topics) > 0 {
		err = admin.ResponseError(resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage)
	}
	if err != nil {
		return fmt.Errorf("create the topic: %w", explain(err))
	}
	return nil
}

func (c *canary) addPartitions(ctx context.Context, existing int, partitions [][]int32) error {
	t := kmsg.CreatePartitionsRequestTopic{Topic: c.topic, Count: int32(existing + len(partitions))}
	for _, replicas := range partitions {
		t.Assignment = append(t.Assignment, kmsg.CreatePartitionsRequestTopicAssignment{Replicas: replicas})
	}
	req := &kmsg.CreatePartitionsRequest{
		TimeoutMillis: c.timeoutMillis(), Topics: []kmsg.CreatePartitionsRequestTopic{t},
	}
	resp, err := req.RequestWith(ctx, c.control)
	if err == nil && len(resp.Topics) > 0 {
		err = admin.ResponseError(resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage)
	}
	if err != nil {
		return fmt.Errorf("add partitions: %w", explain(err))
	}
	return nil
}
