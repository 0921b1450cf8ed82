package world

import (
	"math"

	"github.com/highwater-log/highwater/core/compact"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/sim/workload"
)

// compactionFeature configures the cleaner.
type compactionFeature struct{ featureDefaults }

func (*compactionFeature) configure(c *brokerSetup) {
	c.NewCodec = func() compact.Codec { return workload.Recompressor{Codec: kafka.NewCodec(kafka.Limits{})} }
	switch cleaner := c.header.Cleaner; {
	case !c.background:
		c.setInt("log.cleaner.backoff.ms", math.MaxInt64)
	case cleaner != nil:
		c.setInt("log.cleaner.backoff.ms", cleaner.BackoffMs)
		c.setInt("log.cleaner.dedupe.buffer.size", cleaner.MapBytes)
		c.setInt("log.cleaner.io.max.bytes.per.second", cleaner.Rate)
	}
}

// wasCompacted reports whether some replica has compacted the batch of p at offset. The batch was then committed, and
// a retry may be acknowledged by replicas that never held its records.
func (w *World) wasCompacted(n *node, p *event.ProducePartition, offset int64) bool {
	tp := event.TP{Topic: p.ID, Partition: p.Partition}
	if t := n.broker.Image().TopicNamed(p.Name); p.ID.IsZero() && t != nil {
		tp.Topic = t.ID
	}
	return offset < w.Rewritten(tp)
}
