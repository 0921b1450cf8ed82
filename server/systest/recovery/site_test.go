package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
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
		values, err := s.readSettings(ctx, setting{kmsg.ConfigResourceTypeGroupConfig, shareGroup, groupConfig},
			setting{kmsg.ConfigResourceTypeBroker, "", defaultConfig})
		for at, value := range values {
			got[at.key] = value
		}
		return err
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
		var settings []setting
		byLeader := map[int32][]*partitionLog{}
		for _, name := range names {
			t, found := listed[name]
			if !found {
				continue
			}
			topics[name] = newTopic()
			settings = append(settings, setting{kmsg.ConfigResourceTypeTopic, name, topicConfig})
			for _, p := range t.Partitions {
				log := &partitionLog{topic: name, id: t.TopicID, partition: p.Partition}
				byLeader[p.Leader] = append(byLeader[p.Leader], log)
			}
		}
		if err := s.readProgress(ctx, topics); err != nil {
			return err
		}
		for leader, logs := range byLeader {
			if err := fetchLogs(ctx, s.client.Broker(int(leader)), logs); err != nil {
				return err
			}
			for _, log := range logs {
				m.addLog(topics[log.topic], log)
			}
		}
		values, err := s.readSettings(ctx, settings...)
		for at, value := range values {
			topics[at.name].config = value
		}
		return err
	})
	return topics
}

// partitionLog is a partition with all its records and markers.
type partitionLog struct {
	topic     string
	id        [16]byte
	partition int32
	bounds    bounds
	records   []*kgo.Record
	next      int64 // the offset to fetch
}

// addLog adds a partition to t. It interprets the markers itself, because a read_committed consumer would not see what
// follows an open transaction.
func (m *machine) addLog(t *topic, log *partitionLog) {
	var committed []*kgo.Record
	open := map[int64][]*kgo.Record{}
	for _, r := range log.records {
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
		if r == nil || t.has(r) || r.partition != log.partition || r.key != string(got.Key) ||
			r.sent.Add(r.skew).UnixMilli() != got.Timestamp.UnixMilli() {
			m.abandon(recordsGenuine, "%s-%d@%d is a duplicate, or differs from what was sent: %q",
				log.topic, log.partition, got.Offset, got.Value)
		}
		t.records[r] = got.Offset
	}
	t.logs[log.partition] = log.bounds
}

// listStarts sets the start offsets of the logs of one leader.
func listStarts(ctx context.Context, leader *kgo.Broker, logs []*partitionLog) error {
	request := kmsg.NewPtrListOffsetsRequest()
	for i, log := range logs {
		if i == 0 || logs[i-1].topic != log.topic {
			request.Topics = append(request.Topics, kmsg.ListOffsetsRequestTopic{Topic: log.topic})
		}
		t := &request.Topics[len(request.Topics)-1]
		t.Partitions = append(t.Partitions,
			kmsg.ListOffsetsRequestTopicPartition{Partition: log.partition, CurrentLeaderEpoch: -1, Timestamp: -2})
	}
	response, err := request.RequestWith(ctx, leader)
	if err != nil {
		return err
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return fmt.Errorf("%s-%d: %w", t.Topic, p.Partition, err)
			}
			matches := func(log *partitionLog) bool { return log.topic == t.Topic && log.partition == p.Partition }
			log := logs[slices.IndexFunc(logs, matches)]
			log.bounds.start, log.next = p.Offset, p.Offset
		}
	}
	return nil
}

// fetchLogs reads the logs of one leader. They share their requests, which cost more than the few records do.
func fetchLogs(ctx context.Context, leader *kgo.Broker, logs []*partitionLog) error {
	if err := listStarts(ctx, leader, logs); err != nil {
		return err
	}
	for unread := slices.Clone(logs); len(unread) > 0; {
		response, err := newFetch(unread).RequestWith(ctx, leader)
		if err != nil {
			return err
		}
		for _, t := range response.Topics {
			for _, p := range t.Partitions {
				matches := func(log *partitionLog) bool { return log.id == t.TopicID && log.partition == p.Partition }
				log := unread[slices.IndexFunc(unread, matches)]
				if err := log.add(&p); err != nil {
					return fmt.Errorf("%s-%d@%d: %w", log.topic, log.partition, log.next, err)
				}
				if log.next >= log.bounds.end {
					unread = slices.DeleteFunc(unread, matches)
				}
			}
		}
	}
	return nil
}

func newFetch(logs []*partitionLog) *kmsg.FetchRequest {
	request := kmsg.NewPtrFetchRequest()
	for i, log := range logs {
		if i == 0 || logs[i-1].topic != log.topic {
			request.Topics = append(request.Topics, kmsg.FetchRequestTopic{TopicID: log.id})
		}
		t, p := &request.Topics[len(request.Topics)-1], kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = log.partition, log.next, 1<<20
		t.Partitions = append(t.Partitions, p)
	}
	return request
}

func (log *partitionLog) add(fetched *kmsg.FetchResponseTopicPartition) error {
	options := kgo.ProcessFetchPartitionOpts{KeepControlRecords: true, Offset: log.next}
	got, next := kgo.ProcessFetchPartition(options, fetched, kgo.DefaultDecompressor(), nil)
	if got.Err == nil && next == log.next && next < got.HighWatermark {
		return errors.New("the leader returns nothing")
	}
	log.records = append(log.records, got.Records...)
	log.next, log.bounds.stable, log.bounds.end = next, got.LastStableOffset, got.HighWatermark
	return got.Err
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

// setting identifies a config of a resource.
type setting struct {
	kind      kmsg.ConfigResourceType
	name, key string
}

// readSettings returns the values on which all brokers agree. It leaves out those that have their built-in default.
func (s *site) readSettings(ctx context.Context, settings ...setting) (agreed map[setting]string, _ error) {
	request := kmsg.NewPtrDescribeConfigsRequest()
	for _, at := range settings {
		request.Resources = append(request.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: at.kind, ResourceName: at.name, ConfigNames: []string{at.key},
		})
	}
	for i, broker := range s.running() {
		response, err := request.RequestWith(ctx, broker)
		if err != nil {
			return nil, err
		}
		values := map[setting]string{}
		for _, r := range response.Resources {
			if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
				return nil, fmt.Errorf("the configs of %q: %w", r.ResourceName, err)
			}
			if len(r.Configs) > 0 && r.Configs[0].Source != kmsg.ConfigSourceDefaultConfig {
				values[setting{r.ResourceType, r.ResourceName, r.Configs[0].Name}] = *r.Configs[0].Value
			}
		}
		if i > 0 && !maps.Equal(values, agreed) {
			return nil, fmt.Errorf("the brokers disagree about configs: %v and %v", agreed, values)
		}
		agreed = values
	}
	return agreed, nil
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
		at := setting{kind, name, key}
		values, err := s.readSettings(ctx, at)
		got := values[at]
		return cmp.Or(err, target.Expect(got == value, "it is %q in cluster %s, want %q", got, s.name, value))
	})
}
