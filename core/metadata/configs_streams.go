package metadata

import (
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// Group configs of streams groups (KIP-1071).
const (
	StreamsRecoveryLag        = "streams.acceptable.recovery.lag"
	StreamsAssignmentInterval = "streams.assignment.interval.ms"
	StreamsHeartbeatInterval  = "streams.heartbeat.interval.ms"
	StreamsInitialDelay       = "streams.initial.rebalance.delay.ms"
	StreamsStandbys           = "streams.num.standby.replicas"
	StreamsRackTags           = "streams.rack.aware.assignment.tags"
	StreamsSessionTimeout     = "streams.session.timeout.ms"
	StreamsOffsetInterval     = "streams.task.offset.interval.ms"
	streamsWarmups            = "streams.num.warmup.replicas"
)

// StreamsMaxSize is the broker config that limits the members of a streams group.
const StreamsMaxSize = "group.streams.max.size"

// StreamsAssignor is the name of the only assignor of streams groups.
const StreamsAssignor = "sticky"

// streamsConfigs continues groupConfigs.
func streamsConfigs() []ConfigDef {
	return []ConfigDef{
		{
			Name: StreamsRecoveryLag, Broker: "group." + StreamsRecoveryLag, Type: event.ConfigTypeLong,
			Default: "10000", Rule: atLeast(0),
			Doc: "Number of records by which a task's state may lag and still count as caught up. Members receive it.",
		},
		groupNumber(StreamsAssignmentInterval, "1000", between(0, 15_000),
			"Minimum milliseconds between two assignments of a streams group."),
		{
			Name: "streams.assignor.name", Type: event.ConfigTypeString, Default: StreamsAssignor,
			Rule: oneOf(StreamsAssignor), Doc: "The assignor of a streams group. Only sticky exists.",
		},
		{
			Name: "streams.assignor.offload.enable", Type: event.ConfigTypeBoolean,
			Doc: "Ignored: assignors run on the coordinator's thread.",
		},
		groupNumber(StreamsHeartbeatInterval, "5000", between(5000, 15_000),
			"Milliseconds between the heartbeats of a streams group member."),
		groupNumber(StreamsInitialDelay, "3000", atLeast(0),
			"Milliseconds that an empty streams group waits for more members before it assigns tasks."),
		groupNumber(StreamsStandbys, "0", between(0, 2), "Number of standby tasks for each task that has state."),
		groupNumber(streamsWarmups, "2", between(0, 20), "Ignored: as in Kafka 4.4, no warm-up tasks are assigned."),
		{
			Name: StreamsRackTags, Broker: "group." + StreamsRackTags, Type: event.ConfigTypeList,
			Doc: "Client tags whose values should differ between a task and its standby tasks; at most 8.",
		},
		groupNumber(StreamsSessionTimeout, "45000", between(45_000, 60_000),
			"Milliseconds without a heartbeat after which a streams group member is removed."),
		groupNumber(StreamsOffsetInterval, "60000", atLeast(15_000),
			"Milliseconds between a streams group member's reports of its changelog offsets."),
	}
}

func streamsBrokerConfigs() []ConfigDef {
	return []ConfigDef{
		{
			Name: "group.streams.assignors", Type: event.ConfigTypeList, Default: StreamsAssignor,
			Rule: oneOf(StreamsAssignor), Doc: "Assignors that streams groups may use. Only sticky exists.",
		},
		intConfig(StreamsMaxSize, "2147483647", 1, "Maximum number of members in a streams group."),
	}
}

// maxRackTags limits the work of the assignor. Kafka Streams lets an instance have five tags.
const maxRackTags = 8

// checkStreamsConfig returns why a value is invalid, for the configs whose rules a Rule cannot express.
func checkStreamsConfig(key, value string) string {
	if strings.TrimPrefix(key, "group.") != StreamsRackTags || value == "" {
		return ""
	}
	tags := slices.Sorted(strings.SplitSeq(strings.ReplaceAll(value, " ", ""), ","))
	if len(tags) > maxRackTags || tags[0] == "" || len(slices.Compact(tags)) < len(tags) {
		return fmt.Sprintf("Invalid value for configuration %s: list at most %d different tags, none of them empty.",
			key, maxRackTags)
	}
	return ""
}
