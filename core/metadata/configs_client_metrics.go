package metadata

import (
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// Configs of a client metrics subscription (KIP-714).
const (
	clientMetricsInterval = "interval.ms"
	clientMetricsMatch    = "match"
)

// ClientMetricsConfigs returns the configs of a client metrics subscription, sorted by name. Subscriptions are stored
// but have no effect, as in a Kafka cluster without a telemetry plug-in. Source: Kafka's ClientMetricsConfigs.
func ClientMetricsConfigs() []ConfigDef {
	return []ConfigDef{
		{
			Name: clientMetricsInterval, Type: event.ConfigTypeInt, Default: "300000",
			Doc: "Milliseconds between a client's reports.",
		},
		{Name: clientMetricsMatch, Type: event.ConfigTypeList, Doc: "The clients that report, as SELECTOR=PATTERN."},
		{Name: "metrics", Type: event.ConfigTypeList, Doc: "Prefixes of the names of the metrics to report, or *."},
	}
}

// KnownClientMetricsConfig returns an error code and message unless key is a config of a subscription.
func KnownClientMetricsConfig(key string) (event.Code, string) {
	if table := ClientMetricsConfigs(); findConfig(table, key) == nil {
		return event.CodeInvalidRequest, unknownConfigMessage(table, "client metrics", key)
	}
	return event.CodeNone, ""
}

// ParseClientMetricsConfig returns the canonical value of a subscription's config, or Kafka's error code and a message.
// It does not compile the patterns, which have Java's syntax and are never evaluated.
func ParseClientMetricsConfig(c event.ConfigEntry, _ *Settings) (value string, code event.Code, reason string) {
	code, reason = KnownClientMetricsConfig(c.Key)
	if code != event.CodeNone {
		return "", code, reason
	}
	d := findConfig(ClientMetricsConfigs(), c.Key)
	value, reason = d.Parse(c.Value)
	if reason == "" && c.Key == clientMetricsMatch && value != "" {
		reason = checkClientSelectors(value)
	}
	if reason != "" {
		return "", event.CodeInvalidConfig, reason
	}

	if c.Key == clientMetricsInterval { // Kafka has another code for a number that is out of range.
		d.Rule = between(100, hourMs)
		if _, reason := d.Parse(value); reason != "" {
			return "", event.CodeInvalidRequest, reason
		}
	}
	return value, event.CodeNone, ""
}

// checkClientSelectors returns why a canonical value of the config "match" is invalid, or "".
func checkClientSelectors(list string) string {
	selectors := []string{
		"client_id", "client_instance_id", "client_software_name", "client_software_version", "client_source_address",
		"client_source_port",
	}
	for element := range strings.SplitSeq(list, ",") {
		selector, _, found := strings.Cut(element, "=")
		if !found || !slices.Contains(selectors, trim(selector)) {
			return fmt.Sprintf("Invalid value %q for configuration %s: use SELECTOR=PATTERN with one of %s.",
				element, clientMetricsMatch, strings.Join(selectors, ", "))
		}
	}
	return ""
}

// DescribeClientMetrics returns all configs of a subscription, or those in keys. set holds the values that are set.
func DescribeClientMetrics(set []event.ConfigEntry, keys []string, all bool) (out []event.Config) {
	for _, d := range ClientMetricsConfigs() {
		c := event.Config{Key: d.Name, Value: d.Default, Source: event.SourceDefault, Type: d.Type, Doc: d.Doc}
		if value, found := valueOf(set, d.Name); found {
			c.Value = value
			c.Source = event.SourceClientMetrics
			c.Synonyms = []event.ConfigSynonym{{Key: d.Name, Value: value, Source: c.Source}}
		}
		if all || slices.Contains(keys, d.Name) {
			out = append(out, c)
		}
	}
	return out
}
