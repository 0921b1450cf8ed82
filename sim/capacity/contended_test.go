package capacity

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/sim/load"
)

// contendedCase is a healthy cluster whose writes fit on their leader's link, and whose bulk traffic does not.
type contendedCase struct {
	setup      setup
	writes     load.Writes
	partitions int   // of the history
	batch      int64 // of the history, in bytes
	readers    int
	shareGroup bool
	move       bool // The history gets replicas on three more brokers.
}

func drawContendedCase(seed uint64) contendedCase {
	s := rand.New(seed)
	x := contendedCase{
		setup:      setup{seed: seed, brokers: 4, shards: pick(s, 1, 2, 4, 12), rtt: pick(s, 100*us, 2*ms, 20*ms)},
		writes:     load.Writes{Rate: link * pick[int64](s, 15, 25, 30) / 100, Clients: pick(s, 1, 6)},
		partitions: pick(s, 1, 4, 12), batch: pick[int64](s, 100*kB, 900*kB),
		readers: pick(s, 0, 3, 8, 32), shareGroup: pick(s, false, true),
	}
	x.move = x.readers == 0 || pick(s, false, false, true)
	return x
}

// check requires that the writes keep their rate from the first second on, and that the others share the rest.
func (x contendedCase) check(t *testing.T) {
	t.Logf("%+v", x)
	c := newCluster(t, x.setup)
	c.topic("old", on(x.partitions, c.a), "min.insync.replicas=1")
	c.topic("jobs", on(1, c.a), "min.insync.replicas=1")
	c.topic("orders", on(2, c.a, c.b, c.c))
	c.subscribe("workers", "jobs")
	c.fillWith("old", 80*mB, x.batch)
	c.fillWith("jobs", 40*mB, 16*kB)
	writes := c.write(x.writes)
	c.measure("before", 2*second)

	leader := &c.Host(c.a).Link
	before, left, users := leader.Sent(), link-2*x.writes.Rate, int64(x.readers)
	if x.readers > 0 {
		c.read(load.Reads{Topic: "old", Clients: x.readers, History: true})
	}
	if x.move {
		c.reassign("old", on(x.partitions, c.a, c.b, c.c, 3))
		users = max(2*users, users+3) // The replicas get half while the clients outnumber them.
	}
	var workers *load.Meter
	if x.shareGroup {
		workers = c.load.Share("jobs", "workers")
	}
	const seconds = 20
	c.measure("beside", seconds*second)

	c.wantRate("goodput", writes.Figures().Rate, 97, x.writes.Rate)
	c.wantUnder("the p99", writes.Figures().P99, second)
	c.wantStable(writes)
	c.wantBlamed()
	// In its first round, each reader is granted more than it sends, and keeps the rest.
	c.wantRate("the bulk traffic", (leader.Sent()-before)/seconds-2*writes.Figures().Rate, 50, left)
	if workers != nil { // One small batch in each round trip is all that it can take.
		c.wantRate("the share group's rate", workers.Figures().Rate, 60, min(left/(users+1), 200*kB))
	}
}

// subscribe makes a new share group read a topic from its start.
func (c *testCluster) subscribe(group, topic string) {
	c.t.Helper()
	c.configure(kmsg.ConfigResourceTypeGroupConfig, group, "share.auto.offset.reset", "earliest")
	for range 20 {
		c.request(&kmsg.FindCoordinatorRequest{CoordinatorKey: group})
		for node := range c.NodeCount() {
			join := &kmsg.ShareGroupHeartbeatRequest{
				Version: 1, GroupID: group, MemberID: group, SubscribedTopicNames: []string{topic},
			}
			if c.requestTo(node, join).(*kmsg.ShareGroupHeartbeatResponse).ErrorCode == 0 {
				return
			}
		}
		c.advance(100 * ms)
	}
	c.t.Fatalf("no broker lets a member join share group %s", group)
}
