package admin

import (
	"cmp"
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

// Settings are the configs of a resource as a broker describes them.
type Settings struct {
	Err     error
	Configs []kmsg.DescribeConfigsResponseResourceConfig
}

// ConfigQuery selects the configs that Visit describes.
type ConfigQuery struct {
	Type      kmsg.ConfigResourceType // 0 for topics
	Keys      []string                // nil for all
	Inherited bool                    // Settings.After needs this to remove a config, or to change a default
}

// Visit calls visit once for each of the named resources, and holds only one batch of them in memory.
func (q ConfigQuery) Visit(ctx context.Context, cl kmsg.Requestor, names []string, visit func(string, Settings)) error {
	const perRequest = 200
	for names := range slices.Chunk(names, perRequest) {
		req := &kmsg.DescribeConfigsRequest{IncludeSynonyms: q.Inherited}
		for _, name := range names {
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
				ResourceType: cmp.Or(q.Type, kmsg.ConfigResourceTypeTopic), ResourceName: name, ConfigNames: q.Keys,
			})
		}
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return err
		}
		if len(resp.Resources) != len(names) {
			return fmt.Errorf("the response to DescribeConfigs has %d of %d results", len(resp.Resources), len(names))
		}
		for _, r := range resp.Resources {
			visit(r.ResourceName, Settings{ResponseError(r.ErrorCode, r.ErrorMessage), r.Configs})
		}
	}
	return nil
}

// Read describes one resource.
func (q ConfigQuery) Read(ctx context.Context, cl kmsg.Requestor, name string) (s Settings, err error) {
	err = q.Visit(ctx, cl, []string{name}, func(_ string, found Settings) { s = found })
	return s, cmp.Or(err, s.Err)
}

// TopicConfigs returns the effective configs of a topic.
func TopicConfigs(ctx context.Context, cl Client, topic string) (map[string]string, error) {
	s, err := ConfigQuery{}.Read(ctx, cl, topic)
	return s.After(nil, nil), err
}

// DynamicConfigs returns the configs that the cluster stores for all brokers. A secret one is empty.
func DynamicConfigs(ctx context.Context, cl Client) (map[string]string, error) {
	s, err := ConfigQuery{Type: kmsg.ConfigResourceTypeBroker}.Read(ctx, cl, "")
	if err != nil {
		return nil, err
	}
	return s.After(nil, nil), nil
}

// Value returns the value that is in effect for a config.
func (s Settings) Value(key string) string {
	for i := range s.Configs {
		if s.Configs[i].Name == key {
			return message(s.Configs[i].Value)
		}
	}
	return ""
}

// Overrides returns the configs that the topic does not inherit, and the keys of those that no user has set.
func (s Settings) Overrides() (configs map[string]string, implicit []string) {
	configs, implicit = map[string]string{}, strings.Split(s.Value(metadata.ImplicitConfigs), ",")
	for i := range s.Configs {
		c := &s.Configs[i]
		isSet := c.Source == kmsg.ConfigSourceDynamicTopicConfig || slices.Contains(implicit, c.Name)
		if isSet && !c.IsSensitive && c.Name != metadata.OriginConfig {
			configs[c.Name] = message(c.Value)
		}
	}
	return configs, implicit
}

// After returns the values that are in effect once some configs of the topic, and some of all brokers, have been set or
// removed.
func (s Settings) After(own, defaults []kadm.AlterConfig) map[string]string {
	values, _ := s.Overrides()
	for i := range s.Configs {
		c := &s.Configs[i]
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
			source := SourceOf(s.Source)
			if s.Name == key && source != SourceTopic && source != SourceDefault && !isRemoved {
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
