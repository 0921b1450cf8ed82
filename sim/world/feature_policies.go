package world

import (
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/net/kafka"
)

// policyFeature supports the topic policies: codecs, oversized batches and throttles.
type policyFeature struct {
	featureDefaults
	converter converter
}

// converter serves all brokers of a run. It remembers the compressions that they have used.
type converter struct {
	codec *kafka.Converter
	used  map[uint32][]event.Compression // by checksum of the original batch; never iterated
}

func (w *World) newConverter() shard.Converter { return &featureOf[*policyFeature](w).converter }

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
	c := &featureOf[*policyFeature](n.w).converter
	if len(c.used) == 0 {
		return n.isDurable(tp, offset, b[stampedBytes:])
	}
	return slices.ContainsFunc(c.used[record.Checksum(b[stampedBytes:])], func(to event.Compression) bool {
		stored, err := c.Convert(b, to, math.MaxInt32)
		return err == nil && n.isDurable(tp, offset, stored[stampedBytes:])
	}) || n.isDurable(tp, offset, b[stampedBytes:])
}

// configure applies the choices of fault.DrawPolicies.
func (*policyFeature) configure(c *brokerSetup) {
	h := c.header
	for i := range c.Shards {
		c.Shards[i].LargestBatch = h.Store.LargestBatch
	}
	if h.LeaderRate > 0 {
		c.setInt(metadata.LeaderThrottledRate, h.LeaderRate)
	}
	if h.FollowerRate > 0 {
		c.setInt(metadata.FollowerThrottledRate, h.FollowerRate)
	}
}
