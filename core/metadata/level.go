package metadata

import (
	"slices"
	"strconv"

	"github.com/highwater-log/highwater/core/event"
)

// Level returns the cluster's finalized feature level.
func (im *Image) Level() event.Level {
	return max(event.Level1, im.level)
}

// LevelRecord returns the record that finalizes l.
func LevelRecord(l event.Level) Record {
	return &FeatureLevelRecord{Name: event.LevelFeature, Level: int16(l)}
}

// version 1 has the layout of version 0. Brokers that only support level 1 ignore unknown features but stop at an
// unknown version, so they never act on metadata of a later level.
func (r *FeatureLevelRecord) version() int16 {
	if r.Name == event.LevelFeature {
		return 1
	}
	return 0
}

// RequiredLevel returns the lowest feature level at which every broker understands r.
func RequiredLevel(r Record) event.Level {
	extended := false
	switch r := r.(type) {
	case *ConfigRecord:
		if !r.Null {
			return configLevel(r.Key, r.Value)
		}
	case *PartitionRecord:
		if r.Truncation != (event.Truncation{}) || r.Cause != event.MoveRequested ||
			slices.ContainsFunc(r.Directories, namesShard) {
			return event.Level3
		}
	case *PartitionChangeRecord:
		if r.Truncation != (event.Truncation{}) || r.Cause != event.MoveRequested ||
			slices.ContainsFunc(r.Directories, namesShard) {
			return event.Level3
		}
	case *RegisterBrokerRecord:
		if r.Slow || r.Layout != nil {
			return event.Level3
		}
		extended = r.Offline != nil
	case *BrokerRegistrationChangeRecord:
		if r.Slow != 0 || r.Layout != nil {
			return event.Level3
		}
		extended = r.Offline != nil
	}
	if extended {
		return event.Level2
	}
	return SchemaLevel(r.apiKey(), r.version())
}

// SchemaLevel returns the feature level that introduced a version of a record schema.
func SchemaLevel(key, version int16) event.Level {
	newest := int16(-1) // at level 1
	switch key {
	case keyRegisterBroker:
		newest = 3
	case keyPartition, keyPartitionChange, keyBrokerRegistrationChange:
		newest = 2
	case keyUnregisterBroker, keyTopic, keyConfig, keyRemoveTopic, keyFeatureLevel, keyProducerIDs, keyNoOp,
		keyCredential, keyRemoveCredential, keyACL, keyRemoveACL, keyQuota:
		newest = 0
	}
	switch {
	case version <= newest:
		return event.Level1
	case key == keyFeatureLevel && version == 1, (key == keyTier || key == keyPurge) && version == 0:
		return event.Level2
	}
	return event.Level3
}

// configLevel returns the feature level that introduced a dynamic config with the given canonical value.
func configLevel(key, value string) event.Level {
	switch known, implemented := level1Config(key, value); {
	case implemented:
		return event.Level1
	case known || isLevel2Config(key) || isLevel2MirrorConfig(key):
		return event.Level2
	}
	return event.Level3
}

// isLevel2Config reports whether level 2 added a dynamic config. The list describes a past release and must not grow.
func isLevel2Config(key string) bool {
	switch key {
	case "auto.replication.enable", "background.threads", "confluent.key.schema.validation",
		"confluent.key.subject.name.strategy", "confluent.value.schema.validation",
		"confluent.value.subject.name.strategy", "errors.deadletterqueue.auto.create.topics.enable",
		"errors.deadletterqueue.copy.record.enable", "errors.deadletterqueue.group.enable",
		"errors.deadletterqueue.topic.name", "errors.deadletterqueue.topic.name.prefix",
		"follower.replication.throttled.rate", "leader.replication.throttled.rate", "log.cleaner.threads",
		"log.remote.copy.lag.bytes", "log.remote.copy.lag.ms", "log.roll.jitter.hours", "logging.level",
		"max.decompressed.message.bytes", "num.io.threads", "num.network.threads",
		"num.recovery.threads.per.data.dir", "num.replica.fetchers", "remote.copy.lag.bytes",
		"remote.copy.lag.ms", "replica.alter.log.dirs.io.max.bytes.per.second", "schema.validation.mode",
		"share.assignment.interval.ms", "share.assignor.offload.enable", "share.auto.offset.reset",
		"share.delivery.count.limit", "share.heartbeat.interval.ms", "share.isolation.level",
		"share.partition.max.record.locks", "share.record.lock.duration.ms", "share.renew.acknowledge.enable",
		"share.session.timeout.ms":
		return true
	}
	return false
}

// isLevel2MirrorConfig is isLevel2Config for the configs of mirrors and of their topics.
func isLevel2MirrorConfig(key string) bool {
	switch key {
	case MirrorServers, MirrorProtocol, MirrorMechanism, MirrorUser, MirrorPassword, MirrorToken, MirrorTokenEndpoint,
		MirrorScope, MirrorRoots, MirrorChain, MirrorKey, MirrorHostnameCheck, MirrorTopics, MirrorExclude,
		MirrorSkipDeleted, MirrorGroups, MirrorExcludeGroups, MirrorRate, MirrorReplicas, MirrorRefresh,
		MirrorQuietPeriod, MirrorState, MirrorID, MirrorRevision, MirrorChecked, MirrorProblems, MirrorNotes,
		MirrorWaiting, OriginConfig:
		return true
	}
	return false
}

// level1MaxBatch is the size in bytes of the largest batch that a follower at level 1 can append.
const level1MaxBatch = 3_137_536

// level1Config reports whether level 1 knows a dynamic config, and whether it implements the given canonical value.
// The list describes a past release and must not grow.
func level1Config(key, value string) (known, implemented bool) {
	switch key {
	case "follower.replication.throttled.replicas", "leader.replication.throttled.replicas":
		return true, value == ""
	case "remote.log.copy.disable", "remote.log.delete.on.disable", "remote.storage.enable",
		"unclean.leader.election.enable":
		return true, value == "false"
	case "max.message.bytes", "message.max.bytes":
		n, _ := strconv.Atoi(value)
		return true, n <= level1MaxBatch
	case "compression.type":
		return true, value == "producer"
	case "log.retention.hours", "log.retention.minutes", "log.roll.hours": // unit synonyms
		return true, true
	case "cleanup.policy", "compression.gzip.level", "compression.lz4.level", "compression.zstd.level",
		"consumer.assignment.interval.ms", "consumer.assignor.offload.enable", "consumer.heartbeat.interval.ms",
		"consumer.session.timeout.ms", "delete.retention.ms", "file.delete.delay.ms", "flush.messages",
		"flush.ms", "index.interval.bytes", "local.retention.bytes", "local.retention.ms",
		"log.cleaner.delete.retention.ms", "log.cleaner.max.compaction.lag.ms",
		"log.cleaner.min.cleanable.ratio", "log.cleaner.min.compaction.lag.ms", "log.cleanup.policy",
		"log.flush.interval.messages", "log.flush.interval.ms", "log.index.interval.bytes",
		"log.index.size.max.bytes", "log.local.retention.bytes", "log.local.retention.ms",
		"log.message.timestamp.after.max.ms", "log.message.timestamp.before.max.ms",
		"log.message.timestamp.type", "log.preallocate", "log.retention.bytes", "log.retention.ms",
		"log.roll.jitter.ms", "log.roll.ms", "log.segment.bytes", "log.segment.delete.delay.ms",
		"max.compaction.lag.ms", "message.timestamp.after.max.ms",
		"message.timestamp.before.max.ms", "message.timestamp.type", "min.cleanable.dirty.ratio",
		"min.compaction.lag.ms", "min.insync.replicas", "preallocate", "retention.bytes", "retention.ms",
		"segment.bytes", "segment.index.bytes", "segment.jitter.ms", "segment.ms":
		return true, true
	}
	return false, false
}

// DynamicConfigs returns the topic, group, client metrics and broker configs that the metadata log can hold.
func DynamicConfigs() []ConfigDef {
	defs := slices.Concat(groupConfigs(), topicConfigs, ClientMetricsConfigs())
	for _, d := range brokerTable {
		if !d.Static {
			defs = append(defs, d)
		}
	}
	return defs
}
