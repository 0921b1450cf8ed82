package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/retry"
)

// ListTopics returns the metadata of all topics, without offsets or configuration. It omits internal topics unless
// internal is set.
func ListTopics(ctx context.Context, cl *kgo.Client, internal bool) ([]Topic, error) {
	topics, err := readTopics(ctx, cl)
	return slices.DeleteFunc(topics, func(t Topic) bool { return t.Internal && !internal }), err
}

// CreateTopic creates a topic. A partition or replica count of -1 selects the broker default. If the broker rejects
// the request, the error wraps a *kerr.Error. A request that times out, as during a controller failover, is retried
// until ctx is done.
func CreateTopic(
	ctx context.Context, cl *kgo.Client, topic string, partitions int32, replicas int16, configs map[string]*string,
) (kadm.CreateTopicResponse, error) {
	var resp kadm.CreateTopicResponse
	attempts := 0
	err := retry.Do(ctx, retry.Every(100*time.Millisecond), func() (again bool, err error) {
		attempts++
		resp, err = kadm.NewClient(cl).CreateTopic(ctx, partitions, replicas, configs, topic)
		err = cmp.Or(err, resp.Err)
		return errors.Is(err, kerr.RequestTimedOut), err
	})
	if attempts > 1 && errors.Is(err, kerr.TopicAlreadyExists) {
		return resp,
			fmt.Errorf("topic %q exists, possibly created by an attempt that timed out: check its settings", topic)
	}
	return resp, withMessage(err, resp.ErrMessage)
}

// ValidateCreateTopic is the dry run of CreateTopic.
func ValidateCreateTopic(
	ctx context.Context, cl *kgo.Client, topic string, partitions int32, replicas int16, configs map[string]*string,
) (kadm.CreateTopicResponse, error) {
	all, err := kadm.NewClient(cl).ValidateCreateTopics(ctx, partitions, replicas, configs, topic)
	return all[topic], withMessage(cmp.Or(err, all[topic].Err), all[topic].ErrMessage)
}

// DeleteTopic moves a topic to the trash, if there is one. A missing topic yields kerr.UnknownTopicOrPartition.
func DeleteTopic(ctx context.Context, cl Client, topic string) error {
	req := &kmsg.DeleteTopicsRequest{
		TimeoutMillis: TimeoutMillis(ctx), TopicNames: []string{topic},
		Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &topic}},
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	if len(resp.Topics) != 1 {
		return fmt.Errorf("the response to DeleteTopics has %d results", len(resp.Topics))
	}
	return withMessage(kerr.ErrorForCode(resp.Topics[0].ErrorCode), message(resp.Topics[0].ErrorMessage))
}

// TopicChange describes the changes that AlterTopic makes.
type TopicChange struct {
	Partitions   int32 // new total; 0 or the present total leaves it unchanged
	Configs      []kadm.AlterConfig
	ValidateOnly bool
}

// AlterTopic adds partitions to a topic and changes its configuration. The two requests are not atomic, so both are
// validated before either is applied. If the broker rejects one, the error wraps a *kerr.Error.
func AlterTopic(ctx context.Context, cl *kgo.Client, topic string, change TopicChange) error {
	if change.Partitions > 0 { // Brokers reject the present total, so the change could not be repeated.
		if t, err := FindTopic(ctx, cl, topic); err == nil && len(t.Partitions) == int(change.Partitions) {
			change.Partitions = 0
		}
	}
	validation := change
	validation.ValidateOnly = true
	if err := validation.send(ctx, cl, topic); err != nil || change.ValidateOnly {
		return err
	}
	return change.send(ctx, cl, topic)
}

func (c TopicChange) send(ctx context.Context, cl *kgo.Client, topic string) error {
	adm := kadm.NewClient(cl)
	adm.SetTimeoutMillis(TimeoutMillis(ctx))
	updatePartitions, alterConfigs := adm.UpdatePartitions, adm.AlterTopicConfigs
	if c.ValidateOnly {
		updatePartitions, alterConfigs = adm.ValidateUpdatePartitions, adm.ValidateAlterTopicConfigs
	}
	if c.Partitions > 0 {
		resp, err := updatePartitions(ctx, int(c.Partitions), topic)
		if err == nil {
			err = withMessage(resp[topic].Err, resp[topic].ErrMessage)
		}
		if err != nil {
			return err
		}
	}
	if len(c.Configs) == 0 {
		return nil
	}
	resp, err := alterConfigs(ctx, c.Configs, topic)
	if err != nil {
		return err
	}
	for _, r := range resp {
		if r.Err != nil {
			return withMessage(r.Err, r.ErrMessage)
		}
	}
	return nil
}
