package scenario

import "github.com/highwater-log/highwater/core/metadata"

// Policies supports the topic policies: codecs, oversized batches and throttles.
type Policies struct{ Base }

// Configure applies the choices of fault.DrawPolicies.
func (*Policies) Configure(c *BrokerConfig) {
	h := c.Header
	for i := range c.Shards {
		c.Shards[i].LargestBatch = h.Store.LargestBatch
	}
	if h.LeaderRate > 0 {
		c.SetInt(metadata.LeaderThrottledRate, h.LeaderRate)
	}
	if h.FollowerRate > 0 {
		c.SetInt(metadata.FollowerThrottledRate, h.FollowerRate)
	}
}
