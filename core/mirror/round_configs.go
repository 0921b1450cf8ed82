package mirror

import (
	"strconv"

	"github.com/highwater-log/highwater/core/clusterstate"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// Topic configs that a mirror treats specially, besides those that core/metadata names.
const (
	maxMessageBytesConfig     = "max.message.bytes"
	localRetentionBytesConfig = "local.retention.bytes"
	localRetentionMsConfig    = "local.retention.ms"

	// sameAsTotalRetention is the value of a local retention config that sets no limit of its own.
	sameAsTotalRetention = "-2"
)

// configSync compares the configs of a topic at the source with those of its copy, which may not exist yet.
type configSync struct {
	round    *round
	topic    string
	source   []event.Config    // the effective configs at the source
	defaults map[string]string // this cluster's default of each topic config
	implicit []string          // the overrides that the copy needs only because the source has other defaults
}

// sourceConfig returns a config of the source, or the zero value.
func (c *configSync) sourceConfig(key string) event.Config {
	for _, config := range c.source {
		if config.Key == key {
			return config
		}
	}
	return event.Config{}
}

// sourceValue returns the value of a config at the source, or "".
func (c *configSync) sourceValue(key string) string { return c.sourceConfig(key).Value }

// override returns the value that is set on the copy, if there is one.
func (c *configSync) override(key string) (value string, isSet bool) {
	for _, entry := range c.round.manager.image.Configs(event.ResourceTopic, c.topic) {
		if entry.Key == key {
			return entry.Value, true
		}
	}
	return "", false
}

// describesCluster reports whether a topic config describes the cluster rather than the records.
func describesCluster(key string) bool {
	return clusterstate.IsPolicy(key) || clusterstate.IsTemporary(key) || key == metadata.OriginConfig ||
		key == metadata.ImplicitConfigs
}

// changes returns the changes that give the copy the effective configs of its source. It adds a note to the round for
// each value that it cannot copy.
func (c *configSync) changes() (ops []event.ConfigOp) {
	for _, config := range c.source {
		if op, needed := c.changeFor(config); needed {
			ops = append(ops, op)
		}
	}
	ops = append(ops, c.tierChanges()...)
	return append(ops, c.implicitChange(len(ops) > 0)...)
}

// implicitChange returns the change of metadata.ImplicitConfigs, if one is needed. It must accompany any other change,
// which would otherwise count as a user's.
func (c *configSync) implicitChange(withOthers bool) []event.ConfigOp {
	current := metadata.ImplicitKeys(c.round.manager.image.Configs(event.ResourceTopic, c.topic))
	for _, key := range current {
		if describesCluster(key) {
			c.implicit = append(c.implicit, key)
		}
	}
	list := metadata.ImplicitList(c.implicit)
	switch {
	case list == "" && len(current) > 0:
		return []event.ConfigOp{{Op: event.ConfigDelete, Key: metadata.ImplicitConfigs}}
	case list != "" && (withOthers || list != metadata.ImplicitList(current)):
		return []event.ConfigOp{{Key: metadata.ImplicitConfigs, Value: list}}
	}
	return nil
}

// changeFor returns the change that copies one config, if one is needed. A default of the source is copied too if this
// cluster has another, because a shorter retention here would delete records.
func (c *configSync) changeFor(config event.Config) (op event.ConfigOp, needed bool) {
	key, value := config.Key, config.Value
	setAtSource := config.Source == event.SourceTopic
	localDefault, known := c.defaults[key]
	unknownDefault := !known && !setAtSource // No operator has chosen it, so its absence is not worth a note.
	if describesCluster(key) || unknownDefault {
		return op, false
	}

	if key == maxMessageBytesConfig {
		value = c.limitBatchSize(value)
	}
	if !known || value != localDefault {
		entry := event.ConfigEntry{Key: key, Value: value}
		normalized, code, reason := metadata.ParseTopicConfig(entry, c.round.manager.settings)
		if code != event.CodeNone {
			c.round.addNote("topic %s: %s is not copied: %s", c.topic, key, reason)
			return op, false
		}
		value = normalized
	}

	current, isSet := c.override(key)
	if !setAtSource && value != localDefault {
		c.implicit = append(c.implicit, key)
	}
	if setAtSource || value != localDefault {
		return event.ConfigOp{Key: key, Value: value}, !isSet || current != value
	}
	return event.ConfigOp{Op: event.ConfigDelete, Key: key}, isSet
}

// limitBatchSize returns the value of max.message.bytes that is closest to the source's. With the default instead,
// producers would fail after a promotion.
func (c *configSync) limitBatchSize(value string) string {
	limit := c.round.manager.settings.LargestBatch()
	if n, err := strconv.ParseInt(value, 10, 64); err != nil || n <= limit {
		return value
	}
	c.round.addNote("topic %s: %s is %d here, the highest possible value, instead of %s",
		c.topic, maxMessageBytesConfig, limit, value)
	return strconv.FormatInt(limit, 10)
}

// tierChanges returns the changes that tier the copy of a tiered topic, whose history may not fit on local disks. They
// are only initial values: once the copy has remote.storage.enable, its tiered storage configs are the operator's.
func (c *configSync) tierChanges() (ops []event.ConfigOp) {
	_, decided := c.override(metadata.RemoteEnable)
	if decided || c.sourceValue(metadata.RemoteEnable) != "true" {
		return nil
	}
	if c.round.manager.settings.String(metadata.RemoteURL) == "" {
		c.round.addNote("topic %s is tiered at the source, but all of it is on local disks here: "+
			"this cluster has no %s", c.topic, metadata.RemoteURL)
		return nil
	}

	for _, key := range [...]string{localRetentionBytesConfig, localRetentionMsConfig} {
		value := c.sourceValue(key)
		_, isSet := c.override(key)
		limitedAtSource := value != "" && value != sameAsTotalRetention
		chosenHere := isSet || c.defaults[key] != sameAsTotalRetention
		if !limitedAtSource || chosenHere {
			continue
		}
		ops = append(ops, event.ConfigOp{Key: key, Value: value})
		if c.sourceConfig(key).Source != event.SourceTopic {
			c.implicit = append(c.implicit, key)
		}
	}
	return append(ops, event.ConfigOp{Key: metadata.RemoteEnable, Value: "true"})
}
