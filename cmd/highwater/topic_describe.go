package main

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/api"
)

// partitionFacts describe one partition. Offsets are -1 where they could not be read.
type partitionFacts struct {
	Partition     int32      `json:"partition"`
	Leader        int32      `json:"leader"` // -1 for none
	Epoch         int32      `json:"leader_epoch"`
	Replicas      []int32    `json:"replicas"`
	ISR           []int32    `json:"isr"`
	ELR           []int32    `json:"elr"`        // may lead although they are not in sync
	Recovering    bool       `json:"recovering"` // records were given up, and not all replicas have followed since
	Start         int64      `json:"start"`
	HighWatermark int64      `json:"high_watermark"` // where readers go to
	End           int64      `json:"end"`            // of the leader's log, committed or not
	Logs          []logFacts `json:"logs,omitempty"`
	Error         string     `json:"error,omitempty"`
}

// logFacts describe the log of one replica, as its own broker tells it. Lag is how many records it has fewer than the leader.
type logFacts struct {
	Node  int32  `json:"node"`
	End   int64  `json:"end"`
	Epoch int32  `json:"epoch"` // of its last record
	Lag   int64  `json:"lag"`
	Error string `json:"error,omitempty"`
}

func newTopicDescribe() *cobra.Command {
	var c client
	var out output
	cmd := &cobra.Command{
		Use:   "describe TOPIC",
		Short: "Describe a topic: partitions, leaders, replicas, offsets, configuration",
		Long: `Each broker that has a replica is asked how long its log is. LAG is how many records it lacks that the leader has, by broker; ? where the
broker does not answer. Where nobody leads, it is how far each log goes. ISR are the replicas in sync, ELR those that may lead although they are not. Readers see what lies below the high watermark (HW).`,
		Args: exactly(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.talk(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				t, err := describeTopic(ctx, cl, args[0])
				if err != nil {
					return c.explainTopic(err, args[0])
				}
				return out.print(cmd.OutOrStdout(), t, func(w io.Writer) { printTopic(w, t) })
			})
		},
	}
	c.flags(cmd)
	out.flag(cmd)
	return cmd
}

// readTopics reads what one broker knows of topics, all of them or those that are named, a page at a time.
func readTopics(ctx context.Context, cl *kgo.Client, names ...string) (topics []topicFacts, err error) {
	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	for _, name := range names {
		t := kmsg.NewDescribeTopicPartitionsRequestTopic()
		t.Topic = name
		req.Topics = append(req.Topics, t)
	}
	for {
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return nil, err
		}
		for i := range resp.Topics {
			t := &resp.Topics[i]
			if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
				return nil, err
			}
			if n := len(topics); n == 0 || topics[n-1].Name != *t.Topic {
				topics = append(topics, topicFacts{
					Name: *t.Topic, ID: base64.RawURLEncoding.EncodeToString(t.TopicID[:]), Internal: t.IsInternal, Partitions: []partitionFacts{},
				})
			}
			topics[len(topics)-1].add(t.Partitions)
		}
		if resp.NextCursor == nil {
			return topics, nil
		}
		req.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{Topic: resp.NextCursor.Topic, Partition: resp.NextCursor.Partition}
	}
}

func (t *topicFacts) add(partitions []kmsg.DescribeTopicPartitionsResponseTopicPartition) {
	for i := range partitions {
		from := &partitions[i]
		p := partitionFacts{
			Partition: from.Partition, Leader: from.LeaderID, Epoch: from.LeaderEpoch,
			Replicas: from.Replicas, ISR: from.ISR, ELR: from.EligibleLeaderReplicas, Recovering: api.Recovering(from), Start: -1, HighWatermark: -1, End: -1,
		}
		if err := kerr.ErrorForCode(from.ErrorCode); err != nil {
			p.Error = err.Error()
		}
		t.Partitions = append(t.Partitions, p)
		t.ReplicationFactor = max(t.ReplicationFactor, len(p.Replicas))
	}
}

// describeTopic gathers everything about one topic.
func describeTopic(ctx context.Context, cl *kgo.Client, name string) (topicFacts, error) {
	found, err := readTopics(ctx, cl, name)
	if err != nil {
		return topicFacts{}, err
	}
	t, admin := found[0], kadm.NewClient(cl)
	starts, err := admin.ListStartOffsets(ctx, name)
	if !partly(err) {
		return t, err
	}
	ends, err := admin.ListEndOffsets(ctx, name)
	if !partly(err) {
		return t, err
	}
	for i := range t.Partitions {
		p := &t.Partitions[i]
		if o, ok := starts.Lookup(name, p.Partition); ok && o.Err == nil {
			p.Start = o.Offset
		}
		switch o, ok := ends.Lookup(name, p.Partition); {
		case ok && o.Err == nil:
			p.HighWatermark = o.Offset
		case p.Error != "":
		case ok:
			p.Error = o.Err.Error()
		default:
			p.Error = fmt.Sprintf("broker %d does not answer", p.Leader)
		}
	}
	t.readLogs(ctx, cl)
	t.Configs, err = topicConfigs(ctx, admin, name)
	return t, err
}

// partly reports whether an answer is there with err, perhaps without what some leaders would have said: their partitions say so.
func partly(err error) bool {
	var shards *kadm.ShardErrors
	return err == nil || errors.As(err, &shards)
}

// logPatience is how long a broker may take to say how long its logs are: one that hangs is not waited for.
const logPatience = 3 * time.Second

// readLogs asks the broker of each replica how long its log is, committed or not.
func (t *topicFacts) readLogs(ctx context.Context, cl *kgo.Client) {
	var nodes []int32
	for i := range t.Partitions {
		nodes = append(nodes, t.Partitions[i].Replicas...)
	}
	slices.Sort(nodes)
	ends := map[int32]map[int32]logFacts{}
	for _, node := range slices.Compact(nodes) {
		ends[node] = t.readLogsOf(ctx, cl, node)
	}
	for i := range t.Partitions {
		p := &t.Partitions[i]
		if l, ok := ends[p.Leader][p.Partition]; ok {
			p.End = l.End
		}
		for _, node := range p.Replicas {
			l := ends[node][p.Partition]
			if l.Lag = -1; l.End >= 0 && p.End >= 0 {
				l.Lag = max(0, p.End-l.End) // who was asked later may have more
			}
			p.Logs = append(p.Logs, l)
		}
	}
}

// readLogsOf asks one broker for the ends of its logs, by partition, in the way in which Kafka's own tools compare replicas.
func (t *topicFacts) readLogsOf(ctx context.Context, cl *kgo.Client, node int32) map[int32]logFacts {
	const ofReplica, end = -2, -1
	ctx, cancel := context.WithTimeout(ctx, logPatience)
	defer cancel()
	req, topic := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopic()
	topic.Topic = t.Name
	logs := map[int32]logFacts{}
	for i := range t.Partitions {
		if p := &t.Partitions[i]; slices.Contains(p.Replicas, node) {
			part := kmsg.NewListOffsetsRequestTopicPartition()
			part.Partition, part.Timestamp = p.Partition, end
			topic.Partitions = append(topic.Partitions, part)
			logs[p.Partition] = logFacts{Node: node, End: -1, Epoch: -1}
		}
	}
	req.ReplicaID, req.Topics = ofReplica, append(req.Topics, topic)
	resp, err := req.RequestWith(ctx, cl.Broker(int(node)))
	if err != nil {
		for n := range logs {
			logs[n] = logFacts{Node: node, End: -1, Epoch: -1, Error: err.Error()}
		}
		return logs
	}
	for _, answered := range resp.Topics {
		for _, p := range answered.Partitions {
			l := logFacts{Node: node, End: p.Offset, Epoch: p.LeaderEpoch}
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				l.Error = err.Error()
			}
			logs[p.Partition] = l
		}
	}
	return logs
}

// topicConfigs are the values that differ from the broker's: those that the topic itself sets.
func topicConfigs(ctx context.Context, admin *kadm.Client, topic string) (map[string]string, error) {
	described, err := admin.DescribeTopicConfigs(ctx, topic)
	if err != nil {
		return nil, err
	}
	set := make(map[string]string)
	for _, resource := range described {
		if resource.Err != nil {
			return nil, resource.Err
		}
		for _, c := range resource.Configs {
			if c.Source.String() == "DYNAMIC_TOPIC_CONFIG" {
				set[c.Key] = c.MaybeValue()
			}
		}
	}
	return set, nil
}

func printTopic(w io.Writer, t topicFacts) {
	say(w, "%s  id %s, %d partition(s), replication factor %d", t.Name, t.ID, len(t.Partitions), t.ReplicationFactor)
	for _, key := range sortedKeys(t.Configs) {
		say(w, "  %s=%s", key, t.Configs[key])
	}
	table(w, func(row func(workers ...any)) {
		row("PARTITION", "LEADER", "EPOCH", "REPLICAS", "ISR", "ELR", "START", "HW", "END", "LAG", "ERROR")
		for i := range t.Partitions {
			p := &t.Partitions[i]
			row(p.Partition, p.Leader, p.Epoch, p.Replicas, p.ISR, p.ELR, p.Start, p.HighWatermark, p.End, p.lags(), p.Error)
		}
	})
}

// lags are how far the followers are behind, by broker.
func (p *partitionFacts) lags() string {
	var lags []string
	for _, l := range p.Logs {
		switch {
		case l.Node == p.Leader:
		case p.Leader < 0 && l.End >= 0:
			lags = append(lags, fmt.Sprintf("%d:to %d", l.Node, l.End))
		case l.Lag < 0:
			lags = append(lags, fmt.Sprintf("%d:?", l.Node))
		default:
			lags = append(lags, fmt.Sprintf("%d:%d", l.Node, l.Lag))
		}
	}
	return strings.Join(lags, " ")
}
