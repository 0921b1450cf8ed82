package controller

import (
	"cmp"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// autoCreatedTopic returns the definition with which a topic is created on demand.
func (c *Controller) autoCreatedTopic(im *metadata.Image, name string) event.CreateTopic {
	if name != metadata.OffsetsTopic {
		return event.CreateTopic{Name: name, Partitions: -1, Replicas: -1}
	}
	s := c.cfg.Settings
	// Voters that have not registered yet count, so that a starting cluster does not get too few replicas.
	replicas := cmp.Or(int(s.Int32("offsets.topic.replication.factor")), min(3, max(im.BrokerCount(), c.cfg.Voters)))
	return event.CreateTopic{
		Name: name, Partitions: s.Int32("offsets.topic.num.partitions"), Replicas: int16(replicas),
		Configs: []event.ConfigEntry{
			{Key: "compression.type", Value: "producer"},
			{Key: "segment.bytes", Value: s.String("offsets.topic.segment.bytes")},
		},
	}
}
