package check

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
)

// The bound of docs/operating/scaling.md holds from this many partitions per shard, with this excess in percent.
const (
	balancedPartitions = 4
	balanceExcess      = 30
)

// balanceChecker checks the shares of the shards of a large cluster (shard-balance). It checks the assignment at the
// end of the run, and the leaders once the first broker to fail has passed on its partitions.
type balanceChecker struct {
	*run
	image    *metadata.Image
	failover bool // a broker with partitions has been inactive
	ended    bool
}

func (c *balanceChecker) onStepped(cl *cluster.Cluster, _ int) {
	im := cl.Ledger().Image()
	if im != nil && !c.ended && cl.Phase() > cluster.PhaseHeal { // A run without a final restart skips PhaseStop.
		c.ended = true
		c.checkAssignment(cl, im)
	}
	if im == c.image || im == nil || c.failover || im.TopicCount() == 0 {
		return
	}
	c.image = im
	inactive := 0
	for b := range im.Brokers() {
		if b.Fenced || b.InControlledShutdown {
			inactive++
		}
	}
	c.failover = inactive > 0
	if inactive == 1 && c.check(cl, im, "leads", 1, func(p *metadata.Partition) []event.NodeID {
		return []event.NodeID{p.Leader}
	}) {
		cl.Hit("check/large-failover-balanced")
	}
}

func (c *balanceChecker) checkAssignment(cl *cluster.Cluster, im *metadata.Image) {
	preferred := func(p *metadata.Partition) []event.NodeID { return p.Replicas[:1] }
	c.check(cl, im, "is the preferred leader of", 0, preferred)
	if c.header.NodeCount()%c.header.Racks == 0 { // Otherwise the brokers of the smaller racks store more.
		c.check(cl, im, "stores", 0, func(p *metadata.Partition) []event.NodeID { return p.Replicas })
	}
}

// check counts the partitions for which nodesOf returns a shard's broker, while some brokers are down. It reports
// whether there were enough for the promise to apply.
func (c *balanceChecker) check(
	cl *cluster.Cluster, im *metadata.Image, verb string, down int, nodesOf func(*metadata.Partition) []event.NodeID,
) bool {
	shards := c.header.WorkerCount()
	counts, partitions, total := make([]int, c.header.NodeCount()*shards), 0, 0
	for t := range im.Topics() {
		for p := range t.Partitions() {
			partitions++
			for _, node := range nodesOf(p) {
				if node != metadata.NoLeader {
					counts[int(node)*shards+int(im.ShardOf(node, shards, t.ID, p))]++
					total++
				}
			}
		}
	}
	if partitions < balancedPartitions*len(counts) {
		return false
	}
	// The placer evens out each topic first and moves no replica, so whole partitions are left over. A shard can be
	// assigned one more, and inherit another.
	most, limit := slices.Max(counts), total*(100+balanceExcess)/100/(len(counts)-down*shards)+1+down
	cl.Count(property.ShardBalance)
	c.notePeak("partitions-per-shard", int64(most), int64(limit))
	if at := slices.Index(counts, most); most > limit {
		cl.Failf(property.ShardBalance, "shard %d of broker %d %s %d partitions, expected at most %d of %d", at%shards,
			at/shards, verb, most, limit, total)
	}
	return true
}
