package admin

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/metadata"
)

// TopicSettings are the configs of a topic as a broker describes them.
type TopicSettings struct {
	Err     error
	configs []kmsg.DescribeConfigsResponseResourceConfig
}

// VisitTopicSettings calls visit once for each of the topics, and holds only one batch of them in memory.
// TopicSettings.After needs withInherited to remove a config, or to change a default.
func VisitTopicSettings(
	ctx context.Context, cl kmsg.Requestor, topics []string, withInherited bool, visit func(string, TopicSettings),
) error {
	const perRequest = 200
	for names := range slices.Chunk(topics, perRequest) {
		req := &kmsg.DescribeConfigsRequest{IncludeSynonyms: withInherited}
		for _, name := range names {
			req.Resources = append(req.Resources,
				kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name})
		}
		resp, err := req.RequestWith(ctx, cl)
		if err == nil && len(resp.Resources) != len(names) {
			err = fmt.Errorf("the response has %d of %d topics", len(resp.Resources), len(names))
		}
		if err != nil {
			return fmt.Errorf("describe the configs of topics: %w", err)
		}
		for _, r := range resp.Resources {
			visit(r.ResourceName, TopicSettings{ResponseError(r.ErrorCode, r.ErrorMessage), r.Configs})
		}
	}
	return nil
}

// Value returns the value that is in effect for a config.
func (s TopicSettings) Value(key string) string {
	for i := range s.configs {
		if s.configs[i].Name == key {
			return message(s.configs[i].Value)
		}
	}
	return ""
}

// Overrides returns the configs that the topic does not inherit, and the keys of those that no user has set.
func (s TopicSettings) Overrides() (configs map[string]string, implicit []string) {
	configs, implicit = map[string]string{}, strings.Split(s.Value(metadata.ImplicitConfigs), ",")
	for i := range s.configs {
		c := &s.configs[i]
		isSet := c.Source == kmsg.ConfigSourceDynamicTopicConfig || slices.Contains(implicit, c.Name)
		if isSet && !c.IsSensitive && c.Name != metadata.OriginConfig {
			configs[c.Name] = message(c.Value)
		}
	}
	return configs, implicit
}

// After returns the values that are in effect once some configs of the topic, and some of all brokers, have been set or
// removed.
func (s TopicSettings) After(own, defaults []kadm.AlterConfig) map[string]string {
	values, _ := s.Overrides()
	for i := range s.configs {
		c := &s.configs[i]
		_, isSet := values[c.Name]
		switch change := findChange(own, c.Name); {
		case change != nil && change.Op == kadm.SetConfig:
			values[c.Name] = strings.TrimSpace(message(change.Value))
		case change != nil, !isSet && len(defaults) > 0:
			values[c.Name] = inherited(c, defaults)
		default:
			values[c.Name] = message(c.Value)
		}
	}
	return values
}

func findChange(changes []kadm.AlterConfig, key string) *kadm.AlterConfig {
	if i := slices.IndexFunc(changes, func(c kadm.AlterConfig) bool { return c.Name == key }); i >= 0 {
		return &changes[i]
	}
	return nil
}

var topicConfigs = metadata.TopicConfigs()

// inherited returns the value that c has without an override of its topic, after some changes to the configs of all
// brokers. Those count even if the responding broker overrides them, because the others may not.
func inherited(c *kmsg.DescribeConfigsResponseResourceConfig, defaults []kadm.AlterConfig) string {
	i := slices.IndexFunc(topicConfigs, func(d metadata.ConfigDef) bool { return d.Name == c.Name })
	if i < 0 {
		return message(c.Value)
	}
	keys := []string{topicConfigs[i].Broker}
	if c.Name == "retention.ms" {
		keys = metadata.RetentionTimeConfigs()
	}
	for _, key := range keys {
		change := findChange(defaults, key)
		if change != nil && change.Op == kadm.SetConfig {
			return inMilliseconds(key, message(change.Value))
		}
		for _, s := range c.ConfigSynonyms {
			isRemoved := change != nil && s.Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig
			if source := SourceOf(s.Source); s.Name == key && source != SourceTopic && source != SourceDefault && !isRemoved {
				return inMilliseconds(key, message(s.Value))
			}
		}
	}
	return topicConfigs[i].Default
}

// inMilliseconds converts the value of a config in minutes or hours, and returns others unchanged.
func inMilliseconds(key, value string) string {
	unit := map[string]int64{".minutes": 60_000, ".hours": 3_600_000}[path.Ext(key)]
	if n, err := strconv.ParseInt(value, 10, 32); err == nil && unit > 0 && n > 0 {
		return strconv.FormatInt(n*unit, 10)
	}
	return value
}
