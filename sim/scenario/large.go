package scenario

import (
	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
)

// Large gives the brokers of a large cluster the limits that they have in production. It also sends them the
// reports of disk space that drive self-healing, whose passes are among the longest steps.
type Large struct {
	Base
	nextReport event.Time
}

// Configure implements Scenario.
func (*Large) Configure(c *BrokerConfig) {
	defaults := broker.Production(rand.New(0))
	c.Replicas = 3
	c.MaxParked, c.MaxPartitions, c.MaxTopics = defaults.MaxParked, defaults.MaxPartitions, defaults.MaxTopics
	c.SessionBytes = defaults.SessionBytes
	c.MaxResponseBytes, c.CatchUpBytes, c.CatchUpRate = defaults.MaxResponseBytes, defaults.CatchUpBytes, 0
	c.FlowUnit = defaults.FlowUnit
	c.SnapshotBytes = c.Header.Large.SnapshotBytes
	// As in production, every decision of the controller fits in one batch.
	c.Metadata.ChunkSize, c.Metadata.MaxFrame, c.Metadata.MaxChunks = 2<<20, 2<<20, 4
	for i := range c.Shards {
		c.Shards[i].ImageStep = defaults.Shards[0].ImageStep
	}
}

// Step implements Scenario.
func (sc *Large) Step(r *Run) {
	if r.Now() < sc.nextReport {
		return
	}
	sc.nextReport = r.Now() + event.LoadInterval
	r.ReportAmpleSpace()
}
