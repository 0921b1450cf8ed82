package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// The groups and configs that stand for all of their kind.
const (
	liveGroup  = "billing" // has a running member
	idleGroup  = "reports"
	shareGroup = "workers"

	topicConfig   = "max.message.bytes"
	groupConfig   = "share.record.lock.duration.ms"
	defaultConfig = "log.message.timestamp.before.max.ms"
)

// site is a cluster and what the model knows about it.
type site struct {
	name      string
	cluster   *target.Cluster
	client    *kgo.Client
	admin     *kadm.Client
	producers []*producer // stay with this cluster when the address moves
	location  *location
	stopped   int32 // the ID of the broker that is down, or 0

	model   *state
	trash   []deletedTopic
	history []moment
}

// moment is the state of a cluster at a time between two actions.
type moment struct {
	time  time.Time
	state *state
}

// clientOptions shorten the pauses of every client.
var clientOptions = []kgo.Opt{
	kgo.MetadataMinAge(20 * time.Millisecond), kgo.DisableClientMetrics(),
	kgo.RetryBackoffFn(func(tries int) time.Duration { return time.Duration(min(tries, 25)) * 20 * time.Millisecond }),
}

func (m *machine) startSite() *site {
	s := &site{name: string(rune('A' + len(m.sites))), location: m.newLocation(), model: newState()}
	s.cluster = target.Start(m.t, highwater, target.Options{
		Data: process.DataDirs(m.t, m.brokers), Args: []string{"--shards", "2"},
		Properties: []string{
			"memory.max.bytes=384MiB", "journal.bytes=64MiB", "log.reserve.bytes=0", "offsets.topic.num.partitions=2",
			"transaction.state.log.num.partitions=2", "group.initial.rebalance.delay.ms=0",
			"log.retention.check.interval.ms=200", "log.cleaner.backoff.ms=500",
			"log.cleaner.dedupe.buffer.size=4MiB",
		},
	})
	m.connect(s)
	s.producers = []*producer{{site: s}, {site: s, id: "local-" + s.name}}
	m.sites = append(m.sites, s)
	m.awaitReplicas(s)
	return s
}

func (m *machine) connect(s *site) {
	s.client = s.cluster.Client(m.t, clientOptions...)
	s.admin = kadm.NewClient(s.client)
}

// awaitReplicas waits until every broker is listed, and every replica is in sync.
func (m *machine) awaitReplicas(s *site) {
	m.retry("see all replicas in sync", func(ctx context.Context) error {
		metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, s.client)
		if err != nil {
			return err
		}
		for _, t := range metadata.Topics {
			for _, p := range t.Partitions {
				if len(p.ISR) < len(p.Replicas) {
					return fmt.Errorf("%s-%d has the ISR %v", *t.Topic, p.Partition, p.ISR)
				}
			}
		}
		return target.Expect(len(metadata.Brokers) == m.brokers, "%d brokers are listed", len(metadata.Brokers))
	})
}

// destroy kills the brokers and removes their data.
func (s *site) destroy() {
	for _, p := range s.producers {
		p.close()
	}
	for _, b := range s.cluster.Brokers {
		b.EnsureKilled()
		os.RemoveAll(b.Data)
	}
}

func (s *site) running() (brokers []*kgo.Broker) {
	for id := 1; id <= len(s.cluster.Nodes); id++ {
		if id != int(s.stopped) {
			brokers = append(brokers, s.client.Broker(id))
		}
	}
	return brokers
}

// listTopics returns the topics by name, or an error if the brokers disagree about them.
func (s *site) listTopics(ctx context.Context) (map[string]kmsg.MetadataResponseTopic, error) {
	topics := map[string]kmsg.MetadataResponseTopic{}
	for i, broker := range s.running() {
		metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, broker)
		if err != nil {
			return nil, err
		}
		for _, t := range metadata.Topics {
			if i > 0 && topics[*t.Topic].TopicID != t.TopicID {
				return nil, fmt.Errorf("the brokers disagree about topic %s", *t.Topic)
			}
			topics[*t.Topic] = t
		}
		if len(topics) != len(metadata.Topics) {
			return nil, errors.New("the brokers disagree about the number of topics")
		}
	}
	return topics, nil
}

// readID returns the ID on which all brokers agree, or zero if there is no such topic.
func (m *machine) readID(s *site, name string) (id [16]byte) {
	m.retry("list the topics", func(ctx context.Context) error {
		topics, err := s.listTopics(ctx)
		id = topics[name].TopicID
		return err
	})
	return id
}

func (m *machine) readState(s *site) *state {
	return &state{topics: m.readTopics(s, topicNames...), configs: m.readConfigs(s)}
}

func (m *machine) readConfigs(s *site) map[string]string {
	got := map[string]string{}
	m.retry("read the configs", func(ctx context.Context) error {
		group, groupErr := s.readConfig(ctx, kmsg.ConfigResourceTypeGroupConfig, shareGroup, groupConfig)
		cluster, err := s.readConfig(ctx, kmsg.ConfigResourceTypeBroker, "", defaultConfig)
		for key, value := range map[string]string{groupConfig: group, defaultConfig: cluster} {
			if value != "" {
				got[key] = value
			}
		}
		return cmp.Or(groupErr, err)
	})
	return got
}

// readTopics returns those of the named topics that exist.
func (m *machine) readTopics(s *site, names ...string) (topics map[string]*topic) {
	m.retry("read cluster "+s.name, func(ctx context.Context) error {
		listed, err := s.listTopics(ctx)
		if err != nil {
			return err
		}
		topics = map[string]*topic{}
		for _, name := range names {
			if _, found := listed[name]; found {
				topics[name] = newTopic()
			}
		}
		if err := s.readProgress(ctx, topics); err != nil {
			return err
		}
		for name, t := range topics {
			t.config, err = s.readConfig(ctx, kmsg.ConfigResourceTypeTopic, name, topicConfig)
			for _, p := range listed[name].Partitions {
				err = cmp.Or(err, m.readPartition(ctx, s.client.Broker(int(p.Leader)), listed[name], p.Partition, t))
			}
			if err != nil {
				return fmt.Errorf("topic %s: %w", name, err)
			}
		}
		return nil
	})
	return topics
}

// readPartition adds a partition to t. It interprets the markers itself, because a read_committed consumer would not
// see what follows an open transaction.
func (m *machine) readPartition(
	ctx context.Context, leader *kgo.Broker, listed kmsg.MetadataResponseTopic, partition int32, t *topic,
) error {
	log, fetched, err := fetchLog(ctx, leader, listed, partition)
	if err != nil {
		return err
	}
	var committed []*kgo.Record
	open := map[int64][]*kgo.Record{}
	for _, r := range fetched {
		if log.future < 0 && time.Until(r.Timestamp) > time.Minute {
			log.future = r.Offset
		}
		switch {
		case r.Attrs.IsControl():
			if kmsg.ControlRecordKeyType(r.Key[3]) == kmsg.ControlRecordKeyTypeCommit {
				committed = append(committed, open[r.ProducerID]...)
			}
			delete(open, r.ProducerID)
		case r.Attrs.IsTransactional():
			open[r.ProducerID] = append(open[r.ProducerID], r)
		default:
			committed = append(committed, r)
		}
	}
	for _, got := range committed {
		r := m.records[string(got.Value)]
		if r == nil || t.has(r) || r.partition != partition || r.key != string(got.Key) ||
			r.sent.Add(r.skew).UnixMilli() != got.Timestamp.UnixMilli() {
			m.abandon(recordsGenuine, "%s-%d@%d is a duplicate, or differs from what was sent: %q",
				*listed.Topic, partition, got.Offset, got.Value)
		}
		t.records[r] = got.Offset
	}
	t.logs[partition] = log
	return nil
}

// fetchLog returns all records and markers of a partition.
func fetchLog(
	ctx context.Context, leader *kgo.Broker, t kmsg.MetadataResponseTopic, partition int32,
) (log bounds, records []*kgo.Record, _ error) {
	earliest := kmsg.NewPtrListOffsetsRequest()
	earliest.Topics = []kmsg.ListOffsetsRequestTopic{{
		Topic: *t.Topic,
		Partitions: []kmsg.ListOffsetsRequestTopicPartition{
			{Partition: partition, CurrentLeaderEpoch: -1, Timestamp: -2},
		},
	}}
	listed, err := earliest.RequestWith(ctx, leader)
	if err != nil {
		return log, nil, err
	}
	start := listed.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(start.ErrorCode); err != nil {
		return log, nil, err
	}

	asked := kmsg.NewFetchRequestTopicPartition()
	asked.Partition, asked.FetchOffset, asked.PartitionMaxBytes = partition, start.Offset, 1<<20
	for {
		fetch := kmsg.NewPtrFetchRequest()
		fetch.Topics = []kmsg.FetchRequestTopic{
			{TopicID: t.TopicID, Partitions: []kmsg.FetchRequestTopicPartition{asked}},
		}
		response, err := fetch.RequestWith(ctx, leader)
		if err != nil {
			return log, nil, err
		}
		got, next := kgo.ProcessFetchPartition(
			kgo.ProcessFetchPartitionOpts{KeepControlRecords: true, Offset: asked.FetchOffset},
			&response.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		records = append(records, got.Records...)
		if got.Err != nil || next >= got.HighWatermark {
			return bounds{start.Offset, got.LastStableOffset, got.HighWatermark, -1}, records, got.Err
		}
		if next == asked.FetchOffset {
			return log, nil, fmt.Errorf("partition %d returns nothing at offset %d", partition, next)
		}
		asked.FetchOffset = next
	}
}

func (s *site) readProgress(ctx context.Context, topics map[string]*topic) error {
	add := func(group, name string, partition int32, offset int64) {
		if t := topics[name]; t != nil && offset >= 0 {
			t.progress[position{group, partition}] = offset
		}
	}
	for _, group := range []string{liveGroup, idleGroup} {
		offsets, err := s.admin.FetchOffsets(ctx, group)
		if err := cmp.Or(err, offsets.Error()); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			return fmt.Errorf("group %s: %w", group, err)
		}
		offsets.Each(func(o kadm.OffsetResponse) { add(group, o.Topic, o.Partition, o.At) })
	}
	shares, err := s.admin.DescribeShareGroupOffsets(ctx, shareGroup)
	if err := cmp.Or(err, shares.Error()); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return fmt.Errorf("group %s: %w", shareGroup, err)
	}
	for name, offsets := range shares[shareGroup].Offsets {
		for partition, o := range offsets {
			add(shareGroup, name, partition, o.StartOffset)
		}
	}
	return nil
}

// readConfig returns "" if the config has its built-in default.
func (s *site) readConfig(ctx context.Context, kind kmsg.ConfigResourceType, name, key string) (string, error) {
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.Resources = []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kind, ResourceName: name, ConfigNames: []string{key}},
	}
	var values []string
	for _, broker := range s.running() {
		response, err := request.RequestWith(ctx, broker)
		if err != nil {
			return "", err
		}
		described, value := response.Resources[0], ""
		if len(described.Configs) > 0 && described.Configs[0].Source != kmsg.ConfigSourceDefaultConfig {
			value = *described.Configs[0].Value
		}
		values = append(values, value)
		agreed := target.Expect(value == values[0], "the brokers disagree about %s: %q", key, values)
		if err := cmp.Or(kerr.ErrorForCode(described.ErrorCode), agreed); err != nil {
			return "", err
		}
	}
	return values[0], nil
}

// setConfig sets a config in the primary, and waits until all brokers have it.
func (m *machine) setConfig(kind kmsg.ConfigResourceType, name, key, value string) {
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kind, ResourceName: name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}
	m.retry("set "+key, func(ctx context.Context) error {
		response, err := request.RequestWith(ctx, m.primary.client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(response.Resources[0].ErrorCode)
	})
	m.awaitConfig(m.primary, kind, name, key, value)
}

func (m *machine) awaitConfig(s *site, kind kmsg.ConfigResourceType, name, key, value string) {
	m.retry("see the new "+key, func(ctx context.Context) error {
		got, err := s.readConfig(ctx, kind, name, key)
		return cmp.Or(err, target.Expect(got == value, "it is %q in cluster %s, want %q", got, s.name, value))
	})
}
