package metadata

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/highwater-log/highwater/core/event"
)

// findTopicConfig returns the definition of a config that a request may set on a topic, or nil.
func findTopicConfig(key string) *ConfigDef {
	if key == ImplicitConfigs {
		return implicitConfigsDef()
	}
	return findConfig(topicConfigs, key)
}

// ParseTopicConfig returns the canonical value of a topic config, or event.CodeInvalidConfig and a message.
func ParseTopicConfig(c event.ConfigEntry, s *Settings) (value string, code event.Code, reason string) {
	d := findTopicConfig(c.Key)
	if d == nil {
		return "", event.CodeInvalidConfig, unknownConfigMessage(topicConfigs, "topic", c.Key)
	}
	if c.Null {
		return "", event.CodeInvalidConfig, fmt.Sprintf("Null value not supported for topic configs: %s", c.Key)
	}
	value, reason = s.parse(d, c.Value)
	reason = cmp.Or(reason, checkSchemaContext(c.Key, value))
	if reason != "" {
		return "", event.CodeInvalidConfig, reason
	}
	return value, event.CodeNone, ""
}

// ParseBrokerConfig returns the canonical value of a dynamic broker config. As in Kafka, every error is
// INVALID_REQUEST (KAFKA-13609).
func ParseBrokerConfig(c event.ConfigEntry, s *Settings) (value string, code event.Code, reason string) {
	code, reason = s.CheckDynamic(c.Key)
	if code != event.CodeNone {
		return "", code, reason
	}
	d, _ := findTLSFileConfig(c.Key)
	value, reason = s.parse(cmp.Or(d, findConfig(s.table, c.Key)), c.Value)
	reason = cmp.Or(reason, s.checkGroupDefault(c.Key, value), checkCleanerBuffer(c.Key, value),
		CheckDefaultRetention(c.Key, value))
	if reason != "" {
		return "", event.CodeInvalidRequest, reason
	}
	return value, event.CodeNone, ""
}

// checkCleanerBuffer applies Kafka's minimum to a dynamic CleanerBuffer. Only the simulator needs less.
func checkCleanerBuffer(key, value string) string {
	const least = 1 << 20
	if n, _ := strconv.ParseInt(value, 10, 64); key == CleanerBuffer && n < least {
		return fmt.Sprintf("Invalid value %q for configuration %s: it must be at least %d.", value, key, least)
	}
	return ""
}

// RetentionTimeConfigs returns the broker configs that give the default retention.ms, in order of precedence.
func RetentionTimeConfigs() []string {
	return []string{"log.retention.ms", "log.retention.minutes", "log.retention.hours"}
}

// CheckDefaultRetention returns why a broker config must not have a canonical value, or "". Kafka refuses a default
// retention time of 0, which an operator may take for no limit. A single topic may have it.
func CheckDefaultRetention(key, value string) string {
	if value != "0" || !slices.Contains(RetentionTimeConfigs(), key) {
		return ""
	}
	return fmt.Sprintf("%s=0 would delete the records of every topic at once: use -1 for no limit.", key)
}

// CheckBrokerChange returns why a change of the dynamic config key is invalid, or "". im includes the change. b is the
// broker whose config it is, or nil for the cluster's defaults. s must hold only static configs.
func (s *Settings) CheckBrokerChange(im *Image, b *Broker, key string, deleted bool) string {
	node := event.NoNode
	if b != nil {
		node = b.Node
	}
	switch {
	case key == MaxConnectionsPerIP, key == ConnectionOverrides:
		return s.At(im, node).checkConnectionLimits()
	case deleted: // The listener may be gone.
		return ""
	}
	return checkTLSFileConfig(b, key)
}

// CheckDynamic returns an error code and message unless key is a broker config that can be changed at runtime.
func (s *Settings) CheckDynamic(key string) (event.Code, string) {
	d := findConfig(s.table, key)
	ofServer := slices.ContainsFunc(s.server, func(c event.Config) bool { return c.Key == key })
	switch file, _ := findTLSFileConfig(key); {
	case file != nil:
	case IsTLSFileConfig(key):
		return event.CodeInvalidRequest,
			fmt.Sprintf("Configuration %s can be updated only for one listener: use %sNAME.%[1]s.", key, ListenerPrefix)
	case d == nil && !ofServer && s.unimplemented != nil && s.unimplemented(key) != "":
		return event.CodeInvalidRequest,
			fmt.Sprintf("Highwater does not implement Kafka's configuration %s: %s.", key, s.unimplemented(key))
	case d == nil && !ofServer:
		return event.CodeInvalidRequest, unknownConfigMessage(s.table, "broker", key)
	case ofServer || d.Static:
		return event.CodeInvalidRequest,
			fmt.Sprintf("Cannot update configuration %s dynamically: it is only read at startup.",
				key)
	}
	return event.CodeNone, ""
}

// KnownTopicConfig returns an error code and message unless key is a topic config.
func KnownTopicConfig(key string) (event.Code, string) {
	if findTopicConfig(key) == nil {
		return event.CodeInvalidConfig, unknownConfigMessage(topicConfigs, "topic", key)
	}
	return event.CodeNone, ""
}

// List returns the effective value of a list config for a resource with the overrides in set. ok is false if key is
// not a list config.
func (s *Settings) List(kind int8, key string, set []event.ConfigEntry) (value string, ok bool) {
	table := s.table
	switch kind {
	case event.ResourceTopic:
		table = topicConfigs
	case event.ResourceClientMetrics:
		table = ClientMetricsConfigs()
	}
	d := findConfig(table, key)
	if d == nil || d.Type != event.ConfigTypeList {
		return "", false
	}
	if kind == event.ResourceTopic {
		value, _ = s.topicValue(d, set)
		return value, true
	}
	value, ok = valueOf(set, key)
	if !ok && kind != event.ResourceClientMetrics {
		value, _ = s.lookup(key)
	}
	return value, true
}
