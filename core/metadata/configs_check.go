package metadata

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// ParseTopicConfig returns the canonical value of a topic config, or event.CodeInvalidConfig and a message.
func ParseTopicConfig(c event.ConfigEntry, s *Settings) (value string, code event.Code, reason string) {
	d := findConfig(topicConfigs, c.Key)
	if d == nil {
		return "", event.CodeInvalidConfig, unknownConfigMessage(topicConfigs, "topic", c.Key)
	}
	if c.Null {
		return "", event.CodeInvalidConfig, fmt.Sprintf("Null value not supported for topic configs: %s", c.Key)
	}
	value, reason = s.parse(d, c.Value)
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
	value, reason = s.parse(findConfig(s.table, c.Key), c.Value)
	if reason != "" {
		return "", event.CodeInvalidRequest, reason
	}
	return value, event.CodeNone, ""
}

// CheckDynamic returns an error code and message unless key is a broker config that can be changed at runtime.
func (s *Settings) CheckDynamic(key string) (event.Code, string) {
	d := findConfig(s.table, key)
	ofServer := slices.ContainsFunc(s.server, func(c event.Config) bool { return c.Key == key })
	switch {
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
	if findConfig(topicConfigs, key) == nil {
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
