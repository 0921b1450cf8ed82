package metadata

import "github.com/highwater-log/highwater/core/event"

const (
	weekMs   = "604800000"
	minuteMs = 60_000
	hourMs   = 60 * minuteMs
	never    = "9223372036854775807"
)

// topicConfigs lists the topic configs, sorted by name. Sources: Kafka's TopicConfig and LogConfig; KIP-1030 for
// bounds.
var topicConfigs = []ConfigDef{ //pure:ok a constant table; Go has no constant structs
	{
		Name: AutoReplication, Type: event.ConfigTypeBoolean, Default: "true",
		Doc: "Whether the controller adds replicas to an internal topic when the cluster grows. A reassignment to " +
			"fewer replicas than that sets it to false. It has no effect on other topics.",
	},
	{
		Name: "cleanup.policy", Type: event.ConfigTypeList, Default: "delete", Broker: "log.cleanup.policy",
		Rule: oneOf("compact", "delete"),
		Doc:  "Whether old segments are deleted by retention or compacted by key; empty for unlimited retention.",
	},
	{
		Name: "compression.gzip.level", Type: event.ConfigTypeInt, Default: "-1", Broker: "compression.gzip.level",
		Rule: between(-1, 9), Doc: "Compression level if compression.type is gzip; -1 is the library's default.",
	},
	{
		Name: "compression.lz4.level", Type: event.ConfigTypeInt, Default: "9", Broker: "compression.lz4.level",
		Rule: between(1, 17), Doc: "Compression level if compression.type is lz4.",
	},
	{
		Name: "compression.type", Type: event.ConfigTypeString, Default: "producer", Broker: "compression.type",
		Rule: oneOf("uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"),
		Doc:  "Compression codec for the topic; producer keeps the codec that the producer used.",
	},
	{
		Name: "compression.zstd.level", Type: event.ConfigTypeInt, Default: "3", Broker: "compression.zstd.level",
		Rule: between(-131072, 22), Doc: "Compression level if compression.type is zstd.",
	},
	schemaValidationConfig("key"), subjectStrategyConfig("key"),
	{
		Name: SchemaContextConfig, Type: event.ConfigTypeString, Default: "default",
		Doc: "The registry context that has the topic's subjects, such as .prod, for schema validation and ACLs.",
	},
	schemaValidationConfig("value"), subjectStrategyConfig("value"),
	{
		Name: "delete.retention.ms", Type: event.ConfigTypeLong, Default: "86400000",
		Broker: "log.cleaner.delete.retention.ms", Rule: atLeast(0),
		Doc: "How long a compacted topic retains tombstones, in milliseconds.",
	},
	{
		Name: DeletionProtection, Type: event.ConfigTypeBoolean, Default: "false",
		Doc: "Whether requests to delete the topic or its records are refused. Retention and compaction still apply.",
	},
	{
		Name: DeadLetterEnable, Type: event.ConfigTypeBoolean, Default: "false",
		Doc: "Whether share groups may write their dead letters to the topic.",
	},
	{
		Name: "file.delete.delay.ms", Type: event.ConfigTypeLong, Default: "60000",
		Broker: "log.segment.delete.delay.ms",
		Rule:   atLeast(0), Doc: ignored + "a deleted segment's files are removed as soon as no read uses them.",
	},
	{
		Name: "flush.messages", Type: event.ConfigTypeLong, Default: never, Broker: "log.flush.interval.messages",
		Rule: atLeast(1),
		Doc:  ignored + "records are flushed before they are acknowledged.",
	},
	{
		Name: "flush.ms", Type: event.ConfigTypeLong, Default: never, Broker: "log.flush.interval.ms",
		Rule: atLeast(0),
		Doc:  ignored + "records are flushed before they are acknowledged.",
	},
	{
		Name: FollowerThrottledReplicas, Type: event.ConfigTypeList, Rule: Rule{Replicas: true},
		Doc: "Replicas to which follower.replication.throttled.rate applies: PARTITION:BROKER,... or *.",
	},
	{
		Name: "index.interval.bytes", Type: event.ConfigTypeInt, Default: "4096", Broker: "log.index.interval.bytes",
		Rule: atLeast(0), Doc: ignored + "the index has an entry for every 4 KiB.",
	},
	{
		Name: LeaderThrottledReplicas, Type: event.ConfigTypeList, Rule: Rule{Replicas: true},
		Doc: "Replicas to which leader.replication.throttled.rate applies: PARTITION:BROKER,... or *.",
	},
	{
		Name: "local.retention.bytes", Type: event.ConfigTypeLong, Default: "-2", Broker: "log.local.retention.bytes",
		Rule: atLeast(-2), Doc: "Bytes of a tiered partition kept on local disks; -2 follows retention.bytes.",
	},
	{
		Name: "local.retention.ms", Type: event.ConfigTypeLong, Default: "-2", Broker: "log.local.retention.ms",
		Rule: atLeast(-2),
		Doc:  "Milliseconds for which a tiered partition is kept on local disks; -2 follows retention.ms.",
	},
	{
		Name: "max.compaction.lag.ms", Type: event.ConfigTypeLong, Default: never,
		Broker: "log.cleaner.max.compaction.lag.ms", Rule: atLeast(1),
		Doc: "Maximum time that a record remains ineligible for compaction, in milliseconds.",
	},
	{
		Name: "max.decompressed.message.bytes", Type: event.ConfigTypeInt, Default: "2147483639",
		Broker: "max.decompressed.message.bytes", Rule: between(1, maxInt32-8),
		Doc: "Maximum size of a record in a batch that the producer compressed, in bytes after decompression.",
	},
	{
		Name: "max.message.bytes", Type: event.ConfigTypeInt, Default: "1048588", Broker: MessageMaxBytes,
		File: FileSyntax{Bytes: true, Min: 1024},
		Rule: atLeast(0), Doc: "Maximum record batch size after compression, in bytes; at most 64 MiB.",
	},
	{
		Name: "message.timestamp.after.max.ms", Type: event.ConfigTypeLong, Default: "3600000",
		Broker: "log.message.timestamp.after.max.ms", Rule: atLeast(0),
		Doc: "How far a record's timestamp may be ahead of the broker's clock, in milliseconds.",
	},
	{
		Name: "message.timestamp.before.max.ms", Type: event.ConfigTypeLong, Default: never,
		Broker: "log.message.timestamp.before.max.ms", Rule: atLeast(0),
		Doc: "How far a record's timestamp may be behind the broker's clock, in milliseconds.",
	},
	{
		Name: "message.timestamp.type", Type: event.ConfigTypeString, Default: "CreateTime",
		Broker: "log.message.timestamp.type", Rule: oneOf("CreateTime", "LogAppendTime"),
		Doc: "Whether record timestamps are the producer's create time or the log append time.",
	},
	{
		Name: "min.cleanable.dirty.ratio", Type: event.ConfigTypeDouble, Default: "0.5",
		Broker: "log.cleaner.min.cleanable.ratio",
		Doc:    "Minimum fraction of a log that must be dirty before it is compacted.",
	},
	{
		Name: "min.compaction.lag.ms", Type: event.ConfigTypeLong, Default: "0",
		Broker: "log.cleaner.min.compaction.lag.ms", Rule: atLeast(0),
		Doc: "Minimum time that a record remains uncompacted, in milliseconds.",
	},
	{
		Name: MinInsyncReplicas, Type: event.ConfigTypeInt, Default: "1", Broker: MinInsyncReplicas,
		Rule: atLeast(1), File: FileSyntax{ZeroIsDefault: true},
		Doc: "Minimum number of in-sync replicas required to commit records; capped at the replication factor.",
		BrokerDoc: "The value in the file is read when the cluster is created, and stored in the metadata log from " +
			"then on. If it is not set or 0, it is 2 if controller.quorum.voters lists at least three nodes, and " +
			"otherwise 1.",
	},
	{
		Name: "preallocate", Type: event.ConfigTypeBoolean, Default: "false", Broker: "log.preallocate",
		Doc: ignored + "files are preallocated when that is faster.",
	},
	{
		Name: "remote.copy.lag.bytes", Type: event.ConfigTypeLong, Default: "-1", Broker: "log.remote.copy.lag.bytes",
		Rule: atLeast(-1),
		Doc: "A sealed segment is uploaded once this many bytes follow it, or after remote.copy.lag.ms; " +
			"-1 follows local.retention.bytes.",
	},
	{
		Name: "remote.copy.lag.ms", Type: event.ConfigTypeLong, Default: "0", Broker: "log.remote.copy.lag.ms",
		Rule: atLeast(-1),
		Doc: "A sealed segment is uploaded once its newest record is this old, or after remote.copy.lag.bytes; " +
			"-1 follows local.retention.ms.",
	},
	{
		Name: "remote.log.copy.disable", Type: event.ConfigTypeBoolean, Default: "false",
		Doc: "Whether a tiered topic stops copying segments to remote storage.",
	},
	{
		Name: "remote.log.delete.on.disable", Type: event.ConfigTypeBoolean, Default: "false",
		Doc: "Whether a topic's remote data is deleted when tiered storage is disabled.",
	},
	{
		Name: "remote.storage.enable", Type: event.ConfigTypeBoolean, Default: "false",
		Doc: "Whether sealed segments are copied to remote storage.",
	},
	{
		Name: "retention.bytes", Type: event.ConfigTypeLong, Default: "-1", Broker: "log.retention.bytes",
		File: FileSyntax{Bytes: true, AnyNegative: true},
		Doc:  "Partition size in bytes above which the oldest segments are deleted; negative for no limit.",
	},
	{
		Name: "retention.ms", Type: event.ConfigTypeLong, Default: weekMs, Broker: "log.retention.ms",
		Rule: atLeast(-1), File: FileSyntax{AnyNegative: true},
		UnitSynonyms: []UnitSynonym{{"log.retention.minutes", minuteMs}, {"log.retention.hours", hourMs}},
		Doc:          "Milliseconds after its largest timestamp at which a segment is deleted; -1 for no limit.",
	},
	{
		Name: "schema.validation.mode", Type: event.ConfigTypeString, Default: "id", Rule: oneOf("id", "payload"),
		Doc: "Whether schema validation, if enabled, checks only the schema ID or the whole payload.",
	},
	{
		Name: "segment.bytes", Type: event.ConfigTypeInt, Default: "1073741824", Broker: LogSegmentBytes,
		File: FileSyntax{Bytes: true, Min: 1 << 20},
		Rule: atLeast(event.BlockSize), Doc: "A segment is rolled before it would grow beyond this many bytes.",
	},
	{
		Name: "segment.index.bytes", Type: event.ConfigTypeInt, Default: "10485760", Broker: "log.index.size.max.bytes",
		Rule: atLeast(4), Doc: ignored + "indexes grow as needed.",
	},
	{
		Name: "segment.jitter.ms", Type: event.ConfigTypeLong, Default: "0", Broker: "log.roll.jitter.ms",
		Rule: atLeast(0), UnitSynonyms: []UnitSynonym{{"log.roll.jitter.hours", hourMs}},
		Doc: "Maximum jitter subtracted from segment.ms, in milliseconds. Each partition has its own fixed jitter.",
	},
	{
		Name: "segment.ms", Type: event.ConfigTypeLong, Default: weekMs, Broker: "log.roll.ms",
		Rule: atLeast(1), UnitSynonyms: []UnitSynonym{{"log.roll.hours", hourMs}},
		Doc: "A segment is rolled before its records' timestamps span more than this, in milliseconds. Small " +
			"segments are rolled at most once in this time, after the first eight.",
	},
	{
		Name: UncleanElection, Type: event.ConfigTypeBoolean, Default: "false", Broker: UncleanElection,
		Doc: "Whether an out-of-sync replica becomes leader when no other is available, losing acknowledged records.",
	},
}
