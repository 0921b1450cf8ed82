package metadata

import (
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// ImplicitConfigs is the topic config that lists those of the topic's overrides that no user has set, such as a default
// of the cluster from which it was mirrored or restored. Tools that manage topics remove every config whose source is
// the topic unless their definition has it, so DescribeConfigs reports these as defaults. The list has no effect on the
// values.
const ImplicitConfigs = "implicit.configs"

func implicitConfigsDef() *ConfigDef {
	return &ConfigDef{
		Name: ImplicitConfigs, Type: event.ConfigTypeList,
		Doc: "Configs that Highwater has set for this topic. Setting or deleting one removes it from the list.",
	}
}

// ImplicitKeys returns the keys that ImplicitConfigs lists among a topic's overrides.
func ImplicitKeys(set []event.ConfigEntry) []string {
	list, _ := valueOf(set, ImplicitConfigs)
	if list == "" {
		return nil
	}
	return strings.Split(list, ",")
}

// ImplicitList returns the value of ImplicitConfigs for keys, which may be in any order and repeat.
func ImplicitList(keys []string) string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(keys))), ",")
}
