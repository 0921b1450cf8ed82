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
	replicas := cmp.Or(int(s.Int32(prefix+"replication.factor")), im.InternalReplicas(c.cfg.Voters))
	topic := event.CreateTopic{
		Name: name, Partitions: s.Int32(prefix + "num.partitions"), Replicas: int16(replicas),
		Configs: []event.ConfigEntry{
			{Key: "cleanup.policy", Value: "compact"},
			{Key: "compression.type", Value: "producer"},
			{Key: "segment.bytes", Value: s.String(prefix + "segment.bytes")},
		},
	}
	if name == metadata.TransactionsTopic && s.Int32(prefix+"min.isr") > 0 {
		minISR := event.ConfigEntry{Key: "min.insync.replicas", Value: s.String(prefix + "min.isr")}
		topic.Configs = append(topic.Configs, minISR)
	}
	return topic
}
