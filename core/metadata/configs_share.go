package metadata

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// Group configs of share groups (KIP-932) and their dead-letter topics (KIP-1191).
const (
	DeadLetterCopy         = "errors.deadletterqueue.copy.record.enable"
	DeadLetterTopicName    = "errors.deadletterqueue.topic.name"
	ShareOffsetReset       = "share.auto.offset.reset"
	ShareDeliveryLimit     = "share.delivery.count.limit"
	ShareHeartbeatInterval = "share.heartbeat.interval.ms"
	ShareIsolation         = "share.isolation.level"
	ShareMaxLocks          = "share.partition.max.record.locks"
	ShareLockDuration      = "share.record.lock.duration.ms"
	ShareBackoff           = "share.redelivery.backoff.ms"
	ShareMaxBackoff        = "share.redelivery.backoff.max.ms"
	ShareRenew             = "share.renew.acknowledge.enable"
	ShareSessionTimeout    = "share.session.timeout.ms"
)

// The topic config and the dynamic broker configs that decide where dead letters may go.
const (
	DeadLetterEnable     = "errors.deadletterqueue.group.enable"
	DeadLetterAutoCreate = "errors.deadletterqueue.auto.create.topics.enable"
	DeadLetterPrefix     = "errors.deadletterqueue.topic.name.prefix"
)

// shareConfigs continues groupConfigs.
func shareConfigs() []ConfigDef {
	return []ConfigDef{
		{
			Name: DeadLetterCopy, Type: event.ConfigTypeBoolean, Default: "false",
			Doc: "Whether a dead letter has the key, value and headers of its record.",
		},
		{
			Name: DeadLetterTopicName, Type: event.ConfigTypeString,
			Doc: "The topic for records that a share group rejects or cannot process; empty to discard them.",
		},
		groupNumber(shareAssignmentInterval, "1000", between(0, 15_000),
			"Ignored: a share group is assigned at once."),
		{
			Name: "share.assignor.offload.enable", Type: event.ConfigTypeBoolean,
			Doc: "Ignored: assignors run on the coordinator's thread.",
		},
		{
			Name: ShareOffsetReset, Type: event.ConfigTypeString, Default: "latest",
			Doc: "Where a share group starts in a partition: earliest, latest or by_duration:PnDTnHnMn.nS.",
		},
		groupNumber(ShareDeliveryLimit, "5", between(2, 10), "Maximum deliveries of a record to a share group."),
		groupNumber(ShareHeartbeatInterval, "5000", between(5000, 15_000),
			"Milliseconds between the heartbeats of a share group member."),
		{
			Name: ShareIsolation, Type: event.ConfigTypeString, Default: "read_uncommitted",
			Rule: oneOf("read_committed", "read_uncommitted"),
			Doc:  "Whether a share group receives the records of open and aborted transactions.",
		},
		groupNumber(ShareMaxLocks, "2000", between(100, 4000),
			"Number of offsets that a share group may acquire, from its oldest unfinished one in a partition."),
		groupNumber(ShareLockDuration, "30000", between(15_000, 60_000),
			"Milliseconds after which an unacknowledged record is delivered again."),
		{
			Name: ShareMaxBackoff, Type: event.ConfigTypeInt, Default: "0", Rule: between(0, 24*hourMs),
			NotInKafka: true,
			Doc: "Unless 0, " + ShareBackoff + " doubles with each delivery of a record, up to this many " +
				"milliseconds.",
		},
		{
			Name: ShareBackoff, Type: event.ConfigTypeInt, Default: "0", Rule: between(0, 24*hourMs), NotInKafka: true,
			Doc: "Milliseconds that a record waits for its next delivery after it is released or its lock expires.",
		},
		{
			Name: ShareRenew, Type: event.ConfigTypeBoolean, Default: "true",
			Doc: "Whether share consumers may renew their locks.",
		},
		groupNumber(ShareSessionTimeout, "45000", between(45_000, 60_000),
			"Milliseconds without a heartbeat after which a share group member is removed."),
	}
}

func shareBrokerConfigs() []ConfigDef {
	return []ConfigDef{
		intConfig(ShareMaxSize, "200", 1, "Maximum number of members in a share group."),
		intConfig("group.share.max.share.sessions", "2000", 1, "Maximum number of share sessions on one shard."),
		{
			Name: DeadLetterAutoCreate, Type: event.ConfigTypeBoolean, Default: "false",
			Doc: "Whether a missing dead-letter topic is created.",
		},
		{
			Name: DeadLetterPrefix, Type: event.ConfigTypeString, Default: "dlq.",
			Doc: "The prefix that the name of every dead-letter topic must have.",
		},
	}
}

// checkShareConfig returns why a value is invalid, for the configs whose rules a Rule cannot express.
func checkShareConfig(key, value string) string {
	if key == ShareOffsetReset {
		if _, ok := ResetTimestamp(value, 0); !ok {
			return fmt.Sprintf("Invalid value %q for configuration %s: use earliest, latest, or by_duration: "+
				"followed by an ISO 8601 duration such as PT1H.", value, key)
		}
	}
	if key == DeadLetterTopicName && strings.HasPrefix(value, "__") {
		return fmt.Sprintf("Invalid value %q for configuration %s: it must not start with __.", value, key)
	}
	return ""
}

// ResetTimestamp converts a value of share.auto.offset.reset to a ListOffsets timestamp. now is in Unix milliseconds.
func ResetTimestamp(value string, now int64) (timestamp int64, ok bool) {
	switch value {
	case "earliest":
		return event.TimestampEarliest, true
	case "latest":
		return event.TimestampLatest, true
	}
	text, ok := strings.CutPrefix(value, "by_duration:")
	ms, valid := parseDuration(strings.ToUpper(text))
	return max(now-ms, 0), ok && valid
}

// parseDuration converts PnDTnHnMn.nS, in which each part is optional, to milliseconds.
func parseDuration(text string) (ms int64, ok bool) {
	text, ok = strings.CutPrefix(text, "P")
	days, clock, _ := strings.Cut(text, "T")
	take := func(from *string, unit string, size int64) {
		number, rest, found := strings.Cut(*from, unit)
		if !found {
			return
		}
		whole, fraction, fractional := strings.Cut(strings.Replace(number, ",", ".", 1), ".")
		n, err := strconv.ParseUint(whole, 10, 32)
		thousandths, _ := strconv.ParseInt((fraction + "000")[:3], 10, 64)
		ok = ok && err == nil && strings.Trim(fraction, "0123456789") == "" && (!fractional || unit == "S")
		ms, *from = ms+int64(n)*size+thousandths, rest
	}
	take(&days, "D", 24*hourMs)
	take(&clock, "H", hourMs)
	take(&clock, "M", minuteMs)
	take(&clock, "S", 1000)
	return ms, ok && days+clock == "" && text != "" && !strings.HasSuffix(text, "T")
}

// Override returns the value that is set for a resource's config, or "".
func (im *Image) Override(kind int8, name, key string) string {
	value, _ := valueOf(im.Configs(kind, name), key)
	return value
}

// ShareMachine returns the state machine that serves a share group's fetches on a broker with that many shards.
func ShareMachine(groupID string, shards int) event.Machine {
	return event.Machine{Role: event.RoleShare, Index: uint8(PartitionOfKey(groupID, int32(shards)))}
}
