package metadata

import "github.com/highwater-log/highwater/core/event"

// brokerConfigs lists the static broker configs, sorted by name. brokerTable adds the dynamic ones, which are topic
// defaults, from topicConfigs. Sources: Kafka's KafkaConfig and ServerLogConfigs.
var brokerConfigs = []ConfigDef{ //pure:ok a constant table; Go has no constant structs
	{
		Name: "advertised.listeners", Type: event.ConfigTypeString,
		Doc: "The addresses advertised to clients.",
	},
	{
		Name: "allow.everyone.if.no.acl.found", Type: event.ConfigTypeBoolean, Default: "false",
		Doc: "Whether a resource that no ACL covers is open to every principal.",
	},
	{
		Name: "authorizer.class.name", Type: event.ConfigTypeString,
		Doc: "The authorizer that enforces ACLs; empty for none.",
	},
	{
		Name: "auto.create.topics.enable", Type: event.ConfigTypeBoolean, Default: "true",
		Doc: "Whether a missing topic is created when a client requests its metadata.",
	},
	{
		Name: "auto.leader.rebalance.enable", Type: event.ConfigTypeBoolean, Default: "true",
		Doc: "Whether leadership returns to the preferred replica once it has been in sync for a few seconds.",
	},
	{
		Name: "broker.rack", Type: event.ConfigTypeString,
		Doc: "The broker's rack or availability zone.",
	},
	{
		Name: "default.replication.factor", Type: event.ConfigTypeInt, Default: "1", Rule: between(1, 1<<15-1),
		Doc: "Default replication factor for new topics.",
	},
	{
		Name: "delete.topic.enable", Type: event.ConfigTypeBoolean, Default: "true",
		Doc: "Whether topics may be deleted.",
	},
	{
		Name: "fetch.max.bytes", Type: event.ConfigTypeInt, Default: "57671680", Rule: atLeast(1024),
		Doc: "Maximum size of a fetch response in bytes, regardless of the requested size.",
	},
	{
		Name: "listeners", Type: event.ConfigTypeString,
		Doc: "The addresses on which the broker listens.",
	},
	{
		Name: "log.cleaner.backoff.ms", Type: event.ConfigTypeLong, Default: "15000", Rule: atLeast(0),
		Doc: "How long the log cleaner pauses when no log needs compaction, in milliseconds.",
	},
	{
		Name: "log.cleaner.dedupe.buffer.size", Type: event.ConfigTypeLong, Default: "134217728", Rule: atLeast(1),
		Doc: "Memory for the log cleaner's key maps over all shards, in bytes.",
	},
	{
		Name: "log.cleaner.io.max.bytes.per.second", Type: event.ConfigTypeLong, Default: "0", Rule: atLeast(0),
		Doc: "Limit on the log cleaner's reads and writes over all shards; 0 means no limit.",
	},
	{
		Name: "log.dirs", Type: event.ConfigTypeString,
		Doc: "The directory that holds all of the broker's data.",
	},
	{
		Name: "log.retention.check.interval.ms", Type: event.ConfigTypeLong, Default: "300000", Rule: atLeast(1),
		Doc: "How often the broker checks for segments to delete, in milliseconds.",
	},
	{
		Name: "max.producer.ids.per.partition", Type: event.ConfigTypeInt, Default: "250000", Rule: atLeast(1),
		Doc: "Unexpired producer IDs at which a partition rejects new ones. Use one value on all brokers.",
	},
	{
		Name: "node.id", Type: event.ConfigTypeInt, Default: "1", Rule: atLeast(0),
		Doc: "The broker's unique ID in the cluster.",
	},
	{
		Name: "num.partitions", Type: event.ConfigTypeInt, Default: "1", Rule: atLeast(1),
		Doc: "Default number of partitions for new topics.",
	},
	{
		Name: "process.roles", Type: event.ConfigTypeList, Default: "broker,controller", Rule: oneOf("broker",
			"controller"),
		Doc: "The roles of this node.",
	},
	{
		Name: "producer.id.expiration.check.interval.ms", Type: event.ConfigTypeInt, Default: "600000",
		Rule: atLeast(1),
		Doc:  "Milliseconds between checks for expired producer IDs.",
	},
	{
		Name: "producer.id.expiration.ms", Type: event.ConfigTypeInt, Default: "86400000", Rule: atLeast(1),
		Doc: "Milliseconds for which an idle producer is remembered. Keep it above delivery.timeout.ms.",
	},
	{
		Name: "socket.request.max.bytes", Type: event.ConfigTypeInt, Default: "104857600", Rule: atLeast(1),
		Doc: "Maximum request size, in bytes.",
	},
	{
		Name: "super.users", Type: event.ConfigTypeString,
		Doc: "Principals that ACLs do not restrict, separated by semicolons.",
	},
}
