package config

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// Value returns the value in effect of a key of the server or the core, in canonical form. It does not see dynamic
// changes, or convert from a key with another unit. It panics if the key is not in Keys.
func (c *Config) Value(key string) string {
	if value, found := c.adjusted[key]; found {
		return value
	}
	if value, found := c.values[key]; found {
		return value
	}
	k, err := Find(key)
	if err != nil {
		panic(err)
	}
	return k.Default
}

// Int64 is Value for a numeric key.
func (c *Config) Int64(key string) int64 {
	n, err := strconv.ParseInt(c.Value(key), 10, 64)
	if err != nil {
		panic(fmt.Errorf("%s is not a numeric key: %w", key, err))
	}
	return n
}

// Adjust records that the broker uses another value than the one that is set, or than the default, so that
// DescribeConfigs reports it. The value is a string, an integer or a boolean. The core uses the adjusted values of its
// keys. For a key of the server, the caller also changes the field or whatever else the server reads.
func (c *Config) Adjust(key string, value any) {
	adjusted := make(map[string]string)
	maps.Copy(adjusted, c.adjusted)
	adjusted[key] = fmt.Sprint(value)
	c.adjusted = adjusted
}

// Effective returns the configuration for the core, with the values in effect after FitMemory and Adjust. set has the
// core's keys that are set. server has the adjusted defaults of its other keys, and describes every key of the server,
// including those that are set for a single listener.
func (c *Config) Effective() (set []event.ConfigEntry, server metadata.ServerConfigs) {
	for _, k := range keyTable() {
		_, given := c.values[k.Name]
		_, adjusted := c.adjusted[k.Name]
		switch {
		case k.core == nil:
			server.Described = append(server.Described, c.describe(&k, k.Name))
		case given:
			set = append(set, event.ConfigEntry{Key: k.Name, Value: c.Value(k.Name)})
		case adjusted:
			server.Defaults = append(server.Defaults, event.ConfigEntry{Key: k.Name, Value: c.Value(k.Name)})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(c.values)) {
		for _, k := range prefixedKeys() {
			if isPerListener(name) && strings.HasSuffix(name, "."+k.Name) {
				server.Described = append(server.Described, c.describe(&k, name))
			}
		}
	}
	id := server.Described[slices.IndexFunc(server.Described, func(d event.Config) bool { return d.Key == NodeID })]
	id.Key = "broker.id" // Tools ask for the older name, which Kafka reports too.
	server.Described = append(server.Described, id)
	server.Unimplemented = func(key string) string {
		if k := kafkaKeyOf(key); k != nil {
			return k.reason
		}
		return ""
	}
	return set, server
}

// describe returns the entry of DescribeConfigs for a key of the server. name is k.Name, possibly with the prefix of a
// listener.
func (c *Config) describe(k *Key, name string) event.Config {
	// The operator's name for the inter-broker listener replaces the one that normalize gave it.
	s := renameListener(Setting{Key: name, Value: c.Value(name)}, event.PeerListener,
		strings.ToUpper(c.Value(ControllerListeners)))
	d := event.Config{
		Key: s.Key, Value: s.Value, Source: event.SourceDefault, Type: k.configType(), ReadOnly: true, Doc: k.Doc,
	}
	if _, given := c.values[name]; given {
		d.Source = event.SourceStaticBroker
	}
	d.Synonyms = []event.ConfigSynonym{{Key: d.Key, Value: d.Value, Source: d.Source}}
	if general, given := c.values[k.Name]; given && name != k.Name {
		d.Synonyms = append(d.Synonyms,
			event.ConfigSynonym{Key: k.Name, Value: general, Source: event.SourceStaticBroker})
	}
	if d.Source != event.SourceDefault {
		d.Synonyms = append(d.Synonyms, event.ConfigSynonym{Key: k.Name, Value: k.Default, Source: event.SourceDefault})
	}
	if d.Type == event.ConfigTypePassword {
		return metadata.Redacted(d)
	}
	return d
}

// configType returns the type that DescribeConfigs reports for a key of the server.
func (k *Key) configType() int8 {
	switch {
	case k.reportAs != 0:
		return k.reportAs
	case k.Type == "boolean":
		return event.ConfigTypeBoolean
	case k.Type == "int", k.Type == "seconds":
		return event.ConfigTypeInt
	case k.Type == "milliseconds", strings.HasPrefix(k.Type, "bytes"):
		return event.ConfigTypeLong
	case strings.HasPrefix(k.Type, "list"):
		return event.ConfigTypeList
	}
	return event.ConfigTypeString
}

// canonical returns a valid value of a key of the server as Kafka's clients expect it: a number without a unit, a
// list without spaces, and a boolean in lower case.
func (k *Key) canonical(text string) string {
	switch k.configType() {
	case event.ConfigTypeBoolean:
		return strings.ToLower(text)
	case event.ConfigTypeList:
		return strings.Join(splitList(text), ",")
	case event.ConfigTypeInt, event.ConfigTypeLong:
		var n int64
		if parseInt(&n, text, math.MinInt64, math.MaxInt64) == nil || parseBytes(&n, text, 0, math.MaxInt64) == nil {
			return strconv.FormatInt(n, 10)
		}
	}
	return text
}

// adjustToTopology records the values that resolveTopology has derived from other keys.
func (c *Config) adjustToTopology() {
	listeners, roles := slices.Clone(c.Listen), c.Roles
	if len(c.Quorum) > 0 {
		peer, _ := c.PeerAddresses()
		listeners = append(listeners, Listener{peer, event.PeerListener})
	}
	var voters []string
	votes := len(c.Quorum) == 0 // a standalone broker is its own controller
	for _, v := range c.Quorum {
		voters = append(voters, fmt.Sprintf("%d@%s", v.Node, v.Address))
		votes = votes || v.Node == event.NodeID(c.NodeID)
	}
	if len(roles) == 0 {
		roles = []string{"broker"}
		if votes {
			roles = append(roles, "controller")
		}
	}
	c.Adjust(Listeners, URLs(listeners))
	c.Adjust(Quorum, strings.Join(voters, ","))
	c.Adjust(Roles, strings.Join(roles, ","))
	c.Adjust(HTTPAPIEnable, c.ServesHTTPAPI())
	if _, given := c.values[metadata.DefaultReplicas]; !given && c.DefaultReplicas() > 0 {
		c.Adjust(metadata.DefaultReplicas, c.DefaultReplicas())
	}
}
