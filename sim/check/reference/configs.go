package reference

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
)

// brokerKeys maps the topic configs that the model knows to their broker-level defaults.
var brokerKeys = map[string]string{
	"max.message.bytes":               "message.max.bytes",
	"message.timestamp.after.max.ms":  "log.message.timestamp.after.max.ms",
	"message.timestamp.before.max.ms": "log.message.timestamp.before.max.ms",
	"message.timestamp.type":          "log.message.timestamp.type",
	"min.insync.replicas":             "min.insync.replicas",
	"flush.ms":                        "log.flush.interval.ms",
	"retention.bytes":                 "log.retention.bytes",
	"retention.ms":                    "log.retention.ms",
	"segment.bytes":                   "log.segment.bytes",
	"segment.ms":                      "log.roll.ms",
}

func override(im *metadata.Image, kind int8, name, key string) (string, bool) {
	return valueIn(im.Configs(kind, name), key)
}

func valueIn(set []event.ConfigEntry, key string) (string, bool) {
	for i := range set {
		if set[i].Key == key {
			return set[i].Value, true
		}
	}
	return "", false
}

// dynamicConfigs holds the dynamic configs that apply to a topic on a broker.
type dynamicConfigs struct{ topic, broker, cluster []event.ConfigEntry }

func configsOf(im *metadata.Image, id event.NodeID, topic string) dynamicConfigs {
	return dynamicConfigs{
		topic:   im.Configs(event.ResourceTopic, topic),
		broker:  im.Configs(event.ResourceBroker, strconv.Itoa(int(id))),
		cluster: im.Configs(event.ResourceBroker, ""),
	}
}

// ofBroker returns the value of a broker config and its source, which is SourceDefault if there is none.
func (c dynamicConfigs) ofBroker(key string) (string, int8) {
	if v, ok := valueIn(c.broker, key); ok {
		return v, event.SourceBroker
	}
	if v, ok := valueIn(c.cluster, key); ok {
		return v, event.SourceAllBrokers
	}
	return "", event.SourceDefault
}

// get is ofBroker for a topic config.
func (c dynamicConfigs) get(key string) (string, int8) {
	if v, ok := valueIn(c.topic, key); ok {
		return v, event.SourceTopic
	}
	if len(c.broker)+len(c.cluster) == 0 {
		return "", event.SourceDefault
	}
	return c.ofBroker(brokerKeys[key])
}

func (c dynamicConfigs) number(key string, otherwise int64) int64 {
	v, source := c.get(key)
	if source == event.SourceDefault {
		return otherwise
	}
	n, _ := strconv.ParseInt(v, 10, 64) // the controller validated it
	return n
}

// limitsOf returns l with the limits that the dynamic configs and the defaults determine.
func limitsOf(
	configs dynamicConfigs, t *metadata.Topic, p *metadata.Partition, l event.TopicLimits,
) event.TopicLimits {
	const week = 7 * 24 * 3_600_000
	number := configs.number
	// The default sizes depend on the store's settings.
	l.MaxMessageBytes = int32(number("max.message.bytes", int64(l.MaxMessageBytes)))
	l.SegmentBytes, l.SegmentMs = number("segment.bytes", l.SegmentBytes), number("segment.ms", week)
	l.RetentionBytes, l.RetentionMs = number("retention.bytes", -1), number("retention.ms", week)
	l.TimestampBefore = number("message.timestamp.before.max.ms", math.MaxInt64)
	l.TimestampAfter = number("message.timestamp.after.max.ms", math.MaxInt64)
	l.MinInsyncReplicas = int32(number("min.insync.replicas", int64(l.MinInsyncReplicas)))
	if len(p.Adding) > 0 {
		l.MinInsyncReplicas = min(l.MinInsyncReplicas, int32(len(p.Replicas)-len(p.Adding)))
	}
	kind, _ := configs.get("message.timestamp.type")
	l.LogAppendTime = kind == "LogAppendTime"
	policy, source := configs.get("cleanup.policy")
	l.Deleted = source == event.SourceDefault || strings.Contains(policy, "delete")
	l.Compacted = strings.Contains(policy, "compact")
	l.Compaction, l.Tier = compactionOf(configs, l.Compaction.DeleteRetentionMs), tierLimitsOf(configs, &l)
	l.Deleted = l.Deleted && !t.IsDeleted() // retention stops in the trash
	return l
}

// compactionOf needs the default of delete.retention.ms, which is a static config of the broker in some runs.
func compactionOf(configs dynamicConfigs, deleteRetentionMs int64) event.CompactionPolicy {
	policy := event.CompactionPolicy{
		MinLagMs:          configs.number("min.compaction.lag.ms", 0),
		MaxLagMs:          configs.number("max.compaction.lag.ms", math.MaxInt64),
		DeleteRetentionMs: configs.number("delete.retention.ms", deleteRetentionMs), MinDirtyPermille: 500,
	}
	if text, source := configs.get("min.cleanable.dirty.ratio"); source != event.SourceDefault {
		ratio, _ := strconv.ParseFloat(text, 64) // the controller validated it
		policy.MinDirtyPermille = int64(math.Round(ratio * 1000))
	}
	return policy
}

func tierLimitsOf(configs dynamicConfigs, total *event.TopicLimits) event.TierLimits {
	if enabled, _ := configs.get(metadata.RemoteEnable); enabled != "true" {
		return event.TierLimits{}
	}
	local := func(key string, otherwise int64) int64 {
		if limit := configs.number(key, -2); limit != -2 {
			return limit
		}
		if !total.Deleted {
			return -1
		}
		return otherwise
	}
	disabled, _ := configs.get(metadata.RemoteCopyDisable)
	return event.TierLimits{
		Enabled: true, CopyDisabled: disabled == "true",
		LocalBytes: local("local.retention.bytes", total.RetentionBytes),
		LocalMs:    local("local.retention.ms", total.RetentionMs),
		LagBytes:   configs.number("remote.copy.lag.bytes", -1), LagMs: configs.number("remote.copy.lag.ms", 0),
	}
}

func (m *Model) checkConfigs(im *metadata.Image, req *event.ConfigResource, got *event.ConfigResourceReply) {
	want := event.CodeNone
	switch {
	case req.Type == event.ResourceTopic && im.TopicNamed(req.Name) == nil:
		want = missingTopicCode(req.Name)
	case req.Type == event.ResourceBroker && req.Name != "" && req.Name != strconv.Itoa(int(m.node.id)):
		want = event.CodeInvalidRequest
	}
	if got.Code != want || got.Type != req.Type || got.Name != req.Name {
		m.failf(property.AdminResponse, "DescribeConfigs of %+v got error %s for %q, expected error %s", *req, got.Code,
			got.Name, want)
	}
	requested := func(key string) bool { return req.All || req.Keys == nil || slices.Contains(req.Keys, key) }
	for _, set := range im.Configs(req.Type, req.Name) {
		if want == event.CodeNone && requested(set.Key) &&
			!slices.ContainsFunc(got.Configs, func(c event.Config) bool { return c.Key == set.Key }) {
			m.failf(property.AdminResponse, "DescribeConfigs of %+v omits %s", *req, set.Key)
		}
	}
	for i := range got.Configs {
		c := &got.Configs[i]
		value, source := configsOf(im, m.node.id, "").ofBroker(c.Key)
		if req.Type == event.ResourceTopic {
			value, source = configsOf(im, m.node.id, req.Name).get(c.Key)
			source = reportedSource(im, req.Name, c.Key, source)
		} else if req.Name == "" {
			value, _ = override(im, event.ResourceBroker, "", c.Key)
			source = event.SourceAllBrokers
		}
		ok := c.Value == value && c.Source == source && len(c.Synonyms) > 0 && c.Synonyms[0].Value == value
		if source == event.SourceDefault {
			ok = c.Source >= event.SourceStaticBroker || req.Type == event.ResourceTopic && brokerKeys[c.Key] == ""
		}
		if !ok || !requested(c.Key) {
			m.failf(property.AdminResponse,
				"DescribeConfigs of %+v got %s=%q from source %d with synonyms %v, expected %q from source %d",
				*req, c.Key, c.Value, c.Source, c.Synonyms, value, source)
		}
	}
}

// reportedSource returns the source that DescribeConfigs gives for a topic's key. An override that no user has set
// counts as a default of the cluster, and the list of those as a plain default.
func reportedSource(im *metadata.Image, topic, key string, actual int8) int8 {
	list, _ := override(im, event.ResourceTopic, topic, metadata.ImplicitConfigs)
	switch {
	case key == metadata.ImplicitConfigs:
		return event.SourceDefault
	case slices.Contains(strings.Split(list, ","), key):
		return event.SourceAllBrokers
	}
	return actual
}
