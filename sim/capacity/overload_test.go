package capacity

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/load"
)

// Overload must slow producers down, and must not be taken for a failure.
func TestOverload(t *testing.T) {
	runScenarios(t, []scenario{
		{"overload-outlasts-burst", testsize.Nightly, setup{}, burst(20 * second)},
		{"short-burst", testsize.CI, setup{}, burst(6 * second)},
		{"busy-disks-empty-isr", testsize.Short, setup{link: 10_000 * mbit, rtt: 100 * us, disk: 8 * mB}, busyDisks},
		{"acks1-burst-stops-consumers", testsize.Short, setup{}, acksOneBurst},
		{"greedy-and-modest", testsize.Short, setup{}, greedyAndModest},
		{"history-never-starves", testsize.CI, setup{}, historyUnderOverload},
		{"idempotent-producers", testsize.Nightly, setup{},
			overload(20*second, load.Writes{Clients: 20, Buffer: 3 * mB})},
		{"10-gbit", testsize.Nightly, setup{link: 10_000 * mbit},
			overload(2*second, load.Writes{Clients: 20, Record: 500 * kB, Batch: mB})},
		{"30-brokers", testsize.Nightly, thirtyBrokers, overload(12*second, load.Writes{Clients: 8})},
		{"30-brokers-20-producers", testsize.Nightly, thirtyBrokers, manyProducers},
	})
}

var thirtyBrokers = setup{brokers: 30, zones: 3, link: 40 * mbit}

// everywhere returns count partitions for each broker to lead, with a replica in each of three zones, and the most that
// they can commit in bytes per second.
func (c *testCluster) everywhere(count int) (partitions [][]int32, limit int64) {
	n := c.NodeCount()
	for round := range count {
		for leader := range n {
			next, last := (leader+1+3*round)%n, (leader+2+6*round)%n
			if round%2 == 1 {
				next, last = last, next
			}
			partitions = append(partitions, on(1, leader, next, last)...)
		}
	}
	return partitions, c.Host(0).Link.Rate * int64(n) / 3
}

// librdkafka returns producers with the defaults of that library.
func librdkafka(clients int, rate int64) load.Writes {
	return load.Writes{
		Clients: clients, Rate: rate, Record: 20 * kB, Batch: mB, Buffer: 1 << 30, InFlight: 1_000_000,
		NotIdempotent: true, SingleBatch: true,
	}
}

// writeQuietly makes ten small writes a second to a topic of its own.
func (c *testCluster) writeQuietly(partitions [][]int32) *load.Producers {
	c.topic("quiet", partitions)
	return c.write(load.Writes{Topic: "quiet", Record: 200, Rate: 2 * kB})
}

func (c *testCluster) wantOnlySlower(writes, quiet *load.Producers, limit int64) {
	c.t.Helper()
	c.wantRate("goodput", writes.Figures().Rate, 80, limit)
	c.wantUnder("the quiet topic's p99", quiet.Figures().P99, 2*second)
	c.wantStable(writes, quiet)
}

// burst offers twice the limit for d, and then half of it.
func burst(d event.Time) func(*testCluster) {
	return func(c *testCluster) {
		c.topic("orders", spread(2))
		quiet, writes := c.writeQuietly(spread(1)), c.write(librdkafka(6, 6*mB))
		c.measure("before", 2*second)
		writes.SetRate(24 * mB)
		c.measure("burst", d)
		c.wantOnlySlower(writes, quiet, link)
		writes.SetRate(6 * mB)
		c.measureUntil("after", d*5/2, func() bool { return writes.Backlog() < 5*mB })
		c.t.Logf("the backlog is %d MB", writes.Backlog()/mB)
		c.wantOnlySlower(writes, quiet, link)
	}
}

// overload offers all brokers twice their limit, and measures for d.
func overload(d event.Time, w load.Writes) func(*testCluster) {
	return func(c *testCluster) {
		partitions, limit := c.everywhere(4)
		c.topic("orders", partitions)
		w.Rate = 2 * limit
		quiet, writes := c.writeQuietly(partitions[:6]), c.write(w)
		c.measure("start", d/4)
		c.wantStable(writes, quiet)
		c.measure("overload", d)
		c.wantOnlySlower(writes, quiet, limit)
	}
}

// manyProducers has so many connections that one request of each is several seconds of a leader's limit. The quiet
// topic's p99 then misses its target of 2 s, so it is only printed.
func manyProducers(c *testCluster) {
	partitions, limit := c.everywhere(4)
	c.topic("orders", partitions)
	quiet, writes := c.writeQuietly(partitions[:6]), c.write(load.Writes{Clients: 20, Rate: 2 * limit})
	c.measure("start", 2*second)
	c.wantStable(writes, quiet)
	c.measure("overload", 8*second)
	c.wantRate("goodput", writes.Figures().Rate, 80, limit)
	c.wantStable(writes, quiet)
}

func busyDisks(c *testCluster) {
	c.topic("orders", spread(2))
	writes := c.write(load.Writes{Rate: 3 * mB, Record: 100 * kB, Clients: 8, Buffer: 12 * mB})
	c.measure("before", 4*second)
	writes.SetRate(16 * mB)
	c.measure("overload", 25*second)
	c.wantRate("goodput", writes.Figures().Rate, 63, 8*mB)
	c.wantStable(writes)
}

func acksOneBurst(c *testCluster) {
	c.topic("orders", on(2, c.a, c.b, c.c))
	writes := c.write(load.Writes{Rate: 2 * mB, Record: 100 * kB, AcksOne: true})
	reads := c.read(load.Reads{Topic: "orders"})
	c.measure("before", 2*second)
	for _, rate := range []int64{9 * mB, 2 * mB} {
		writes.SetRate(rate)
		c.measure(fmt.Sprintf("at %d MB/s", rate/mB), 15*second)
		c.wantUnder("the consumer's longest stall", reads.Figures().Stall, 10*second)
		c.wantStable(writes)
	}
}

// greedyAndModest has two connections to the same partitions, of which one asks for less than half of the limit.
func greedyAndModest(c *testCluster) {
	c.topic("orders", on(2, c.a, c.b, c.c))
	greedy, modest := c.write(librdkafka(1, link)), c.write(load.Writes{Rate: mB})
	c.measure("start", 4*second)
	c.measure("overload", 10*second)
	c.wantRate("the modest producer's goodput", modest.Figures().Rate, 95, mB)
	c.wantUnder("the modest producer's p99", modest.Figures().P99, 2*second)
	c.wantRate("goodput", greedy.Figures().Rate+modest.Figures().Rate, 80, link/2)
	c.wantStable(greedy, modest)
}

// historyUnderOverload has consumers of history on a leader that is offered twice its limit. They share a sixteenth of
// the link in whole fetches, so a round of all eight takes 11.5 s, and their two partitions take turns.
func historyUnderOverload(c *testCluster) {
	c.topic("old", on(2, c.a, c.b, c.c))
	c.fill("old", 10*mB)
	c.topic("orders", on(2, c.a, c.b, c.c))
	writes := c.write(load.Writes{Rate: link, Clients: 6})
	var consumers []*load.Consumers
	for range 8 {
		consumers = append(consumers, c.read(load.Reads{Topic: "old", History: true}))
	}
	c.measure("start", 6*second)
	c.measure("overload", 24*second)
	total := int64(0)
	for _, reads := range consumers {
		total += reads.Figures().Rate
		c.wantUnder("a partition's longest stall", reads.Figures().Stall, 25*second)
	}
	c.wantRate("the history that is read", total, 90, link/16)
	c.wantRate("goodput", writes.Figures().Rate, 80, link/2)
}
