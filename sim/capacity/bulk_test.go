package capacity

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/load"
)

// Writes at half of a leader's limit must keep their rate, and other traffic on its link must get what is left.
func TestBulk(t *testing.T) {
	runScenarios(t, []scenario{
		{"backfill-starves-replication", testsize.CI, setup{}, beside(history(16), 80*mB, 15*second)},
		{"one-consumer-of-history", testsize.Nightly, setup{}, beside(history(1), 180*mB, 10*second)},
		{"catch-up", testsize.Nightly, setup{brokers: 5}, beside(catchUp, 180*mB, 10*second)},
		{"reassignment", testsize.Nightly, setup{brokers: 5}, beside(reassignment, 100*mB, 10*second)},
		{"tier-uploads", testsize.Nightly, setup{tiered: true}, beside(uploads, 180*mB, 15*second)},
		{"consumers-at-the-end", testsize.CI, setup{}, fanOut},
		{"turned-off", testsize.CI, setup{}, turnedOff},
		{"equal-bytes", testsize.CI, setup{shards: 12}, equalBytes},
		{"told-half", testsize.CI, halfTold, toldHalf},
		{"told-twice", testsize.CI, setup{told: 200}, toldTwice},
		{"twelve-shards", testsize.CI, setup{shards: 12}, beside(wideHistory, 80*mB, 30*second)},
		{"large-first-responses", testsize.CI, setup{}, largeFirstResponses},
		{"catch-up-on-slow-disks", testsize.Short, setup{}, catchUpOnSlowDisks},
		{"catch-up-on-a-slow-link", testsize.CI, setup{}, catchUpOnASlowLink},
		{"catch-up-beside-a-replay", testsize.Nightly, setup{}, catchUpBesideReplay},
		{"10-gbit", testsize.Nightly, setup{link: 10_000 * mbit}, beside(history(16), 500*mB, 8*second)},
		{"30-brokers", testsize.Nightly, thirtyBrokers, beside(history(16), 80*mB, 40*second)},
	})
}

// bulk prepares the given amount of data on broker a. start makes the broker send it.
type bulk func(c *testCluster, bytes int64) (start func())

// beside measures writes for d, once the bulk traffic has run for half as long.
func beside(prepare bulk, bytes int64, d event.Time) func(*testCluster) {
	return func(c *testCluster) {
		start, leader := prepare(c, bytes), &c.Host(c.a).Link
		c.topic("orders", on(2, c.a, c.b, c.c))
		w := load.Writes{Rate: leader.Rate / 4, Clients: 6}
		if leader.Rate > link {
			w.Record, w.Batch = 250*kB, mB
		}
		writes := c.write(w)
		c.measure("before", d/5)
		start()
		c.measure("start", d/2)
		c.wantStable(writes)
		c.wantUnder("the p99 at the start", writes.Figures().P99, second)
		// The followers of "orders" receive none of the bulk traffic.
		sentToOthers := func() int64 {
			return leader.Sent() - c.Host(c.b).Link.Received() - c.Host(c.c).Link.Received()
		}
		before := sentToOthers()
		c.measure("beside", d)
		c.wantRate("goodput", writes.Figures().Rate, 95, w.Rate)
		c.wantUnder("the p99", writes.Figures().P99, second)
		c.wantRate("the other traffic", (sentToOthers()-before)/int64(d/second), 70, leader.Rate/2)
		c.wantStable(writes)
	}
}

func history(consumers int) bulk {
	return func(c *testCluster, bytes int64) func() {
		c.topic("old", on(2, c.a, c.b, c.c))
		c.fill("old", bytes)
		return func() { c.read(load.Reads{Topic: "old", Clients: consumers, History: true}) }
	}
}

// wideHistory has consumers whose fetches span all shards.
func wideHistory(c *testCluster, bytes int64) func() {
	c.topic("old", on(12, c.a, c.b, c.c))
	c.fill("old", bytes)
	return func() { c.read(load.Reads{Topic: "old", Clients: 6, History: true}) }
}

// largeFirstResponses has consumers whose first fetches together would take the link for about 10 s.
func largeFirstResponses(c *testCluster) {
	c.topic("old", on(8, c.a, c.b, c.c))
	c.fill("old", 20*mB)
	c.topic("orders", on(2, c.a, c.b, c.c))
	writes := c.write(load.Writes{Rate: link / 4, Clients: 6})
	c.measure("before", 3*second)
	reads := c.read(load.Reads{Topic: "old", Clients: 11, History: true})
	c.measure("beside", 20*second)
	c.wantRate("goodput", writes.Figures().Rate, 95, link/4)
	c.wantUnder("the p99", writes.Figures().P99, second)
	c.wantRate("the reads", reads.Figures().Rate, 70, link/2)
}

// equalBytes has greedy consumers with very different fetches, and one that needs less than its share.
func equalBytes(c *testCluster) {
	c.topic("wide", on(12, c.a, c.b, c.c))
	c.fill("wide", 60*mB)
	c.topic("narrow", on(1, c.a, c.b, c.c))
	c.fill("narrow", 40*mB)
	c.topic("orders", on(2, c.a, c.b, c.c))
	c.write(load.Writes{Rate: link / 4, Clients: 6})
	greedy := []*load.Consumers{
		c.read(load.Reads{Topic: "wide", History: true}),
		c.read(load.Reads{Topic: "narrow", History: true}),
		c.read(load.Reads{Topic: "narrow", History: true, PartitionBytes: kB, RoundTrip: 20 * ms}),
		c.read(load.Reads{Topic: "wide", History: true, PartitionBytes: 150 * kB}),
	}
	modest := c.read(load.Reads{Topic: "narrow", History: true, PartitionBytes: kB, Processing: 400 * ms})
	c.measure("start", 4*second)
	c.measure("beside", 20*second)
	var rates []int64
	for _, reads := range greedy {
		rates = append(rates, reads.Figures().Rate)
	}
	c.wantRate("the least-served consumer's rate", slices.Min(rates), 80, slices.Max(rates))
	c.wantRate("the modest consumer's rate", modest.Figures().Rate, 85, 100*kB*int64(second)/int64(400*ms))
}

var halfTold = setup{link: 20 * mbit, told: 50}

// toldHalf has writes that take more than the brokers believe their links to carry, in both directions. A follower that
// was down must still rejoin.
func toldHalf(c *testCluster) {
	rate := c.Host(c.a).Link.Rate
	history(1)(c, 3*mB)
	c.topic("orders", spread(1))
	c.topic("more", on(1, c.a, c.c), "min.insync.replicas=1")
	writes := c.write(load.Writes{Rate: rate / 2, Clients: 6, Record: 10 * kB})
	c.write(load.Writes{Topic: "more", Rate: rate / 5, Record: 10 * kB})
	c.advance(second)
	reads := c.read(load.Reads{Topic: "old", History: true})
	c.measure("replay", 15*second)
	c.wantRate("the replay", reads.Figures().Rate, 70, nominal(rate)/2/16)
	if !c.anyShard(c.a, func(s shard.Stats) bool { return s.Sent.HeldBack }) {
		c.missed("MISSED: no shard reports a reader that is held back, want one")
	}
	reads.Stop()
	c.Restart(c.b, 3*second)
	c.advance(3 * second)
	took := c.measureUntil("catch-up", 120*second, c.inSync("orders"))
	c.wantUnder("the time until the ISR is whole", took, 120*second)
	c.wantRate("goodput", writes.Figures().Rate, 95, rate/2)
}

// toldTwice has a limit that is too high to have an effect. The leader must notice the delay.
func toldTwice(c *testCluster) {
	replay := history(16)(c, 40*mB)
	c.topic("orders", on(2, c.a, c.b, c.c))
	c.write(load.Writes{Rate: link / 4, Clients: 6})
	replay()
	congested := func() bool { return c.anyShard(c.a, func(s shard.Stats) bool { return s.Replication.Congested }) }
	c.wantUnder("the time until the leader notices", c.measureUntil("replay", 10*second, congested), 10*second)
	c.measure("later", 20*second)
	c.wantBlamed()
}

// anyShard reports whether one of a broker's first two shards meets a condition.
func (c *testCluster) anyShard(node int, meets func(shard.Stats) bool) bool {
	return meets(c.Broker(node).Shard(0).Stats()) || meets(c.Broker(node).Shard(1).Stats())
}

// fanOut has consumers at the end of the log that ask for four times the link. They yield once they have fallen behind.
func fanOut(c *testCluster) {
	c.topic("orders", on(2, c.a, c.b, c.c))
	writes := c.write(load.Writes{Rate: link / 4, Clients: 6})
	c.measure("before", 2*second)
	reads := c.read(load.Reads{Topic: "orders", Clients: 16})
	c.measure("start", 20*second)
	c.wantStable(writes)
	c.measure("beside", 10*second)
	c.wantRate("goodput", writes.Figures().Rate, 95, link/4)
	c.wantUnder("the p99", writes.Figures().P99, second)
	c.wantRate("the reads", reads.Figures().Rate, 30, link)
	if !c.anyShard(c.a, func(s shard.Stats) bool { return s.Sent.HeldBack }) {
		c.missed("MISSED: no shard reports a reader that is held back, want one")
	}
}

// turnedOff changes the setting while consumers are limited.
func turnedOff(c *testCluster) {
	history(16)(c, 60*mB)
	c.topic("orders", on(2, c.a, c.b, c.c))
	writes := c.write(load.Writes{Rate: link / 4, Clients: 6, Buffer: 500 * kB})
	reads := c.read(load.Reads{Topic: "old", Clients: 16, History: true})
	c.advance(10 * second)
	c.configure(kmsg.ConfigResourceTypeBroker, "", metadata.NetworkBandwidth, "0")
	c.advance(second)
	c.measure("off", 10*second)
	c.wantRate("the reads", reads.Figures().Rate, 70, link)
	c.configure(kmsg.ConfigResourceTypeBroker, "", metadata.NetworkBandwidth, fmt.Sprint(nominal(link)))
	c.advance(30 * second) // The responses in the sockets drain with the tenth of the link that the limit leaves.
	c.measure("on", 10*second)
	c.wantRate("goodput", writes.Figures().Rate, 95, link/4)
}

func catchUp(c *testCluster, bytes int64) func() {
	c.topic("old", on(4, c.a, 3, 4), "min.insync.replicas=1")
	c.Inject(fault.NewCrash(false, 0), cluster.On(3))
	c.Inject(fault.NewCrash(false, 0), cluster.On(4))
	c.advance(3 * second)
	c.fill("old", bytes)
	return func() {
		c.Boot(3)
		c.Boot(4)
	}
}

// catchUpOnSlowDisks delays all commits for a reason that bulk traffic has no part in. A replica that has fallen behind
// must still gain on its leader.
func catchUpOnSlowDisks(c *testCluster) {
	c.topic("orders", on(1, c.b, c.c, c.a))
	quiet := c.writeQuietly(on(4, c.b, c.c, c.a))
	writes := c.write(load.Writes{Rate: 600 * kB, Record: 20 * kB})
	c.measure("before", 2*second)
	c.Inject(fault.NewCrash(false, 0), cluster.On(c.a))
	c.measure("down", 15*second)
	c.Boot(c.a)
	c.advance(second)
	inSync := c.inSync("orders")
	enoughAt := c.Now() + 4*second // In a shorter time, the writes of one stall are much of the goodput.
	took := c.measureUntil("catching up", 150*second, func() bool {
		for node := range 3 {
			if disk := &c.Host(node).Disks[0]; c.Now() > disk.StalledUntil {
				disk.StalledUntil = c.Now() + 180*ms
			}
		}
		return inSync() && c.Now() >= enoughAt
	})
	c.wantUnder("the time until the ISR is whole", took, 150*second)
	c.wantRate("goodput", writes.Figures().Rate, 90, 600*kB)
	c.wantUnder("the quiet topic's p99", quiet.Figures().P99, 2*second)
}

// catchUpOnASlowLink has a replica that can never catch up, because its partition grows faster than its link carries.
// Its broker must be demoted although it has the most work, and once it is told its bandwidth, its copies must yield
// to the partitions that need it for their minimum ISR.
func catchUpOnASlowLink(c *testCluster) {
	c.topic("orders", append(on(2, c.b, c.c, c.a), on(2, c.c, c.b, c.a)...))
	c.topic("pair", append(on(2, c.b, c.a), on(2, c.c, c.a)...), "min.insync.replicas=2")
	writes := c.write(load.Writes{Rate: 3 * mB, Buffer: 8 * mB})
	pair := c.write(load.Writes{Topic: "pair", Rate: 600 * kB, Record: 10 * kB})
	c.measure("before", 20*second)
	c.slowDown(c.a)
	c.measure("fault", 50*second)
	c.measure("demoted", 20*second)
	c.wantRate("the pair's goodput", pair.Figures().Rate, 90, 600*kB)
	c.configure(kmsg.ConfigResourceTypeBroker, fmt.Sprint(c.a), metadata.NetworkBandwidth, fmt.Sprint(nominal(link/10)))
	c.measure("told", 60*second)
	c.measure("later", 20*second)
	c.wantRate("goodput", writes.Figures().Rate, 90, 3*mB)
	c.wantRate("the pair's goodput", pair.Figures().Rate, 95, 600*kB)
	c.wantUnder("the pair's p99", pair.Figures().P99, 500*ms)
	c.wantStable(pair)
	c.wantBlamed(c.a)
}

func reassignment(c *testCluster, bytes int64) func() {
	c.topic("old", on(4, c.a, c.b, c.c))
	c.fill("old", bytes)
	return func() { c.reassign("old", on(4, c.a, 3, 4)) }
}

func (c *testCluster) reassign(name string, partitions [][]int32) {
	topic := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: name}
	for i, replicas := range partitions {
		topic.Partitions = append(topic.Partitions,
			kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: int32(i), Replicas: replicas})
	}
	response := c.request(&kmsg.AlterPartitionAssignmentsRequest{
		TimeoutMillis: 10_000, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{topic},
	})
	c.requireSuccess("the reassignment", response.(*kmsg.AlterPartitionAssignmentsResponse).ErrorCode)
}

func uploads(c *testCluster, bytes int64) func() {
	c.topic("old", on(4, c.a, c.b, c.c), "segment.bytes=8388608")
	c.fill("old", bytes)
	return func() { c.configure(kmsg.ConfigResourceTypeTopic, "old", metadata.RemoteEnable, "true") }
}

func (c *testCluster) configure(kind kmsg.ConfigResourceType, name, key, value string) {
	response := c.request(&kmsg.IncrementalAlterConfigsRequest{
		Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kind, ResourceName: name,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
		}},
	})
	c.requireSuccess("setting "+key, response.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode)
}

// catchUpBesideReplay restarts a follower while consumers of history take what its leader's link has left.
func catchUpBesideReplay(c *testCluster) {
	replay := history(16)(c, 80*mB)
	c.topic("orders", on(2, c.a, c.b, c.c))
	writes := c.write(load.Writes{Rate: link / 4, Clients: 6})
	replay()
	c.measure("start", 10*second)
	c.Inject(fault.NewCrash(false, 0), cluster.On(c.b))
	c.measure("down", 10*second)
	c.Boot(c.b)
	c.advance(second)
	took := c.measureUntil("catching up", 40*second, c.inSync("orders"))
	c.wantUnder("the time until the ISR is whole", took, 40*second)
	c.wantRate("goodput", writes.Figures().Rate, 90, link/4)
}
