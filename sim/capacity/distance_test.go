package capacity

import (
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/load"
	"github.com/highwater-log/highwater/sim/resource"
)

// Replication must fill a long link, and a write must cross it once.
func TestDistance(t *testing.T) {
	far := setup{link: 1000 * mbit, rtt: 70 * ms}
	runScenarios(t, []scenario{
		{"distant-follower-never-rejoins", testsize.Short, setup{link: 1000 * mbit, rtt: 100 * us}, distantFollower},
		{"catch-up-slower-than-writes", testsize.Nightly, far, catchUpUnderLoad},
		{"catch-up-rate", testsize.Nightly, far, catchUpRate},
		{"write-takes-two-round-trips", testsize.Short, setup{rtt: 70 * ms}, steadyWrites(70 * ms)},
		{"steady-writes-20-ms", testsize.Short, setup{rtt: 20 * ms}, steadyWrites(20 * ms)},
		{"one-partition-2-ms", testsize.Nightly, setup{}, onePartition},
		{"one-partition-20-ms", testsize.Nightly, setup{rtt: 20 * ms}, onePartition},
		{"one-partition-70-ms", testsize.Short, setup{rtt: 70 * ms}, onePartition},
		{"twelve-partitions-2-ms", testsize.Nightly, setup{}, twelvePartitions},
		{"twelve-partitions-20-ms", testsize.Nightly, setup{rtt: 20 * ms}, twelvePartitions},
		{"twelve-partitions-70-ms", testsize.Nightly, setup{rtt: 70 * ms}, twelvePartitions},
	})
}

func distantFollower(c *testCluster) {
	c.changePaths(c.a, func(p *resource.Path) { p.Delay = 35 * ms })
	c.topic("orders", on(1, c.b, c.c, c.a))
	writes := c.write(load.Writes{Rate: 40 * kB, Record: 200, Clients: 10})
	c.measure("before", 5*second)
	c.wantStable(writes)
	c.Restart(c.a, second)
	c.advance(second)
	c.wantRejoin(20 * second)
}

func catchUpUnderLoad(c *testCluster) {
	c.topic("orders", on(1, c.b, c.c, c.a))
	writes := c.write(load.Writes{Rate: 16 * mB, Record: 250 * kB, Batch: 1040 * kB, Clients: 4})
	c.measure("before", 4*second)
	c.wantStable(writes)
	c.Inject(fault.NewPause(3*second), cluster.On(c.a))
	c.measure("pause", 3*second)
	c.wantRejoin(25 * second)
}

func catchUpRate(c *testCluster) {
	c.topic("orders", on(1, c.b, c.c, c.a))
	c.Inject(fault.NewCrash(false, 0), cluster.On(c.a))
	c.advance(3 * second)
	writes := c.write(load.Writes{Rate: 20 * mB, Record: 250 * kB, Batch: 1040 * kB, Clients: 4})
	c.measure("down", 18*second)
	writes.SetRate(mB)
	c.Boot(c.a)
	c.advance(3 * second)
	c.wantRate("the copy", c.copyRate(3*second), 35, 1000*mbit)
}

// copyRate runs until "orders" is in sync or the limit has passed, and returns the bytes per second that broker a got.
func (c *testCluster) copyRate(limit event.Time) int64 {
	c.t.Helper()
	before := c.Host(c.a).Link.Received()
	took := c.measureUntil("catch-up", limit, c.inSync("orders"))
	if took == 0 {
		c.t.Fatal("the follower is in the ISR already, want it to be behind")
	}
	return (c.Host(c.a).Link.Received() - before) * 1000 / int64(took/ms)
}

func (c *testCluster) wantRejoin(limit event.Time) {
	c.t.Helper()
	c.t.Logf("the follower copies %.2f MB/s", float64(c.copyRate(limit))/mB)
	if !c.inSync("orders")() {
		c.t.Errorf("MISSED: the follower is outside the ISR after %d s, want it inside", limit/second)
	}
}

func steadyWrites(rtt event.Time) func(*testCluster) {
	return func(c *testCluster) {
		c.topic("orders", on(1, c.a, c.b, c.c))
		writes := c.write(load.Writes{Rate: 20 * kB, Record: 200, Clients: 20})
		c.advance(3 * second)
		c.measure("steady", 10*second)
		c.wantUnder("the median", writes.Figures().P50, rtt*5/4)
	}
}

func onePartition(c *testCluster)     { c.wantFullLink(on(1, c.a, c.b, c.c), link/2) }
func twelvePartitions(c *testCluster) { c.wantFullLink(spread(2), link) }

// wantFullLink keeps one second of data in flight.
func (c *testCluster) wantFullLink(partitions [][]int32, limit int64) {
	c.topic("orders", partitions)
	writes := c.write(load.Writes{Rate: 2 * limit, Clients: 12, Buffer: int(limit / 12)})
	c.advance(3 * second)
	c.measure("full", 10*second)
	c.wantRate("goodput", writes.Figures().Rate, 85, limit)
	c.wantStable(writes)
}
