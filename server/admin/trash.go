package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin/process"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
	"github.com/highwater-log/highwater/server/retry"
)

// DeletedTopic is a topic in the trash.
type DeletedTopic struct {
	Name      string    `json:"name"`
	ID        string    `json:"id"` // in base64, as in Kafka's tools
	DeletedAt time.Time `json:"deleted_at"`
	PurgeAt   time.Time `json:"purge_at"` // a limit or a full disk may purge it earlier
	// RetentionMs is the retention.ms that applies again once it is undeleted, or -1 for none.
	RetentionMs int64 `json:"retention_ms"`

	id         event.UUID
	partitions []Partition // with only their leaders, replicas, ISR and ELR
}

// Stored returns d in the form that Measure takes.
func (d *DeletedTopic) Stored() Topic {
	return Topic{Name: metadata.TrashName(d.Name, d.id), ID: d.ID, Partitions: slices.Clone(d.partitions)}
}

// MeasuredTopic is a deleted topic with its contents.
type MeasuredTopic struct {
	DeletedTopic
	Contents
}

// MeasureDeleted is Measure for deleted topics.
func MeasureDeleted(ctx context.Context, cl *kgo.Client, deleted ...DeletedTopic) []MeasuredTopic {
	stored, measured := make([]Topic, len(deleted)), make([]MeasuredTopic, len(deleted))
	for i := range deleted {
		stored[i] = deleted[i].Stored()
	}
	for i, c := range Measure(ctx, cl, stored...) {
		measured[i] = MeasuredTopic{deleted[i], c}
	}
	return measured
}

// CheckRetention returns how many offsets retention may delete as soon as t is undeleted. chosen, unless it is nil, is
// the retention.ms that the user has chosen, and replaces t.RetentionMs. Without it, CheckRetention fails if nothing
// would remain.
func (t *MeasuredTopic) CheckRetention(ctx context.Context, cl *kgo.Client, chosen *string) (expired int64, err error) {
	if chosen != nil {
		t.RetentionMs, _ = strconv.ParseInt(*chosen, 10, 64) // the controller rejects what is not a number
	}
	if t.RetentionMs < 0 {
		return 0, nil
	}
	expired = OffsetsBefore(ctx, cl, t.Stored(), time.Now().UnixMilli()-t.RetentionMs)
	if chosen == nil && expired > 0 && expired >= t.Offsets {
		err = fmt.Errorf("every record of %q is older than retention.ms=%d, and would be deleted again at once",
			t.Name, t.RetentionMs)
	}
	return expired, err
}

// ListDeleted returns the deleted topics that had the given name, or all if it is empty, oldest first. It omits those
// that the user may not describe.
func ListDeleted(ctx context.Context, cl kmsg.Requestor, name string) ([]DeletedTopic, error) {
	reply, err := Call[*event.ListDeletedTopicsReply](ctx, cl, &event.ListDeletedTopics{Name: name})
	if err != nil {
		return nil, err
	}
	latestMs := time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli() // JSON cannot hold a later year.
	deleted := []DeletedTopic{}
	for _, t := range reply.Topics {
		d := DeletedTopic{
			Name: t.Name, ID: metadata.IDString(t.ID), id: t.ID, RetentionMs: t.RetentionMs,
			DeletedAt: time.UnixMilli(t.DeletedMs).UTC(), PurgeAt: time.UnixMilli(min(t.PurgeMs, latestMs)).UTC(),
		}
		for i, p := range t.Partitions {
			d.partitions = append(d.partitions, Partition{
				Partition: int32(i), Leader: int32(p.Leader),
				Replicas: NodeIDs[int32](p.Replicas), ISR: NodeIDs[int32](p.ISR), ELR: NodeIDs[int32](p.ELR),
			})
		}
		deleted = append(deleted, d)
	}
	return deleted, nil
}

// AwaitDeletion returns the entry that a topic has in the trash after its deletion, or nil if it has been erased. It
// waits until the broker that it asks knows of the deletion.
func AwaitDeletion(ctx context.Context, cl *kgo.Client, t *Topic) (kept *DeletedTopic, err error) {
	err = retry.Do(ctx, retry.Every(20*time.Millisecond), func() (again bool, err error) {
		shards := cl.RequestSharded(ctx, &kmsg.DescribeTopicPartitionsRequest{
			Topics: []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: t.Name}}, ResponsePartitionLimit: 1,
		})
		if err := shards[0].Err; err != nil {
			return false, err
		}
		for _, found := range shards[0].Resp.(*kmsg.DescribeTopicPartitionsResponse).Topics {
			if metadata.IDString(found.TopicID) == t.ID {
				return true, errors.New("a broker still has the topic")
			}
		}
		var broker kmsg.Requestor = cl
		if node := shards[0].Meta.NodeID; node >= 0 { // otherwise it was a seed address
			broker = cl.Broker(int(node))
		}
		deleted, err := ListDeleted(ctx, broker, t.Name)
		if i := slices.IndexFunc(deleted, func(d DeletedTopic) bool { return d.ID == t.ID }); i >= 0 {
			kept = &deleted[i]
		}
		return false, err
	})
	if errors.Is(err, ErrNotHighwater) {
		err = nil
	}
	return kept, err
}

// readTrash returns the DeletedTopic.Stored of each deleted topic. A cluster without a trash has none.
func readTrash(ctx context.Context, cl kmsg.Requestor) (topics []Topic, err error) {
	deleted, err := ListDeleted(ctx, cl, "")
	if err != nil && !errors.Is(err, ErrNotHighwater) {
		return nil, fmt.Errorf("list deleted topics: %w", err)
	}
	for i := range deleted {
		topics = append(topics, deleted[i].Stored())
	}
	return topics, nil
}

// DrainWarning describes the deleted topics that keep a replica on node when it is drained, or returns "".
func DrainWarning(ctx context.Context, cl *kgo.Client, node int32) (string, error) {
	trash, err := readTrash(ctx, cl)
	var names []string
	for _, t := range trash {
		if slices.ContainsFunc(t.Partitions, func(p Partition) bool { return slices.Contains(p.Replicas, node) }) {
			names = append(names, t.Name)
		}
	}
	if len(names) == 0 {
		return "", err
	}
	return fmt.Sprintf("%d deleted topic(s) keep their replicas on broker %d: %s. Purge them, or undelete them and "+
		"drain again", len(names), node, summarize(names)), nil
}

// checkTrash adds that warning.
func (c *Cluster) checkTrash(ctx context.Context, source kmsg.Requestor) {
	ctx, cancel := process.WithTimeout(ctx, replicaLogTimeout)
	defer cancel()
	trash, err := readTrash(ctx, source)
	c.noteFailure(finding.TrashDegraded.ID, err)
	var degraded []string
	for _, t := range trash {
		for _, p := range t.Partitions {
			if p.Leader < 0 {
				degraded = append(degraded, fmt.Sprintf("%s-%d (no leader)", t.Name, p.Partition))
			} else if missing := Except(p.Replicas, p.ISR); len(missing) > 0 {
				degraded = append(degraded, fmt.Sprintf("%s-%d (out of sync: %v)", t.Name, p.Partition, missing))
			}
		}
	}
	c.add(finding.TrashDegraded, len(degraded), fmt.Sprintf(
		"%d partition(s) of deleted topics lack replicas: %s. Start their brokers and wait, or run 'topic purge'",
		len(degraded), summarize(degraded)))
}

// Undelete restores d under a name, and in the same step sets some of its configs. If that name is in use, the error
// wraps kerr.TopicAlreadyExists, except as CreateOrReplace describes.
func Undelete(
	ctx context.Context, cl Client, d *DeletedTopic, name string, configs map[string]*string, validateOnly bool,
) error {
	return CreateOrReplace(ctx, cl, name, validateOnly, func(replace event.UUID) error {
		return Do(ctx, cl, &event.UndeleteTopic{
			Name: d.Name, ID: d.id, NewName: name, Configs: ConfigEntries(configs), ValidateOnly: validateOnly,
			Replace: replace,
		})
	})
}

// Purge erases a deleted topic for good.
func Purge(ctx context.Context, cl Client, d *DeletedTopic, validateOnly bool) error {
	return Do(ctx, cl, &event.PurgeTopic{Name: d.Name, ID: d.id, ValidateOnly: validateOnly})
}

// PurgeLive erases a topic without moving it to the trash. With validateOnly, it checks what DeleteTopic would too.
func PurgeLive(ctx context.Context, cl *kgo.Client, t *Topic, validateOnly bool) error {
	id, err := t.uuid()
	if err != nil {
		return err
	}
	op := &event.PurgeTopic{Name: t.Name, ID: id, Live: true, ValidateOnly: validateOnly}
	return Do(ctx, cl, op)
}

func message(text *string) string {
	if text == nil {
		return ""
	}
	return *text
}

// FindTopic returns the metadata of a topic. A missing topic yields kerr.UnknownTopicOrPartition.
func FindTopic(ctx context.Context, cl *kgo.Client, name string) (Topic, error) {
	found, err := readTopics(ctx, cl, name)
	if err != nil {
		return Topic{}, err
	}
	return found[0], nil
}

// TrashRetention returns topic.trash.retention.ms on the active controller, or 0 if the cluster has no trash.
func TrashRetention(ctx context.Context, cl *kgo.Client) (ms int64, err error) {
	q, err := DescribeQuorum(ctx, cl)
	if err != nil {
		return 0, err
	}
	adm := kadm.NewClient(cl)
	brokers, err := adm.ListBrokers(ctx)
	if err != nil || len(brokers) == 0 {
		return 0, err
	}
	node := q.Leader
	if !slices.Contains(brokers.NodeIDs(), node) { // a dedicated controller serves no clients
		node = brokers[0].NodeID
	}
	described, err := adm.DescribeBrokerConfigs(ctx, node)
	for _, r := range described {
		err = errors.Join(err, r.Err)
		for _, c := range r.Configs {
			if c.Key == metadata.TrashRetention {
				return strconv.ParseInt(c.MaybeValue(), 10, 64)
			}
		}
	}
	return 0, err
}
