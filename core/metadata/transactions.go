package metadata

import "github.com/highwater-log/highwater/core/event"

// TransactionsTopic is the internal topic that stores the state of transactional IDs.
const TransactionsTopic = "__transaction_state"

// MaxTransactionalIDsConfig is a coordinator config that Kafka does not have.
const MaxTransactionalIDsConfig = "transactional.id.max.count.per.partition"

// IsCoordinatorTopic reports whether a coordinator stores its state in the named topic.
func IsCoordinatorTopic(name string) bool { return name == OffsetsTopic || name == TransactionsTopic }

// TopicConfigPrefix returns the prefix of the broker configs with which a coordinator's topic is created.
func TopicConfigPrefix(name string) string {
	if name == TransactionsTopic {
		return "transaction.state.log."
	}
	return "offsets.topic."
}

// transactionConfigs returns the static broker configs of the transaction coordinator. Source: Kafka's
// TransactionLogConfig and TransactionStateManagerConfig.
func transactionConfigs() []ConfigDef {
	return []ConfigDef{
		intConfig("transaction.max.timeout.ms", "900000", 1,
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
		intConfig("transactional.id.expiration.ms", "604800000", 1,
			"Milliseconds after its last transaction at which a transactional ID is deleted."),
		intConfig(MaxTransactionalIDsConfig, "100000", 1,
			"Maximum number of transactional IDs in one partition of __transaction_state."),
	}
}

func intConfig(name, value string, least int64, doc string) ConfigDef {
	return ConfigDef{Name: name, Type: event.ConfigTypeInt, Default: value, Rule: atLeast(least), Doc: doc}
}
