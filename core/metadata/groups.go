package metadata

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// OffsetsTopic is the internal topic that stores groups and their offsets.
const OffsetsTopic = "__consumer_offsets"

// PartitionFor returns the partition of an internal topic that stores key.
func (t *Topic) PartitionFor(key string) *Partition {
	return t.Partition(PartitionOfKey(key, t.Count()))
}

// PartitionOfKey maps key to one of count partitions. As in Kafka, the hash is Java's
// String.hashCode, made non-negative by Utils.abs.
func PartitionOfKey(key string, count int32) int32 {
	var h int32
	for _, r := range key {
		if r > 0xffff { // a UTF-16 surrogate pair
			h = 31*h + 0xd800 + (r-0x10000)>>10
			r = 0xdc00 + r&0x3ff
		}
		h = 31*h + r
	}
	return max(h, -h, 0) % count
}

// CoordinatorConfigs returns the static broker configs of the group and transaction coordinators. Source: Kafka's
// GroupCoordinatorConfig.
func CoordinatorConfigs() []ConfigDef {
	return slices.Concat(groupDefaults(), []ConfigDef{
		{
			Name: "group.consumer.assignors", Type: event.ConfigTypeList, Default: "uniform,range",
			Rule: oneOf("uniform", "range"),
			Doc:  "Assignors that KIP-848 members may request. The first is the default.",
		},
		intConfig("group.consumer.max.size", "2147483647", 1, "Maximum number of members in a KIP-848 group."),
		{
			Name: "group.consumer.migration.policy", Type: event.ConfigTypeString, Default: "bidirectional",
			Rule: oneOf("bidirectional", "upgrade", "downgrade", "disabled"),
			Doc:  "Whether a group with members may change from the classic protocol to KIP-848, and back.",
		},
		intConfig("group.initial.rebalance.delay.ms", "3000", 0,
			"Milliseconds that an empty classic group waits for more members before its first rebalance."),
		intConfig("group.min.session.timeout.ms", "6000", 1,
			"Shortest session timeout that a classic member may request, in milliseconds."),
		intConfig("group.max.session.timeout.ms", "1800000", 1,
			"Longest session timeout that a classic member may request, in milliseconds."),
		intConfig("group.max.size", "2147483647", 1, "Maximum number of members in a classic group."),
		intConfig(MaxGroupsConfig, "100000", 1, "Maximum number of groups in one partition of __consumer_offsets."),
		intConfig("offset.metadata.max.bytes", "4096", 0, "Maximum length of an offset's metadata, in characters."),
		intConfig("offsets.commit.timeout.ms", "5000", 1,
			"Milliseconds that a write to __consumer_offsets may take before the requests that wait for it fail."),
		intConfig("offsets.retention.check.interval.ms", "600000", 1,
			"Milliseconds between checks for expired offsets and groups."),
		intConfig("offsets.retention.minutes", "10080", 1,
			"Minutes to keep the offsets of an empty group, or of a topic to which the group does not subscribe."),
		intConfig("offsets.topic.num.partitions", "50", 1,
			"Number of partitions of __consumer_offsets. It cannot change after the topic is created."),
		{
			Name: "offsets.topic.replication.factor", Type: event.ConfigTypeInt, Default: "0",
			Rule: between(0, 1<<15-1),
			Doc: "Replication factor with which __consumer_offsets is created. Groups are unavailable until that " +
				"many brokers have registered. 0 means the size of the cluster, up to 3.",
		},
		intConfig("offsets.topic.segment.bytes", "104857600", event.BlockSize,
			"Segment size with which __consumer_offsets is created, in bytes. Smaller segments are compacted sooner."),
	}, shareBrokerConfigs(), transactionConfigs())
}

// MaxGroupsConfig is a coordinator config that Kafka does not have.
const MaxGroupsConfig = "group.max.count.per.partition"
