package world

import (
	"math"
	"strconv"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/compact"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/workload"
)

// configureCleaner applies the plan's cleaner configs, if any. Without background, compaction is off.
func configureCleaner(c *broker.Config, cleaner *fault.Cleaner, background bool) {
	set := func(key string, value int64) {
		c.Configs = append(c.Configs, event.ConfigEntry{Key: key, Value: strconv.FormatInt(value, 10)})
	}
	c.NewCodec = func() compact.Codec { return workload.Recompressor{Codec: kafka.NewCodec(kafka.Limits{})} }
	switch {
	case !background:
		set("log.cleaner.backoff.ms", math.MaxInt64)
	case cleaner != nil:
		set("log.cleaner.backoff.ms", cleaner.BackoffMs)
		set("log.cleaner.dedupe.buffer.size", cleaner.MapBytes)
		set("log.cleaner.io.max.bytes.per.second", cleaner.Rate)
	}
}

// noteRewritten records how far the logs of n are compacted.
func (n *node) noteRewritten() {
	for held := range n.w.Replicas(n.id) {
		if end := held.Log.Compaction().Rewritten; end > 0 {
			n.w.rewritten[held.TP] = max(n.w.rewritten[held.TP], end)
		}
	}
}

// Rewritten returns the offset below which some replica has compacted tp, or 0.
func (w *World) Rewritten(tp event.TP) int64 { return w.rewritten[tp] }

// wasCompacted reports whether some replica has compacted the batch of p at offset. The batch was then committed, and
// a retry may be acknowledged by replicas that never held its records.
func (w *World) wasCompacted(n *node, p *event.ProducePartition, offset int64) bool {
	tp := event.TP{Topic: p.ID, Partition: p.Partition}
	if t := n.broker.Image().TopicNamed(p.Name); p.ID.IsZero() && t != nil {
		tp.Topic = t.ID
	}
	return offset < w.rewritten[tp]
}
