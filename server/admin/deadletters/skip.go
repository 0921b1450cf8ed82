package deadletters

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/groups"
	"github.com/highwater-log/highwater/server/admin/logs"
)

// SkipOptions selects the record that blocks a consumer group.
type SkipOptions struct {
	Group string
	// Source.Offset is the offset that the record must have, or -1 for any if the group has a committed offset.
	Source Position
	// To is the dead-letter topic, which is created if necessary. The default is the group's
	// errors.deadletterqueue.topic.name, or else "dlq." followed by the source topic.
	To          string
	Uncommitted bool // the group also reads open and aborted transactions
	DryRun      bool
}

// Skip copies the next record of a group without members to a dead-letter topic, and only then commits the offset
// after it. In a dry run, the partition and offset of the result are -1.
func (c Client) Skip(ctx context.Context, o SkipOptions) (*Letter, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	r, err := c.blockingRecord(ctx, &o)
	if err != nil {
		return nil, err
	}
	o.Source.Offset = r.Offset
	if o.To == "" {
		configs, err := admin.GroupConfigs(ctx, c.Kafka, o.Group, nil)
		if err != nil {
			return nil, fmt.Errorf("read the configs of group %q: %w", o.Group, err)
		}
		o.To = cmp.Or(configs[metadata.DeadLetterTopicName], TopicPrefix+o.Source.Topic)
	}
	if o.To == o.Source.Topic {
		return nil, fmt.Errorf("%w: %s cannot be its own dead-letter topic", admin.ErrInvalidArgument, o.To)
	}
	l := &Letter{
		Position: Position{o.To, -1, -1}, Timestamp: time.Now().UnixMilli(), Source: o.Source, Group: o.Group,
		Message: "Offset skipped by an operator.", Copied: true,
	}
	if o.DryRun {
		return l, nil
	}
	if err := c.write(ctx, l, r); err != nil {
		return nil, fmt.Errorf("the record was not skipped: dead-letter topic %s: %w", o.To, err)
	}
	if err := c.commit(ctx, o.Group, o.Source.next(), -1); err != nil {
		return nil, fmt.Errorf("the record was copied to %s, but may not have been skipped: %w", l.Position, err)
	}
	return l, nil
}

func (c Client) blockingRecord(ctx context.Context, o *SkipOptions) (*kgo.Record, error) {
	if groups.Describe(ctx, c.Kafka, []string{o.Group})[0].Type == groups.TypeShare {
		return nil, fmt.Errorf("group %q is a share group: set its %s instead", o.Group, metadata.DeadLetterTopicName)
	}
	// These dry runs require an existing, empty group, and find its offset and the log start.
	plan := groups.Reset(ctx, c.Kafka, []string{o.Group}, groups.ResetOptions{
		Topics: kadm.TopicsSet{o.Source.Topic: {o.Source.Partition: {}}}, DryRun: true,
	})[0]
	if err := cmp.Or(groups.Delete(ctx, c.Kafka, []string{o.Group}, true)[0].Err, plan.Err); err != nil {
		return nil, fmt.Errorf("group %q: %w", o.Group, err)
	}
	topic, err := logs.Lookup(ctx, c.Kafka, o.Source.Topic)
	if err != nil {
		return nil, err
	}
	at := &logs.Cursor{
		Topic: topic, Partition: o.Source.Partition, Offset: plan.Changes[0].To, Uncommitted: o.Uncommitted,
	}
	if committed := plan.Changes[0].From; committed != nil {
		at.Offset = max(at.Offset, *committed)
	}
	switch r, err := c.readNext(ctx, at); {
	case err != nil:
		return nil, err
	case r == nil:
		return nil, fmt.Errorf("group %q has no record to skip in %s-%d", o.Group, topic.Name, at.Partition)
	case o.Source.Offset >= 0 && r.Offset != o.Source.Offset:
		return nil, fmt.Errorf("the next record of group %q has offset %d, not %d", o.Group, r.Offset, o.Source.Offset)
	case o.Source.Offset < 0 && plan.Changes[0].From == nil: // a commit would make the group read the whole partition
		return nil, fmt.Errorf("group %q has no committed offset in %s-%d: to skip the first record there, name its "+
			"offset, %d", o.Group, topic.Name, at.Partition, r.Offset)
	default:
		return r, nil
	}
}

// write appends r as the letter l, and sets the position of l.
func (c Client) write(ctx context.Context, l *Letter, r *kgo.Record) error {
	partitions, err := c.ensureTopic(ctx, l)
	if err != nil {
		return err
	}
	add := func(key string, value any) {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: key, Value: fmt.Append(nil, value)})
	}
	add(event.DeadLetterTopic, l.Source.Topic)
	add(event.DeadLetterPartition, l.Source.Partition)
	add(event.DeadLetterOffset, l.Source.Offset)
	add(event.DeadLetterGroup, l.Group)
	add(event.DeadLetterMessage, l.Message)
	r.Topic, r.Partition, r.Timestamp = l.Topic, l.Source.Partition%max(partitions, 1), time.UnixMilli(l.Timestamp)
	if _, err = c.produce(ctx, r); err == nil {
		l.Partition, l.Offset = r.Partition, r.Offset
	} else if errors.Is(err, kerr.MessageTooLarge) {
		return fmt.Errorf("raise its max.message.bytes: %w", err)
	}
	return err
}

// ensureTopic creates a dead-letter topic, or checks that an existing one keeps every letter.
func (c Client) ensureTopic(ctx context.Context, l *Letter) (partitions int32, err error) {
	topic, err := logs.Lookup(ctx, c.Kafka, l.Topic)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		configs := map[string]*string{"cleanup.policy": new("delete"), metadata.DeadLetterEnable: new("true")}
		source, _ := admin.TopicConfigs(ctx, c.Kafka, l.Source.Topic) // The broker's default is the fallback.
		limit, _ := strconv.ParseInt(source["max.message.bytes"], 10, 64)
		if limit > 0 { // size is a common reason for failing
			configs["max.message.bytes"] = new(fmt.Sprint(min(limit+headerBytes, math.MaxInt32)))
		}
		created, err := kadm.NewClient(c.Kafka).CreateTopic(ctx, -1, -1, configs, l.Topic)
		return created.NumPartitions, err
	} else if err != nil {
		return 0, err
	}
	configs, err := admin.TopicConfigs(ctx, c.Kafka, l.Topic)
	if strings.Contains(configs["cleanup.policy"], "compact") {
		err = errors.New("compaction would delete dead letters: set cleanup.policy=delete on it")
	}
	return int32(len(topic.Partitions)), err
}

// headerBytes is room for the headers of a letter, with the longest group ID.
const headerBytes = 64 << 10
