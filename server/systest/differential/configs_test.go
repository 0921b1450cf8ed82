package differential

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(scenario{"configs", 4, configs}, scenario{"config values", 1, configValues},
		scenario{"client metrics", 1, clientMetrics})
}

type resource struct {
	kind kmsg.ConfigResourceType
	name string
}

func (r resource) describe(keys ...string) *kmsg.DescribeConfigsRequest {
	return &kmsg.DescribeConfigsRequest{IncludeSynonyms: true, Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: r.kind, ResourceName: r.name, ConfigNames: keys},
	}}
}

func (r resource) alter(op kmsg.IncrementalAlterConfigOp, configs ...string) *kmsg.IncrementalAlterConfigsRequest {
	changes := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: r.kind, ResourceName: r.name}
	for _, config := range configs {
		key, value, hasValue := strings.Cut(config, "=")
		change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Op: op}
		if hasValue {
			change.Value = &value
		}
		changes.Configs = append(changes.Configs, change)
	}
	return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{changes}}
}

func configs(s *session) {
	const set = kmsg.IncrementalAlterConfigOpSet
	topic := resource{kmsg.ConfigResourceTypeTopic, s.name}
	s.do("unknown topic", topic.describe())
	s.do("unknown topic", topic.alter(set, "retention.ms=1"))
	s.create(s.name, 1, "retention.bytes=1000")
	s.do("all", topic.describe())
	change := func(label string, r kmsg.Request) {
		s.change(label, r)
		s.do(label, topic.describe("cleanup.policy", "retention.bytes", "max.message.bytes", "unknown"))
	}
	change("set", topic.alter(set, "max.message.bytes=5000"))
	change("append", topic.alter(kmsg.IncrementalAlterConfigOpAppend, "cleanup.policy=compact"))
	change("subtract", topic.alter(kmsg.IncrementalAlterConfigOpSubtract, "cleanup.policy=delete"))
	change("subtract all", topic.alter(kmsg.IncrementalAlterConfigOpSubtract, "cleanup.policy=compact"))
	change("delete", topic.alter(kmsg.IncrementalAlterConfigOpDelete, "retention.bytes"))
	change("partly invalid", topic.alter(set, "retention.bytes=5", "max.message.bytes=x"))
	change("replace", &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
		ResourceType: topic.kind, ResourceName: s.name,
		Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "retention.bytes", Value: new("7")}},
	}}})
	s.do("append to a number", topic.alter(kmsg.IncrementalAlterConfigOpAppend, "retention.ms=1"))
	s.do("repeated key", topic.alter(set, "retention.ms=1", "retention.ms=2"))
	s.do("null", topic.alter(set, "retention.ms"))
	s.do("delete unknown", topic.alter(kmsg.IncrementalAlterConfigOpDelete, "unknown"))

	group := resource{kmsg.ConfigResourceTypeGroupConfig, s.name}
	s.change("group", group.alter(set, "consumer.heartbeat.interval.ms=6000"))
	s.do("group", group.describe())
	s.do("group range", group.alter(set, "consumer.session.timeout.ms=1"))
	s.do("group unknown", group.alter(set, "unknown=1"))
	s.do("broker", resource{kmsg.ConfigResourceTypeBroker, "1"}.describe("message.max.bytes", "log.cleanup.policy",
		"auto.create.topics.enable", "offsets.topic.num.partitions", "offsets.retention.minutes"))
	for _, config := range []string{
		"log.cleaner.backoff.ms=200", "log.cleaner.io.max.bytes.per.second=1.0E9", "log.cleaner.io.buffer.size=524288",
		"sasl.kerberos.min.time.before.relogin=60000", "producer.id.expiration.ms=3600000",
		"max.connections.per.ip=5000", "max.connections.per.ip.overrides=localhost:5,127.0.0.2:0",
	} {
		r := resource{kmsg.ConfigResourceTypeBroker, "1"}.alter(set, config)
		r.ValidateOnly = true
		s.do(config, r)
	}
	s.do("other broker", resource{kmsg.ConfigResourceTypeBroker, "2"}.describe())
}

func clientMetrics(s *session) {
	const set = kmsg.IncrementalAlterConfigOpSet
	r := resource{kmsg.ConfigResourceTypeClientMetrics, s.name}
	list := &kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{int8(r.kind)}}
	s.do("unknown", r.describe())
	s.change("set", r.alter(set, "interval.ms=1000", "match=client_id=a.*,client_software_name=b"))
	s.do("set", r.describe())
	s.do("one key", r.describe("metrics"))
	s.do("set", list)
	for _, config := range []string{
		"interval.ms=99", "interval.ms=3600001", "interval.ms=x", "match=client_id", "match=other=a", "unknown=1",
	} {
		s.do(config, r.alter(set, config))
	}
	s.do("no name", resource{r.kind, ""}.alter(set, "interval.ms=1000"))
	s.do("no name", resource{r.kind, ""}.describe())
	s.do("append", r.alter(kmsg.IncrementalAlterConfigOpAppend, "metrics=org.apache.kafka.producer."))
	s.change("delete", r.alter(kmsg.IncrementalAlterConfigOpDelete, "interval.ms", "match", "metrics"))
	s.do("deleted", list)
}

func configValues(s *session) {
	s.create(s.name, 1)
	validate := func(configs ...string) {
		r := resource{kmsg.ConfigResourceTypeTopic, s.name}.alter(kmsg.IncrementalAlterConfigOpSet, configs...)
		r.ValidateOnly = true
		s.do(strings.Join(configs, " "), r)
	}
	for key := range strings.FieldsSeq(`retention.ms retention.bytes segment.ms segment.bytes segment.jitter.ms
		segment.index.bytes index.interval.bytes max.message.bytes min.insync.replicas delete.retention.ms
		file.delete.delay.ms flush.ms flush.messages min.compaction.lag.ms max.compaction.lag.ms
		min.cleanable.dirty.ratio message.timestamp.before.max.ms message.timestamp.after.max.ms local.retention.ms
		local.retention.bytes compression.gzip.level compression.lz4.level compression.zstd.level`) {
		for _, value := range []string{"-2", "-1", "0", "1", " +5 ", "0.5", "65536", "2147483647", "2147483648", ""} {
			validate(key + "=" + value)
		}
	}
	for config := range strings.FieldsSeq(`cleanup.policy= cleanup.policy=compact,compact cleanup.policy=Compact
		cleanup.policy=delete,compact compression.type=producer compression.type=zstd compression.type=none
		message.timestamp.type=LogAppendTime message.timestamp.type=createtime preallocate=TRUE preallocate=1
		unclean.leader.election.enable=true remote.storage.enable=false remote.storage.enable=true
		leader.replication.throttled.replicas= leader.replication.throttled.replicas=* message.format.version=3.0`) {
		validate(config)
	}
	validate("min.compaction.lag.ms=2", "max.compaction.lag.ms=1")
}
