package admin

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// ErrWouldExpire is wrapped by the error of a restore whose records retention could delete as soon as they are back.
var ErrWouldExpire = errors.New("retention could delete restored records at once")

// RemoveObsoleteConfigs deletes the keys that this release cannot set on a resource of the given type from configs that
// another release has stored. It returns them as KEY=VALUE, in order.
func RemoveObsoleteConfigs(resource int8, configs map[string]string) (removed []string) {
	for _, key := range slices.Sorted(maps.Keys(configs)) {
		if !isSettable(resource, key) {
			removed = append(removed, key+"="+configs[key])
			delete(configs, key)
		}
	}
	if list, found := configs[metadata.ImplicitConfigs]; found && len(removed) > 0 {
		keys := metadata.ImplicitKeys([]event.ConfigEntry{{Key: metadata.ImplicitConfigs, Value: list}})
		keys = slices.DeleteFunc(keys, func(key string) bool { return !isSettable(resource, key) })
		configs[metadata.ImplicitConfigs] = metadata.ImplicitList(keys)
	}
	return removed
}

func isSettable(resource int8, key string) bool {
	known := metadata.KnownTopicConfig
	switch resource {
	case event.ResourceGroup:
		known = metadata.KnownGroupConfig
	case event.ResourceClientMetrics:
		known = metadata.KnownClientMetricsConfig
	case event.ResourceBroker:
		return strings.HasPrefix(key, metadata.ListenerPrefix) || slices.ContainsFunc(metadata.BrokerConfigs(),
			func(d metadata.ConfigDef) bool { return d.Name == key && !d.Static })
	}
	code, _ := known(key)
	return code == event.CodeNone
}
