package world

import (
	"math"
	"slices"
	"strconv"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/sim/fault"
)

// converter is shared by all brokers of a run. It remembers the compressions that they have used.
type converter struct {
	codec *kafka.Converter
	used  map[uint32][]event.Compression // by checksum of the original batch; never iterated
}

func (w *World) newConverter() shard.Converter { return &w.converter }

// Convert implements shard.Converter.
func (c *converter) Convert(b record.Batch, to event.Compression, limit int) (record.Batch, error) {
	if c.codec == nil {
		c.codec, c.used = kafka.NewConverter(), map[uint32][]event.Compression{}
	}
	if key := record.Checksum(b[stampedBytes:]); !slices.Contains(c.used[key], to) {
		c.used[key] = append(c.used[key], to)
	}
	return c.codec.Convert(b, to, limit)
}

// holdsBatch is isDurable for a producer's batch, which may be stored with another codec. It tries the converted
// form first, because a failing search is very slow.
func (n *node) holdsBatch(tp event.TP, offset int64, b record.Batch) bool {
	c := &n.w.converter
	return slices.ContainsFunc(c.used[record.Checksum(b[stampedBytes:])], func(to event.Compression) bool {
		stored, err := c.Convert(b, to, math.MaxInt32)
		return err == nil && n.isDurable(tp, offset, stored[stampedBytes:])
	}) || n.isDurable(tp, offset, b[stampedBytes:])
}

// configurePolicies applies the choices of fault.DrawPolicies.
func configurePolicies(c *broker.Config, h *fault.Header) {
	for i := range c.Shards {
		c.Shards[i].LargestBatch = h.Store.LargestBatch
	}
	throttle := func(key string, rate int64) {
		if rate > 0 {
			c.Configs = append(c.Configs, event.ConfigEntry{Key: key, Value: strconv.FormatInt(rate, 10)})
		}
	}
	throttle(metadata.LeaderThrottledRate, h.LeaderRate)
	throttle(metadata.FollowerThrottledRate, h.FollowerRate)
}

// noteUncleanElections records the partitions that are due for an automatic unclean election: their topic allows one,
// and they have an active replica but no leader. Until then, all guarantees apply to them.
func (w *World) noteUncleanElections() {
	for i := range w.plan.Header.Topics {
		topic := &w.plan.Header.Topics[i]
		for node := 0; topic.Unclean && node < len(w.nodes); node++ {
			im := w.Image(node)
			if im == nil || im.TopicNamed(topic.Name) == nil {
				continue
			}
			t, active := im.TopicNamed(topic.Name), func(n event.NodeID) bool {
				b := im.Broker(n)
				return b != nil && !b.Fenced && !b.InControlledShutdown
			}
			for p := range t.Partitions() {
				tp := event.TP{Topic: t.ID, Partition: p.Number}
				if p.Leader == metadata.NoLeader && slices.ContainsFunc(p.Replicas, active) && !w.UncleanElected(tp) {
					w.autoElected = append(w.autoElected, tp)
				}
			}
		}
	}
}
