package metadata

import (
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// Group configs. Broker configs give the default and range of each: for consumer.X they are group.consumer.X,
// group.consumer.min.X and group.consumer.max.X.
const (
	GroupAssignmentInterval = "consumer.assignment.interval.ms"
	GroupHeartbeatInterval  = "consumer.heartbeat.interval.ms"
	GroupSessionTimeout     = "consumer.session.timeout.ms"

	shareAssignmentInterval = "share.assignment.interval.ms"
)

// groupConfigs returns the group configs in name order, with their default ranges. Source: Kafka's GroupConfig.
func groupConfigs() []ConfigDef {
	return append([]ConfigDef{
		groupNumber(GroupAssignmentInterval, "1000", between(0, 15_000),
			"Minimum milliseconds between two assignments of a KIP-848 group."),
		{
			Name: "consumer.assignor.offload.enable", Type: event.ConfigTypeBoolean,
			Doc: "Ignored: assignors run on the coordinator's thread.",
		},
		groupNumber(GroupHeartbeatInterval, "5000", between(5000, 15_000),
			"Milliseconds between the heartbeats of a KIP-848 member."),
		groupNumber(GroupSessionTimeout, "45000", between(45_000, 60_000),
			"Milliseconds without a heartbeat after which a KIP-848 member is removed."),
	}, slices.Concat(shareConfigs(), streamsConfigs())...)
}

// groupNumber defines a group config whose default and range are broker configs.
func groupNumber(name, value string, rule Rule, doc string) ConfigDef {
	return ConfigDef{
		Name: name, Broker: "group." + name, Type: event.ConfigTypeInt, Default: value, Rule: rule, Doc: doc,
	}
}

// limitNames returns the broker configs that hold the smallest and the largest value of group config d. A name is ""
// if there is no such config.
func (d *ConfigDef) limitNames() (least, most string) {
	protocol, rest, _ := strings.Cut(d.Name, ".")
	least = "group." + protocol + ".min." + rest
	most = "group." + protocol + ".max." + strings.TrimPrefix(rest, "num.")
	switch d.Name {
	case StreamsRecoveryLag, StreamsInitialDelay, StreamsRackTags:
		return "", ""
	case StreamsStandbys, streamsWarmups:
		return "", most
	case StreamsOffsetInterval:
		return least, ""
	}
	return least, most
}

// groupDefaults returns the broker configs for the defaults and ranges of group configs.
func groupDefaults() (defs []ConfigDef) {
	for _, d := range groupConfigs() {
		if d.Broker == "" {
			continue
		}
		add := func(name, value, doc string) {
			if name == "" {
				return
			}
			rule := d.Rule
			if d.Type != event.ConfigTypeList {
				rule = atLeast(min(d.Rule.Min, 1))
			}
			defs = append(defs, ConfigDef{Name: name, Type: d.Type, Default: value, Rule: rule, Doc: doc})
		}
		least, most := d.limitNames()
		add(d.Broker, d.Default, d.Doc+" Groups can override it with "+d.Name+".")
		add(least, strconv.FormatInt(d.Rule.Min, 10), "Smallest "+d.Name+" that a group may set.")
		add(most, strconv.FormatInt(d.Rule.Max, 10), "Largest "+d.Name+" that a group may set.")
	}
	return defs
}

// checkGroupDefault returns why the broker config key, if it is the default of a group config, is outside the range
// that groups may set, or "".
func (s *Settings) checkGroupDefault(key, value string) string {
	for _, d := range groupConfigs() {
		if d.Broker == key {
			d.Rule = s.groupRule(&d)
			d.Name = key
			_, reason := d.Parse(value)
			return reason
		}
	}
	return ""
}

// groupRule returns the rule of group config d, with the range that the broker configs give it.
func (s *Settings) groupRule(d *ConfigDef) Rule {
	rule := d.Rule
	if d.Broker == "" {
		return rule
	}
	least, most := d.limitNames()
	if least != "" {
		rule.Min = s.Int64(least)
	}
	if most != "" {
		rule.Max = s.Int64(most)
	}
	return rule
}

// KnownGroupConfig returns an error code and message unless key is a group config.
func KnownGroupConfig(key string) (event.Code, string) {
	if table := groupConfigs(); findConfig(table, key) == nil {
		return event.CodeInvalidConfig, unknownConfigMessage(table, "group", key)
	}
	return event.CodeNone, ""
}

// ParseGroupConfig returns the canonical value of a group config, or event.CodeInvalidConfig and a message.
func ParseGroupConfig(c event.ConfigEntry, s *Settings) (value string, code event.Code, reason string) {
	code, reason = KnownGroupConfig(c.Key)
	if code != event.CodeNone {
		return "", code, reason
	}
	d := findConfig(groupConfigs(), c.Key)
	d.Rule = s.groupRule(d)
	value, reason = d.Parse(c.Value)
	if reason == "" {
		reason = checkShareConfig(c.Key, value)
	}
	if reason != "" {
		return "", event.CodeInvalidConfig, reason
	}
	return value, event.CodeNone, ""
}

// GroupConfig returns a group's value for a numeric config, or fallback if it has none.
func (im *Image) GroupConfig(groupID, key string, fallback int32) int32 {
	if value, found := valueOf(im.Configs(event.ResourceGroup, groupID), key); found {
		if n, err := strconv.ParseInt(value, 10, 32); err == nil {
			return int32(n)
		}
	}
	return fallback
}

// GroupText is GroupConfig for a config of any type.
func (im *Image) GroupText(groupID, key, fallback string) string {
	if value, found := valueOf(im.Configs(event.ResourceGroup, groupID), key); found {
		return value
	}
	return fallback
}

// DescribeGroup returns all group configs, or those in keys, sorted by name. set holds the group's overrides. A config
// without a default is listed only if it is set.
func (s *Settings) DescribeGroup(set []event.ConfigEntry, keys []string, all bool) (out []event.Config) {
	for _, d := range groupConfigs() {
		var from []event.ConfigSynonym
		if value, found := valueOf(set, d.Name); found {
			from = append(from, event.ConfigSynonym{Key: d.Name, Value: value, Source: event.SourceGroup})
		}
		if d.Broker != "" {
			from = append(from, s.synonyms(d.Broker)...)
		} else if d.Default != "" || d.Type == event.ConfigTypeString {
			from = append(from, event.ConfigSynonym{Key: d.Name, Value: d.Default, Source: event.SourceDefault})
		}
		if len(from) > 0 && (all || slices.Contains(keys, d.Name)) {
			out = append(out, event.Config{
				Key: d.Name, Value: from[0].Value, Source: from[0].Source, Type: d.Type, Doc: d.Doc, Synonyms: from,
			})
		}
	}
	return out
}
