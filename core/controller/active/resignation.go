package active

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/quorum"
)

// resignationInterval limits the elections that a degraded broker causes if it wins them.
const resignationInterval = 10 * event.Second

// shouldResign reports whether the local broker is degraded, and a majority of healthy voters can do without it.
func (c *Controller) shouldResign() bool {
	if mutant.Enabled(mutant.SlowControllerStays) {
		return false
	}
	if c.in.Now < c.resignsAfter || !c.isDegraded(c.node) {
		return false
	}
	// The requests of an open round would fail. But a broker that is cut off may never be able to commit the round.
	if !c.IsIdle() && !c.epoch.links.IsCutOff(c.node) {
		return false
	}
	healthy := 0
	for _, r := range c.quorum.Replicas() {
		if r.IsVoter && c.isRecent(r.LastFetch) && c.in.Image.Broker(r.ID.Node).IsActive() && !c.isDegraded(r.ID.Node) {
			healthy++
		}
	}
	return healthy >= quorum.Majority(len(c.quorum.Voters()))
}

func (c *Controller) isDegraded(n event.NodeID) bool {
	b := c.in.Image.Broker(n)
	return b != nil && b.Slow || c.epoch.links.IsCutOff(n)
}
