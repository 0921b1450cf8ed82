package capacity

import (
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/load"
	"github.com/highwater-log/highwater/sim/resource"
)

// The other brokers must take over the work of one that is slow, lossy or keeps pausing.
func TestDegraded(t *testing.T) {
	runScenarios(t, []scenario{
		{"mtu-black-hole", testsize.Short, setup{}, blackHole},
		{"slow-follower-sets-the-pace", testsize.CI, setup{}, slowFollower},
		{"slow-leader-keeps-leading", testsize.Short, setup{}, degraded(func(c *testCluster) { c.slowDown(c.a) })},
		{"stalled-disk-stops-heartbeats", testsize.Short, setup{brokers: 4, twoDisks: true}, stalledDisk},
		{"pausing-broker-regains-leadership", testsize.Short, setup{}, recurringPause},
		{"slow-controller", testsize.Nightly, setup{}, degraded(func(c *testCluster) { c.slowDown(c.c) })},
		{"slow-disk", testsize.Nightly, setup{},
			degraded(func(c *testCluster) { c.Host(c.a).Disks[0].Rate = 1500 * kB })},
		{"slow-processor", testsize.Nightly, setup{}, degraded(func(c *testCluster) { c.Host(c.a).StepTime = 3 * ms })},
		{"loss-of-2-percent", testsize.Nightly, setup{}, degraded(lossy(2))},
		{"loss-of-15-percent", testsize.Nightly, setup{}, degraded(lossy(15))},
		{"all-slow", testsize.CI, setup{}, allSlow},
		{"busiest-leader-is-slow", testsize.CI, setup{}, unevenLoad(false)},
		{"all-slow-under-uneven-load", testsize.CI, setup{}, unevenLoad(true)},
		{"bursts-after-overload", testsize.CI, setup{}, burstsAfterOverload},
		{"30-brokers", testsize.Nightly, thirtyBrokers, degraded(func(c *testCluster) { c.slowDown(7) })},
	})
}

func (c *testCluster) slowDown(node int) { c.Host(node).Link.Rate /= 10 }

func lossy(percent int) func(*testCluster) {
	return func(c *testCluster) { c.changePaths(c.a, func(p *resource.Path) { p.Loss = percent * 10_000 }) }
}

// degraded injects a lasting fault under a quarter of the load that the cluster can carry.
func degraded(inject func(*testCluster)) func(*testCluster) {
	return func(c *testCluster) {
		partitions, limit := c.everywhere(4)
		c.topic("orders", partitions)
		writes := c.write(load.Writes{Rate: limit / 4, Clients: 2})
		c.measure("before", 4*second)
		inject(c)
		c.measure("fault", 35*second)
		c.measure("later", 5*second)
		c.wantRate("goodput", writes.Figures().Rate, 90, limit/4)
		c.measure("last", 15*second)
		c.wantRate("goodput", writes.Figures().Rate, 90, limit/4)
		c.wantUnder("the p99", writes.Figures().P99, 2*second)
	}
}

func slowFollower(c *testCluster) {
	c.topic("orders", append(on(1, c.b, c.c, c.a), on(1, c.c, c.b, c.a)...))
	writes := c.write(load.Writes{Rate: 3 * mB, Buffer: 8 * mB})
	c.measure("before", 4*second)
	c.slowDown(c.a)
	c.measure("fault", 35*second)
	c.measure("later", 15*second)
	c.wantRate("goodput", writes.Figures().Rate, 90, 3*mB)
}

// allSlow leaves no broker to blame.
func allSlow(c *testCluster) {
	c.topic("orders", spread(2))
	writes := c.write(load.Writes{Rate: 3 * mB, Clients: 2})
	c.measure("before", 4*second)
	for node := range 3 {
		c.slowDown(node)
	}
	c.measure("slow", 40*second)
	c.wantRate("goodput", writes.Figures().Rate, 80, link/10)
	c.wantStable(writes)
}

// unevenLoad slows down the leader of two thirds of the writes, or all brokers. That leader stays the busiest in both
// cases, but is to blame only in the first.
func unevenLoad(all bool) func(*testCluster) {
	return func(c *testCluster) {
		c.topic("orders", slices.Concat(on(4, c.a, c.b, c.c), on(1, c.b, c.c, c.a), on(1, c.c, c.b, c.a)))
		writes := c.write(load.Writes{Rate: 3 * mB, Buffer: 8 * mB})
		c.measure("before", 20*second)
		c.slowDown(c.a)
		if all {
			c.slowDown(c.b)
			c.slowDown(c.c)
			c.measure("slow", 60*second)
			c.wantStable(writes)
			c.wantBlamed()
			return
		}
		c.measure("fault", 35*second)
		c.measure("later", 10*second)
		c.wantRate("goodput", writes.Figures().Rate, 90, 3*mB)
		c.wantBlamed(c.a)
	}
}

// burstsAfterOverload has a healthy leader whose throughput falls, although each burst still fills its link.
func burstsAfterOverload(c *testCluster) {
	for node := range 3 {
		c.Host(node).Link.Rate = link / 4 // A burst then takes as long as writes on a degraded link.
	}
	c.topic("orders", on(4, c.a, c.b, c.c))
	c.topic("others", append(on(1, c.b, c.c, c.a), on(1, c.c, c.b, c.a)...))
	c.write(load.Writes{Topic: "others", Rate: 300 * kB, Record: 2 * kB})
	writes := c.write(load.Writes{Rate: link / 8, Buffer: 2 * mB})
	c.measure("overload", 25*second)
	for range 20 {
		writes.SetRate(0)
		c.advance(2900 * ms)
		writes.SetRate(15 * mB)
		c.advance(100 * ms)
	}
	c.wantBlamed()
}

func blackHole(c *testCluster) {
	c.topic("orders", spread(1))
	writes := c.write(load.Writes{Rate: 500 * kB})
	c.measure("before", 4*second)
	c.changePaths(c.a, func(p *resource.Path) { p.MTU = 1400 })
	c.measure("fault", 30*second)
	c.wantUnder("the longest stall", writes.Figures().Stall, 10*second)
}

// stalledDisk stalls the metadata disk of a broker without a vote, and writes to a partition on its other disk.
func stalledDisk(c *testCluster) {
	const victim = 3
	var healthy string
	for i := 0; i < 16 && healthy == ""; i++ {
		name := fmt.Sprint("single-", i)
		c.topic(name, on(1, victim))
		im := c.Ledger().Image()
		if t := im.TopicNamed(name); im.ShardOf(victim, 2, t.ID, t.Partition(0)) == 1 {
			healthy = name
		}
	}
	if healthy == "" {
		c.t.Fatal("all partitions are on the first disk, want one on the second")
	}
	writes := c.write(load.Writes{Topic: healthy, Rate: 2 * kB, Record: 200})
	c.measure("before", second)
	c.Host(victim).Disks[0].StalledUntil = c.Now() + 3600*second
	c.topic("other", on(1, 0, 1))
	c.measure("fault", 5*second)
	c.wantStable(writes)
	late := c.write(load.Writes{Topic: healthy, Rate: 2 * kB, Record: 200})
	c.measure("later", 10*second)
	c.wantUnder("the longest stall of a new producer", late.Figures().Stall, 2*second)
}

func recurringPause(c *testCluster) {
	c.topic("orders", spread(1))
	writes := c.write(load.Writes{Rate: 4 * kB, Record: 200})
	c.measure("before", 4*second)
	for pause := 1; pause <= 5; pause++ {
		c.Inject(fault.NewPause(3*second), cluster.On(c.a))
		c.measure(fmt.Sprint("pause ", pause), 15*second)
		if pause > 3 {
			c.wantUnder("the longest write", writes.Figures().Max, 2500*ms)
		}
	}
}
