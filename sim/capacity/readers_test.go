package capacity

import (
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/load"
	"github.com/highwater-log/highwater/sim/resource"
)

// A reader that is faster than the writes must gain on them whenever there is room, whatever delays the commits.
func TestReaders(t *testing.T) {
	runScenarios(t, []scenario{
		{"distant", testsize.Short, fastLinks, lateReader(load.Reads{RoundTrip: 70 * ms})},
		{"slow", testsize.Short, fastLinks, lateReader(load.Reads{Processing: 200 * ms})},
		{"beside-bursts", testsize.Short, setup{}, readerBesideBursts(load.Reads{})},
		{"slow-beside-bursts", testsize.CI, setup{}, readerBesideBursts(load.Reads{Processing: 200 * ms})},
		{"under-a-cpu-limit", testsize.CI, fastLinks, readerUnderCPULimit},
		{"beside-full-paths", testsize.Short, fastLinks, readersBesideFullPaths},
		{"beside-long-bursts", testsize.CI, fastLinks, readerBesideLongBursts},
		{"replica-beside-consumers", testsize.CI, setup{shards: 12}, replicaBesideConsumers},
		{"beside-a-slow-follower", testsize.CI, fastLinks, readerBesideSlowFollower},
	})
}

var fastLinks = setup{link: 1000 * mbit}

// wantCatchUp starts consumers of "orders" that are 10 s behind. After d, they must get each record within a second of
// its commit.
func (c *testCluster) wantCatchUp(writes *load.Producers, r load.Reads, d event.Time) {
	c.t.Helper()
	r.Topic = "orders"
	r.History = true
	c.measure("before", 10*second)
	reads := c.read(r)
	c.measure("catching up", d)
	c.measure("after", 2*second)
	c.wantUnder("the age of the records", reads.Figures().P99, writes.Figures().Max+second)
}

func lateReader(r load.Reads) func(*testCluster) {
	return func(c *testCluster) {
		c.topic("orders", on(1, c.a, c.b, c.c))
		c.wantCatchUp(c.write(load.Writes{Rate: 2 * mB, Record: 16 * kB, Batch: 16 * kB}), r, 8*second)
	}
}

// readerBesideBursts fills the link for 0.4 of each second.
func readerBesideBursts(r load.Reads) func(*testCluster) {
	return func(c *testCluster) {
		c.topic("orders", on(12, c.a, c.b, c.c))
		w := librdkafka(1, 2400*kB)
		w.Burst = second
		c.wantCatchUp(c.write(w), r, 10*second)
	}
}

func readerUnderCPULimit(c *testCluster) {
	c.topic("orders", spread(1))
	writes := c.write(load.Writes{Rate: 3 * mB, Record: 4 * kB})
	c.limitCPUs(c.measureCPU() / 4)
	c.wantCatchUp(writes, load.Reads{}, 10*second)
}

// readersBesideFullPaths has a producer that fills the lines between three sites, which no consumer uses.
func readersBesideFullPaths(c *testCluster) {
	c.changeAllPaths(func(p *resource.Path) { p.Narrowest = resource.Link{Rate: 20 * mbit, Queue: 50 * ms} })
	c.topic("orders", on(2, c.a, c.b, c.c))
	writes := c.write(load.Writes{Rate: 4 * mB, Record: 20 * kB, Buffer: 2 * mB})
	c.wantCatchUp(writes, load.Reads{Clients: 3, Processing: 400 * ms}, 12*second)
}

// readerBesideLongBursts fills the lines between the brokers for over 3 s of every 6.
func readerBesideLongBursts(c *testCluster) {
	history(1)(c, 150*mB)
	c.changeAllPaths(func(p *resource.Path) { p.Narrowest = resource.Link{Rate: 20 * mbit, Queue: 50 * ms} })
	c.topic("orders", on(2, c.a, c.b, c.c))
	c.write(load.Writes{Rate: 1300 * kB, Burst: 6 * second})
	reads := c.read(load.Reads{Topic: "old", History: true, Processing: 600 * ms})
	c.measure("bursts", 42*second)
	c.wantRate("the reader's rate", reads.Figures().Rate, 80, 3200*kB)
}

// replicaBesideConsumers restarts a follower while consumers take all that the writes leave.
func replicaBesideConsumers(c *testCluster) {
	c.topic("orders", on(12, c.a, c.b, c.c))
	c.write(load.Writes{Rate: 4 * mB, Clients: 4})
	c.advance(10 * second)
	c.read(load.Reads{Topic: "orders", Clients: 4, History: true})
	c.advance(10 * second)
	c.Restart(c.b, 3*second)
	c.advance(3 * second)
	c.wantUnder("the time until the ISR is whole", c.measureUntil("catch-up", 30*second, c.inSync("orders")), 30*second)
}

func readerBesideSlowFollower(c *testCluster) {
	c.Host(c.b).Link.Rate = 40 * mbit
	c.topic("orders", on(2, c.a, c.b), "min.insync.replicas=2")
	writes := c.write(load.Writes{Rate: 8 * mB, Buffer: 4 * mB})
	c.wantCatchUp(writes, load.Reads{Processing: 100 * ms}, 8*second)
}

// A broker that is busy or distant is not degraded, and one without work is quiet.
func TestHealthy(t *testing.T) {
	runScenarios(t, []scenario{
		{"hot-partition", testsize.CI, slowDisks, hotPartition(3, 4, 5)},
		{"hot-partition-with-one-replica", testsize.CI, slowDisks, hotPartition(3)},
		{"longer-route", testsize.CI, fastLinks, longerRoute},
		{"idle-after-a-shorter-route", testsize.Short, setup{rtt: 10 * ms}, idleAfterShorterRoute},
	})
}

var slowDisks = setup{brokers: 6, link: 10_000 * mbit, rtt: 100 * us, disk: 8 * mB}

// hotPartition fills the disks of one partition, while the other brokers have little to do.
func hotPartition(replicas ...int) func(*testCluster) {
	return func(c *testCluster) {
		partitions, _ := c.everywhere(1)
		c.topic("orders", on(1, replicas...))
		quiet := c.writeQuietly(partitions)
		c.measure("before", 3*second)
		writes := c.write(load.Writes{Rate: 20 * mB, Record: 100 * kB, Batch: mB, Buffer: 8 * mB})
		c.measure("hot", 30*second)
		c.wantStable(writes, quiet)
		c.wantBlamed()
	}
}

func longerRoute(c *testCluster) {
	c.topic("orders", spread(1))
	writes := c.write(load.Writes{Rate: 3 * mB, Clients: 4})
	c.measure("before", 10*second)
	c.changePaths(c.a, func(p *resource.Path) { p.Delay = 75 * ms })
	c.measure("longer", 40*second)
	c.wantStable(writes)
	c.wantBlamed()
}

func idleAfterShorterRoute(c *testCluster) {
	c.topic("orders", on(1, c.a, c.b, c.c))
	before := c.measureCPU()
	writes := c.write(load.Writes{Rate: 20 * kB, Record: 200})
	c.advance(2 * second)
	writes.Stop()
	c.changeAllPaths(func(p *resource.Path) { p.Delay = 0 })
	c.advance(10 * second)
	if got := c.measureCPU(); got > 3*before {
		c.missed("MISSED: an idle broker computes for %s, want at most three times the earlier %s", got, before)
	}
}
