package admin

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin/process"
	"github.com/highwater-log/highwater/server/api"
)

// Topic describes a topic. Configs holds only topic-level overrides.
type Topic struct {
	Name              string            `json:"name"`
	ID                string            `json:"id"` // in base64, as in Kafka's tools
	Internal          bool              `json:"internal"`
	ReplicationFactor int               `json:"replication_factor"`
	Partitions        []Partition       `json:"partitions"`
	Configs           map[string]string `json:"configs,omitempty"`
}

func (t *Topic) uuid() (id event.UUID, _ error) {
	raw, err := base64.RawURLEncoding.DecodeString(t.ID)
	if err != nil {
		return id, fmt.Errorf("topic %q has the malformed ID %q: %w", t.Name, t.ID, err)
	}
	copy(id[:], raw)
	return id, nil
}

// Partition describes a partition. Unknown offsets are -1.
type Partition struct {
	Partition     int32        `json:"partition"`
	Leader        int32        `json:"leader"` // -1 for none
	Epoch         int32        `json:"leader_epoch"`
	Replicas      []int32      `json:"replicas"`
	ISR           []int32      `json:"isr"`
	ELR           []int32      `json:"elr"`               // eligible leader replicas (KIP-966)
	Offline       []int32      `json:"offline,omitempty"` // replicas on a fenced broker or an offline disk
	Recovering    bool         `json:"recovering"`        // not all replicas have caught up since an unclean election
	Start         int64        `json:"start"`
	HighWatermark int64        `json:"high_watermark"`
	End           int64        `json:"end"` // the leader's log end offset
	Logs          []ReplicaLog `json:"logs,omitempty"`
	Error         string       `json:"error,omitempty"`
}

// ReplicaLog describes a replica's log as reported by its broker. Lag is the number of records by which it trails the
// leader. Unknown values are -1.
type ReplicaLog struct {
	Node  int32  `json:"node"`
	End   int64  `json:"end"`
	Epoch int32  `json:"epoch"` // leader epoch of the last record
	Lag   int64  `json:"lag"`
	Error string `json:"error,omitempty"`
}

// DescribeTopic returns a topic's metadata, offsets, replica logs and configuration. Unreachable brokers are reported
// in the Error fields of the result. A missing topic yields kerr.UnknownTopicOrPartition.
func DescribeTopic(ctx context.Context, cl *kgo.Client, name string) (Topic, error) {
	t, err := FindTopic(ctx, cl, name)
	if err != nil {
		return t, err
	}
	adm := kadm.NewClient(cl)
	starts, err := adm.ListStartOffsets(ctx, name)
	if !hasResults(err) {
		return t, err
	}
	ends, err := adm.ListEndOffsets(ctx, name)
	if !hasResults(err) {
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
			p.Error = ErrorText(o.Err)
		default:
			p.Error = fmt.Sprintf("no response from broker %d", p.Leader)
		}
	}
	t.readLogs(ctx, cl)
	described, err := adm.DescribeTopicConfigs(ctx, name)
	for _, r := range described {
		if r.Err != nil {
			return t, r.Err
		}
		t.Configs = TopicOverrides(r.Configs)
	}
	return t, err
}

// readTopics returns the metadata of the named topics, or of all topics if none is named.
func readTopics(ctx context.Context, cl kmsg.Requestor, names ...string) ([]Topic, error) {
	topics, err := readTopicPages(ctx, cl, names)
	if IsUnknownRequest(err) || errors.Is(err, kerr.UnsupportedVersion) {
		return readTopicMetadata(ctx, cl, names)
	}
	return topics, err
}

// readTopicMetadata is readTopics for Kafka before 3.8 or with ZooKeeper, which has no ELR.
func readTopicMetadata(ctx context.Context, cl kmsg.Requestor, names []string) (topics []Topic, _ error) {
	req := &kmsg.MetadataRequest{}
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	for _, from := range resp.Topics {
		if err := kerr.ErrorForCode(from.ErrorCode); err != nil {
			return nil, err
		}
		t := newTopic(message(from.Topic), from.TopicID, from.IsInternal)
		for _, p := range from.Partitions {
			t.addPartitions([]kmsg.DescribeTopicPartitionsResponseTopicPartition{{
				ErrorCode: p.ErrorCode, Partition: p.Partition, LeaderID: p.Leader, LeaderEpoch: p.LeaderEpoch,
				Replicas: p.Replicas, ISR: p.ISR, OfflineReplicas: p.OfflineReplicas,
			}})
		}
		slices.SortFunc(t.Partitions, func(a, b Partition) int { return cmp.Compare(a.Partition, b.Partition) })
		topics = append(topics, t)
	}
	slices.SortFunc(topics, func(a, b Topic) int { return cmp.Compare(a.Name, b.Name) })
	return topics, nil
}

func newTopic(name string, uuid [16]byte, internal bool) Topic {
	id := base64.RawURLEncoding.EncodeToString(uuid[:])
	return Topic{Name: name, ID: id, Internal: internal, Partitions: []Partition{}}
}

func readTopicPages(ctx context.Context, cl kmsg.Requestor, names []string) (topics []Topic, err error) {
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
				topics = append(topics, newTopic(*t.Topic, t.TopicID, t.IsInternal))
			}
			topics[len(topics)-1].addPartitions(t.Partitions)
		}
		if resp.NextCursor == nil {
			return topics, nil
		}
		req.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{
			Topic: resp.NextCursor.Topic, Partition: resp.NextCursor.Partition,
		}
	}
}

func (t *Topic) addPartitions(partitions []kmsg.DescribeTopicPartitionsResponseTopicPartition) {
	for i := range partitions {
		from := &partitions[i]
		p := Partition{
			Partition: from.Partition, Leader: from.LeaderID, Epoch: from.LeaderEpoch,
			Replicas: from.Replicas, ISR: from.ISR, ELR: from.EligibleLeaderReplicas, Recovering: api.Recovering(from),
			Offline: from.OfflineReplicas, Start: -1, HighWatermark: -1, End: -1,
		}
		if err := kerr.ErrorForCode(from.ErrorCode); err != nil {
			p.Error = ErrorText(err)
		}
		t.Partitions = append(t.Partitions, p)
		t.ReplicationFactor = max(t.ReplicationFactor, len(p.Replicas))
	}
}

// hasResults reports whether a sharded request that returned err still has usable, possibly partial, results.
func hasResults(err error) bool {
	var shards *kadm.ShardErrors
	return err == nil || errors.As(err, &shards)
}

// replicaLogTimeout limits each broker's log end offset query, so that a hung broker does not block the rest.
const replicaLogTimeout = 3 * time.Second

// readLogs fills in the log end offset and lag of every replica.
func (t *Topic) readLogs(ctx context.Context, cl Client) {
	ends := map[int32]map[int32]ReplicaLog{}
	for _, node := range t.brokers() {
		ends[node] = t.readBrokerLogs(ctx, cl, node)
	}
	for i := range t.Partitions {
		p := &t.Partitions[i]
		if l, ok := ends[p.Leader][p.Partition]; ok {
			p.End = l.End
		}
		for _, node := range p.Replicas {
			l := ends[node][p.Partition]
			l.Lag = -1
			if l.End >= 0 && p.End >= 0 {
				l.Lag = max(0, p.End-l.End) // a follower queried later can appear to be ahead
			}
			p.Logs = append(p.Logs, l)
		}
	}
}

// readBrokerLogs returns one broker's log end offsets by partition. It uses Kafka's debugging replica ID, to which
// followers also respond.
func (t *Topic) readBrokerLogs(ctx context.Context, cl Client, node int32) map[int32]ReplicaLog {
	ctx, cancel := process.WithTimeout(ctx, replicaLogTimeout)
	defer cancel()
	isHosted := func(p *Partition) bool { return slices.Contains(p.Replicas, node) }
	req, logs := probeMatching([]Topic{*t}, isHosted, event.TimestampLatest), map[int32]ReplicaLog{}
	for _, p := range req.Topics[0].Partitions {
		logs[p.Partition] = ReplicaLog{Node: node, End: -1, Epoch: -1}
	}
	resp, err := req.RequestWith(ctx, To(cl, node))
	if err != nil {
		for n := range logs {
			logs[n] = ReplicaLog{Node: node, End: -1, Epoch: -1, Error: ErrorText(err)}
		}
		return logs
	}
	for _, respTopic := range resp.Topics {
		for _, p := range respTopic.Partitions {
			l := ReplicaLog{Node: node, End: p.Offset, Epoch: p.LeaderEpoch}
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				l.Error = ErrorText(err)
			}
			logs[p.Partition] = l
		}
	}
	return logs
}

// TopicOverrides returns those of a topic's configs that it does not inherit, including the ones that Highwater has
// set and therefore describes as defaults.
func TopicOverrides(configs []kadm.Config) map[string]string {
	implicit := []string{metadata.ImplicitConfigs, metadata.OriginConfig}
	for _, c := range configs {
		if c.Key == metadata.ImplicitConfigs {
			implicit = append(implicit, strings.Split(c.MaybeValue(), ",")...)
		}
	}
	set := make(map[string]string)
	for _, c := range configs {
		if !c.Sensitive && (c.Source == kmsg.ConfigSourceDynamicTopicConfig || slices.Contains(implicit, c.Key)) {
			set[c.Key] = c.MaybeValue()
		}
	}
	return set
}

// brokers returns those that have a replica of t, in ascending order.
func (t *Topic) brokers() (nodes []int32) {
	for i := range t.Partitions {
		nodes = append(nodes, t.Partitions[i].Replicas...)
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}
