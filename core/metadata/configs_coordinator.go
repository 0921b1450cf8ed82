package metadata

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// Names of coordinator configs.
const (
	ConsumerAssignors         = "group.consumer.assignors"
	ConsumerMaxSize           = "group.consumer.max.size"
	ConsumerMigrationPolicy   = "group.consumer.migration.policy"
	GroupInitialDelay         = "group.initial.rebalance.delay.ms"
	GroupMaxSessionTimeout    = "group.max.session.timeout.ms"
	GroupMaxSize              = "group.max.size"
	GroupMinSessionTimeout    = "group.min.session.timeout.ms"
	MaxGroupsConfig           = "group.max.count.per.partition"
	MaxTransactionalIDsConfig = "transactional.id.max.count.per.partition"
	OffsetMetadataMaxBytes    = "offset.metadata.max.bytes"
	OffsetsCommitTimeout      = "offsets.commit.timeout.ms"
	OffsetsPartitions         = "offsets.topic.num.partitions"
	OffsetsRetention          = "offsets.retention.minutes"
	OffsetsRetentionCheck     = "offsets.retention.check.interval.ms"
	ShareMaxSize              = "group.share.max.size"
	TransactionMaxTimeout     = "transaction.max.timeout.ms"
	TransactionalIDExpiration = "transactional.id.expiration.ms"
)

// Suffixes of the broker configs with which a coordinator's topic is created; see TopicConfigPrefix.
const (
	SuffixMinISR            = "min.isr" // only for TransactionsTopic
	SuffixPartitions        = "num.partitions"
	SuffixReplicationFactor = "replication.factor"
	SuffixSegmentBytes      = "segment.bytes"
)

// CoordinatorConfigs returns the broker configs of the group and transaction coordinators. Source: Kafka's
// GroupCoordinatorConfig.
func CoordinatorConfigs() []ConfigDef {
	return slices.Concat(groupDefaults(), []ConfigDef{
		{
			Name: ConsumerAssignors, Type: event.ConfigTypeList, Default: "uniform,range",
			Rule: oneOf("uniform", "range"),
			Doc:  "Assignors that KIP-848 members may request. The first is the default.",
		},
		intConfig(ConsumerMaxSize, "2147483647", 1, "Maximum number of members in a KIP-848 group."),
		{
			Name: ConsumerMigrationPolicy, Type: event.ConfigTypeString, Default: "bidirectional",
			Rule: oneOf("bidirectional", "upgrade", "downgrade", "disabled"),
			Doc:  "Whether a group with members may change from the classic protocol to KIP-848, and back.",
		},
		intConfig(GroupInitialDelay, "3000", 0,
			"Milliseconds that an empty classic group waits for more members before its first rebalance."),
		intConfig(GroupMinSessionTimeout, "6000", 1,
			"Shortest session timeout that a classic member may request, in milliseconds."),
		intConfig(GroupMaxSessionTimeout, "1800000", 1,
			"Longest session timeout that a classic member may request, in milliseconds."),
		intConfig(GroupMaxSize, "2147483647", 1, "Maximum number of members in a classic group."),
		{
			Name: MaxGroupsConfig, Type: event.ConfigTypeInt, Default: "100000", Rule: atLeast(1), NotInKafka: true,
			Doc: "Maximum number of groups in one partition of __consumer_offsets.",
		},
		intConfig(OffsetMetadataMaxBytes, "4096", 0, "Maximum length of an offset's metadata, in characters."),
		intConfig(OffsetsCommitTimeout, "5000", 1,
			"Milliseconds that a write to __consumer_offsets may take before the requests that wait for it fail."),
		intConfig(OffsetsRetentionCheck, "600000", 1,
			"Milliseconds between checks for expired offsets and groups."),
		intConfig(OffsetsRetention, "10080", 1,
			"Minutes to keep the offsets of an empty group, or of a topic to which the group does not subscribe."),
		intConfig(OffsetsPartitions, "50", 1,
			"Number of partitions of __consumer_offsets. It cannot change after the topic is created."),
		{
			Name: "offsets.topic.replication.factor", Type: event.ConfigTypeInt, Default: "0",
			Rule: between(0, 1<<15-1),
			Doc: "Replication factor with which __consumer_offsets is created. Groups are unavailable until that " +
				"many brokers have registered. 0 means the size of the cluster, up to 3.",
		},
		intConfig("offsets.topic.segment.bytes", "104857600", event.BlockSize,
			"Segment size with which __consumer_offsets is created, in bytes. Smaller segments are compacted sooner."),
	}, shareBrokerConfigs(), streamsBrokerConfigs(), transactionConfigs())
}

// transactionConfigs returns the static broker configs of the transaction coordinator. Source: Kafka's
// TransactionLogConfig and TransactionStateManagerConfig.
func transactionConfigs() []ConfigDef {
	return []ConfigDef{
		intConfig(TransactionMaxTimeout, "900000", 1,
			"Longest transaction timeout that a producer may request, in milliseconds."),
		intConfig("transaction.state.log.min.isr", "0", 0,
			"The min.insync.replicas with which __transaction_state is created. 0 means the default for all topics."),
		intConfig("transaction.state.log.num.partitions", "50", 1,
			"Number of partitions of __transaction_state. It cannot change after the topic is created."),
		{
			Name: "transaction.state.log.replication.factor", Type: event.ConfigTypeInt, Default: "0",
			Rule: between(0, 1<<15-1),
			Doc: "Replication factor with which __transaction_state is created. Transactions are unavailable until " +
				"that many brokers have registered. 0 means the size of the cluster, up to 3.",
		},
		intConfig("transaction.state.log.segment.bytes", "104857600", event.BlockSize,
			"Segment size with which __transaction_state is created, in bytes."),
		intConfig(TransactionalIDExpiration, "604800000", 1,
			"Milliseconds after its last transaction at which a transactional ID is deleted. When their pool is full, "+
				"the longest-idle IDs are deleted earlier."),
		{
			Name: MaxTransactionalIDsConfig, Type: event.ConfigTypeInt, Default: "100000", Rule: atLeast(1),
			NotInKafka: true, Doc: "Maximum number of transactional IDs in one partition of __transaction_state.",
		},
	}
}

func intConfig(name, value string, least int64, doc string) ConfigDef {
	return ConfigDef{Name: name, Type: event.ConfigTypeInt, Default: value, Rule: atLeast(least), Doc: doc}
}
