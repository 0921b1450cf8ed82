package metadata

import "github.com/highwater-log/highwater/core/event"

// Names of broker configs.
const (
	AllowEveryone          = "allow.everyone.if.no.acl.found"
	Authorizer             = "authorizer.class.name"
	AutoCreateTopics       = "auto.create.topics.enable"
	AutoLeaderRebalance    = "auto.leader.rebalance.enable"
	CleanerBackoff         = "log.cleaner.backoff.ms"
	CleanerBuffer          = "log.cleaner.dedupe.buffer.size"
	CleanerRate            = "log.cleaner.io.max.bytes.per.second"
	DefaultPartitions      = "num.partitions"
	DefaultReplicas        = "default.replication.factor"
	DeleteTopicEnable      = "delete.topic.enable"
	FetchMaxBytes          = "fetch.max.bytes"
	MaxProducerIDs         = "max.producer.ids.per.partition"
	ProducerCheckInterval  = "producer.id.expiration.check.interval.ms"
	ProducerExpiration     = "producer.id.expiration.ms"
	ReplicaSelector        = "replica.selector.class"
	RetentionCheckInterval = "log.retention.check.interval.ms"
	SuperUsers             = "super.users"
)

// RackAwareSelector is the value of ReplicaSelector that enables fetching from followers (KIP-392).
const RackAwareSelector = "org.apache.kafka.common.replica.RackAwareReplicaSelector"

// Names of broker configs that are defaults for topics.
const (
	LogSegmentBytes   = "log.segment.bytes"
	MessageMaxBytes   = "message.max.bytes"
	MinInsyncReplicas = "min.insync.replicas"
)

// brokerConfigs lists the broker configs that are not topic defaults, sorted by name. brokerTable adds the others from
// topicConfigs. Sources: Kafka's KafkaConfig and ServerLogConfigs.
var brokerConfigs = []ConfigDef{ //pure:ok a constant table; Go has no constant structs
	{
		Name: AllowEveryone, Type: event.ConfigTypeBoolean, Default: "false",
		Doc: "Whether a resource that no ACL covers is open to every principal.",
	},
	{
		Name: Authorizer, Type: event.ConfigTypeString,
		Doc: "org.apache.kafka.metadata.authorizer.StandardAuthorizer enforces ACLs. Use the same value on every " +
			"broker.",
	},
	{
		Name: AutoCreateTopics, Type: event.ConfigTypeBoolean, Default: "true",
		Doc: "Whether a missing topic is created when a client requests its metadata.",
	},
	{
		Name: AutoLeaderRebalance, Type: event.ConfigTypeBoolean, Default: "true",
		Doc: "Whether leadership returns to the preferred replica once it has been in sync for a few seconds.",
	},
	{
		Name: DefaultReplicas, Type: event.ConfigTypeInt, Default: "1", Rule: between(1, 1<<15-1),
		File: FileSyntax{ZeroIsDefault: true},
		Doc: "Default replication factor for new topics. If it is not set or 0, it is 3 if " +
			"controller.quorum.voters lists at least three nodes, and otherwise 1, but a topic then gets no more " +
			"replicas than there are registered brokers. The active controller's value " +
			"applies, so use the same on every broker.",
	},
	{
		Name: DeleteTopicEnable, Type: event.ConfigTypeBoolean, Default: "true",
		Doc: "Whether topics may be deleted.",
	},
	{
		Name: FetchMaxBytes, Type: event.ConfigTypeInt, Default: "57671680", Rule: atLeast(1024),
		File: FileSyntax{Bytes: true},
		Doc:  "Maximum size of a fetch response in bytes, regardless of the requested size.",
	},
	{
		Name: CleanerBackoff, Type: event.ConfigTypeLong, Default: "15000", Rule: atLeast(0),
		Doc: "Milliseconds that the log cleaner pauses when no log needs compaction.",
	},
	{
		Name: CleanerBuffer, Type: event.ConfigTypeLong, Default: "134217728", Rule: atLeast(1),
		File: FileSyntax{Bytes: true, Min: 64 << 10},
		Doc: "Bytes of memory for the log cleaner's key maps, divided among the shards. A key takes 56 bytes. A " +
			"dynamic value counts as at most a twentieth of memory.max.bytes, or the value at startup if that is more.",
	},
	{
		Name: CleanerRate, Type: event.ConfigTypeLong, Default: "0", Rule: atLeast(0),
		File: FileSyntax{Bytes: true, Float: true}, // a double in Kafka
		Doc:  "Bytes per second that the log cleaner may read and write, divided among the shards. 0 means no limit.",
	},
	{
		Name: RetentionCheckInterval, Type: event.ConfigTypeLong, Default: "300000", Rule: atLeast(1),
		Doc: "Milliseconds between checks for segments that exceed their retention limits.",
	},
	{
		Name: MaxProducerIDs, Type: event.ConfigTypeInt, Default: "250000", Rule: atLeast(1), NotInKafka: true,
		Doc: "Unexpired producer IDs at which a partition rejects new ones. Use one value on all brokers.",
	},
	{
		Name: DefaultPartitions, Type: event.ConfigTypeInt, Default: "1", Rule: between(1, 10_000),
		Doc: "Default number of partitions for new topics.",
	},
	{
		Name: ProducerCheckInterval, Type: event.ConfigTypeInt, Default: "600000", Rule: atLeast(1),
		Doc: "Milliseconds between checks for expired producer IDs.",
	},
	{
		Name: ProducerExpiration, Type: event.ConfigTypeInt, Default: "86400000", Rule: atLeast(1),
		Doc: "Milliseconds for which an idle producer is remembered. Keep it above delivery.timeout.ms.",
	},
	{
		Name: ReplicaSelector, Type: event.ConfigTypeString,
		Doc: "With " + RackAwareSelector + ", a leader sends a consumer to the in-sync replica whose broker.rack " +
			"matches its client.rack. If empty, consumers read from leaders.",
	},
	{
		Name: SuperUsers, Type: event.ConfigTypeString,
		Doc: "Principals that ACLs do not restrict, separated by semicolons: User:admin;User:backup.",
	},
	{
		Name: TrashMaxPartitions, Type: event.ConfigTypeInt, Default: "10000", Rule: atLeast(1), NotInKafka: true,
		Doc: "Number of partitions of deleted topics above which some are purged: empty ones, and then the " +
			"oldest of the principal that has the most. The active controller's value applies.",
	},
	{
		Name: TrashRetention, Type: event.ConfigTypeLong, Default: "86400000", Rule: atLeast(0), NotInKafka: true,
		Doc: "Milliseconds for which a deleted topic keeps its data and can be undeleted; 0 erases it at once. The " +
			"active controller's value applies.",
	},
}
