package metadata

// Names of the broker configs that the group coordinator reads. CoordinatorConfigs describes them.
const (
	ConsumerAssignors       = "group.consumer.assignors"
	ConsumerMaxSize         = "group.consumer.max.size"
	ConsumerMigrationPolicy = "group.consumer.migration.policy"
	GroupInitialDelay       = "group.initial.rebalance.delay.ms"
	GroupMaxSessionTimeout  = "group.max.session.timeout.ms"
	GroupMaxSize            = "group.max.size"
	GroupMinSessionTimeout  = "group.min.session.timeout.ms"
	OffsetMetadataMaxBytes  = "offset.metadata.max.bytes"
	OffsetsPartitions       = "offsets.topic.num.partitions"
	OffsetsRetention        = "offsets.retention.minutes"
	OffsetsRetentionCheck   = "offsets.retention.check.interval.ms"
	ShareMaxSize            = "group.share.max.size"
)

// Names of the broker configs that the transaction coordinator reads. CoordinatorConfigs describes them.
const (
	TransactionMaxTimeout     = "transaction.max.timeout.ms"
	TransactionalIDExpiration = "transactional.id.expiration.ms"
)
