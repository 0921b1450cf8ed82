package config

import (
	"errors"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// groupKeys returns the keys of the coordinators, which the core defines and validates.
func groupKeys() []Key {
	var keys []Key
	for _, d := range metadata.CoordinatorConfigs() {
		k := Key{Name: d.Name, Type: "int", Default: d.Default, Doc: d.Doc}
		switch {
		case d.Rule.OneOf != nil:
			k.Type = strings.Join(d.Rule.OneOf, ", ")
		case d.Type == event.ConfigTypeBoolean:
			k.Type = "bool"
		case d.Type == event.ConfigTypeString:
			k.Type = "string"
		}
		if d.Name != metadata.MaxGroupsConfig && d.Name != metadata.MaxTransactionalIDsConfig {
			k.Kafka = d.Name
		}
		k.set = func(c *Config, v string) error {
			if _, reason := d.Parse(v); reason != "" {
				return errors.New(reason)
			}
			if c.Groups == nil {
				c.Groups = map[string]string{}
			}
			c.Groups[d.Name] = v
			return nil
		}
		keys = append(keys, k)
	}
	return keys
}
