package controller

import (
	"cmp"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// autoCreatedTopic returns the definition with which a topic is created on demand.
func (c *Controller) autoCreatedTopic(im *metadata.Image, name string) event.CreateTopic {
	if name == metadata.SchemasTopic {
		return im.SchemasTopicDefinition(c.cfg.Voters)
	}
	if !metadata.IsCoordinatorTopic(name) {
		return event.CreateTopic{Name: name, Partitions: -1, Replicas: -1}
	}
	s, prefix := c.cfg.Settings, metadata.TopicConfigPrefix(name)
	replicas := cmp.Or(int(s.Int32(prefix+metadata.SuffixReplicationFactor)), im.InternalReplicas(c.cfg.Voters))
	topic := event.CreateTopic{
		Name: name, Partitions: s.Int32(prefix + metadata.SuffixPartitions), Replicas: int16(replicas),
		Configs: []event.ConfigEntry{
			{Key: "cleanup.policy", Value: "compact"},
			{Key: "compression.type", Value: "producer"},
			{Key: "segment.bytes", Value: s.String(prefix + metadata.SuffixSegmentBytes)},
		},
	}
	if name == metadata.TransactionsTopic && s.Int32(prefix+metadata.SuffixMinISR) > 0 {
		minISR := event.ConfigEntry{Key: metadata.MinInsyncReplicas, Value: s.String(prefix + metadata.SuffixMinISR)}
		topic.Configs = append(topic.Configs, minISR)
	}
	return topic
}
