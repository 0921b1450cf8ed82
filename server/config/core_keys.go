package config

import (
	"errors"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// withCoreKeys adds the keys that the core defines and validates, unless keys has them, and marks the dynamic ones.
func withCoreKeys(keys []Key) []Key {
	for i := range keys {
		keys[i].Restart = true
	}
	for _, d := range metadata.BrokerConfigs() {
		if i := slices.IndexFunc(keys, func(k Key) bool { return k.Name == d.Name }); i >= 0 {
			keys[i].Restart = d.Static
			continue
		}
		k := Key{Name: d.Name, Type: typeName(&d), Default: d.Default, Doc: d.Doc, Restart: d.Static}
		if d.Name != metadata.MaxGroupsConfig && d.Name != metadata.MaxTransactionalIDsConfig &&
			!strings.HasPrefix(d.Name, "remote.storage.") {
			k.Kafka = d.Name
		}
		k.ignored, k.set = d.Ignored(), func(c *Config, v string) error {
			if _, reason := d.Parse(v); reason != "" {
				return errors.New(reason)
			}
			if c.Core == nil {
				c.Core = map[string]string{}
			}
			c.Core[d.Name] = v
			return nil
		}
		keys = append(keys, k)
	}
	return keys
}

func typeName(d *metadata.ConfigDef) string {
	choices := strings.Join(d.Rule.OneOf, ", ")
	switch d.Type {
	case event.ConfigTypeBoolean:
		return "boolean"
	case event.ConfigTypeInt, event.ConfigTypeShort, event.ConfigTypeLong:
		return "int"
	case event.ConfigTypeDouble:
		return "ratio"
	case event.ConfigTypeList:
		return strings.TrimSuffix("list of "+choices, " of ")
	}
	if choices == "" {
		return "string"
	}
	return choices
}
