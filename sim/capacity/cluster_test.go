package capacity

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/net/admission"
	"github.com/highwater-log/highwater/sim/check"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/load"
	"github.com/highwater-log/highwater/sim/resource"
)

var (
	seed     = flag.Uint64("seed", 1, "the seed of the scenarios")
	timeline = flag.Bool("timeline", false, "print the traffic so far and the ISRs for each simulated second")
	steps    = flag.Bool("steps", false, "print every step of the brokers")
)

const (
	us     = event.Microsecond
	ms     = event.Millisecond
	second = event.Second

	kB   = 1000
	mB   = 1000 * kB
	mbit = 118 * kB   // the bytes per second that TCP carries on 1 Mbit/s
	link = 100 * mbit // the default rate; one leader of three replicas commits half of it, and three leaders all of it

	memory = 1 << 30 // memory.max.bytes
	unset  = -1      // see setup.told
)

// scenario is one test, which runs from the given size on.
type scenario struct {
	name  string
	size  testsize.Size
	setup setup
	run   func(c *testCluster)
}

// setup describes a cluster. The first three brokers vote.
type setup struct {
	seed     uint64     // default -seed
	brokers  int        // default 3
	shards   int        // default 2
	link     int64      // bytes per second
	rtt      event.Time // between brokers; default 2 ms
	zones    int        // If set, rtt applies only between zones.
	disk     int64      // bytes per second; default 2 GB
	twoDisks bool
	tiered   bool
	// told is the configured bandwidth, in percent of the link's. The default is 100, and unset leaves it unset.
	told int64
	// passive turns flow control and demotion off.
	passive bool
}

// testCluster is a running scenario.
type testCluster struct {
	*cluster.Cluster
	t      *testing.T
	load   *load.Load
	meters []namedMeter
	// missed reports a figure that misses its target. It is t.Errorf, except in the tests of mutants.
	missed func(format string, args ...any)
	// c is the first active controller, and a and b are the other voters.
	a, b, c int
}

type namedMeter struct {
	name  string
	meter *load.Meter
}

func runScenarios(t *testing.T, scenarios []scenario) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(3 << 30)) // 10 Gbit/s leave gigabytes of garbage.
	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			testsize.Require(t, s.size, "simulates seconds of a full link")
			s.run(newCluster(t, s.setup))
		})
	}
}

func newCluster(t *testing.T, s setup) *testCluster {
	config := s.clusterConfig()
	if *steps {
		config.Trace = os.Stdout
	}
	c := &testCluster{Cluster: cluster.New(config), t: t, missed: t.Errorf}
	c.Attach(check.Budgets(config.Budgets, c.NodeCount()))
	c.Launch()
	c.load = load.New(c.Cluster)
	for node := range c.NodeCount() {
		if _, leads := c.Leads(node); leads {
			c.a, c.b, c.c = (node+1)%3, (node+2)%3, node
		}
		for other := range c.NodeCount() {
			if s.zones > 0 && node%s.zones == other%s.zones {
				c.Host(node).Paths[other].Delay = 0
			}
		}
	}
	c.advance(second)
	t.Logf("a=%d b=%d c=%d", c.a, c.b, c.c)
	return c
}

// clusterConfig returns a cluster for a load of empty records. Its disks are sparse, and it has no digest.
func (s setup) clusterConfig() cluster.Config {
	nodes, network := cmp.Or(s.brokers, 3), fault.NetTime{Min: 20 * us, Tail: 20 * us}
	config := cluster.Config{
		Seed: cmp.Or(s.seed, *seed), Broker: s.brokerConfig,
		WallMs: cluster.WallBefore(1_700_000_000_000), LogDirs: s.twoDisks,
		Turn: 64, MessageDelay: 20 * us, Net: network, PeerNet: network, SparseDisks: true, NoDigest: true,
		Faults: cluster.Expectations{ForceElections: true, Replicated: true}, DialPrincipal: event.UserPrefix + "load",
		Disk:        fault.DiskTime{Read: 50 * us, Write: 50 * us, Flush: 200 * us},
		ObjectStore: &fault.TierLimits{Latency: 10 * ms},
		Budgets: &fault.Budgets{
			Free: admission.UnreservedBytes, Receive: memory / 20, Requests: memory / 20, Responses: memory / 10,
		},
		Capacity: &fault.Capacity{
			LinkRate: cmp.Or(s.link, link), Queue: max(20*ms, s.rtt), StepTime: us,
			DiskRate: cmp.Or(s.disk, 2000*mB), DiskOperations: 200_000,
			Delays: slices.Repeat([]event.Time{cmp.Or(s.rtt, 2*ms) / 2}, nodes),
		},
	}
	for node := range nodes {
		n := cluster.NodeConfig{Voter: node < 3, Shards: []int{cmp.Or(s.shards, 2)}}
		if s.zones > 0 {
			n.Rack = fmt.Sprint("rack-", node%s.zones)
		}
		if s.twoDisks {
			n.Devices = 2
		}
		config.Nodes = append(config.Nodes, n)
	}
	return config
}

// brokerConfig returns what the server derives from its memory budget, with a smaller read cache.
func (s setup) brokerConfig(start cluster.Start) broker.Config {
	source := rand.New(start.Seed)
	c := broker.Production(source)
	c.Replicas, c.MaxResponseBytes, c.TierBytes = 3, memory/10, memory/100*6
	c.Shards[0].TailBytes, c.Shards[0].CacheBytes = memory/50, 8<<20
	c.SetShards(start.Shards, source)
	c.SetJournalBytes(memory / 8)
	c.SetRetainAge(broker.RetainAge)
	if s.tiered {
		c.Configs = []event.ConfigEntry{
			{Key: metadata.RemoteURL, Value: "s3://simulated"}, {Key: metadata.RemoteInterval, Value: "1000"},
		}
	}
	if !s.passive && s.told != unset {
		bandwidth := nominal(cmp.Or(s.link, link)) * cmp.Or(s.told, 100) / 100
		c.Configs = append(c.Configs, event.ConfigEntry{Key: metadata.NetworkBandwidth, Value: fmt.Sprint(bandwidth)})
	}
	if s.passive {
		c.FlowUnit = 0
		c.Configs = append(c.Configs, event.ConfigEntry{Key: metadata.HealingSlowFlush, Value: "0"})
	}
	return c
}

// nominal returns the bandwidth, including packet headers, of a link on which TCP carries rate.
func nominal(rate int64) int64 { return rate / mbit * 125 * kB }

// advance runs the cluster and its load for d.
func (c *testCluster) advance(d event.Time) {
	c.t.Helper()
	for end := c.Now() + d; c.Now() < end; {
		before := c.Now()
		c.AdvanceTo(min(c.Next(), c.load.Next(), end))
		c.load.Step()
		if before/event.LoadInterval != c.Now()/event.LoadInterval {
			c.ReportAmpleSpace()
		}
		if checker, text := c.Failure(); checker != "" {
			c.t.Fatalf("%s: %s", checker, text)
		}
		if *timeline && before/second != c.Now()/second {
			c.t.Log(c.describe())
		}
	}
}

// describe returns the traffic of each link so far, and each partition's leader and ISR.
func (c *testCluster) describe() string {
	var text strings.Builder
	fmt.Fprintf(&text, "%d s: MB out/in", c.Now()/second)
	for node := range c.NodeCount() {
		l := &c.Host(node).Link
		fmt.Fprintf(&text, " %.1f/%.1f", float64(l.Sent())/mB, float64(l.Received())/mB)
	}
	for t := range c.Ledger().Image().Topics() {
		fmt.Fprintf(&text, "; %s", t.Name)
		for p := range t.Partitions() {
			fmt.Fprintf(&text, " %d%v", p.Leader, p.ISR)
		}
	}
	return text.String()
}

// measure runs for d, and prints the figures of that period. The meters keep them until the cluster runs again.
func (c *testCluster) measure(period string, d event.Time) {
	c.t.Helper()
	c.measureUntil(period, d, func() bool { return false })
}

// measureUntil is like measure, but ends early once done returns true. It returns the time taken.
func (c *testCluster) measureUntil(period string, limit event.Time, done func() bool) (took event.Time) {
	c.t.Helper()
	c.load.ResetMeters()
	for ; took < limit && !done(); took += 100 * ms {
		c.advance(100 * ms)
	}
	for _, m := range c.meters {
		c.t.Logf("%s (%.1f s), %s: %v", period, float64(took)/float64(second), m.name, m.meter.Figures())
	}
	return took
}

// request sends req to the first controller while the load continues.
func (c *testCluster) request(req kmsg.Request) kmsg.Response {
	c.t.Helper()
	return c.requestTo(c.c, req)
}

func (c *testCluster) requestTo(node int, req kmsg.Request) kmsg.Response {
	c.t.Helper()
	exchange := c.Begin(node, "", req)
	for end := c.Now() + 30*second; !exchange.Done() && c.Now() < end; {
		c.advance(ms)
	}
	response := exchange.Response()
	if response == nil {
		c.t.Fatalf("%T got no response", req)
	}
	return response
}

// on returns count partitions with the given replicas.
func on(count int, replicas ...int) [][]int32 {
	var ids []int32
	for _, node := range replicas {
		ids = append(ids, int32(node))
	}
	return slices.Repeat([][]int32{ids}, count)
}

// spread returns count partitions for each order of three brokers.
func spread(count int) [][]int32 {
	return slices.Repeat([][]int32{{0, 1, 2}, {1, 2, 0}, {2, 0, 1}, {0, 2, 1}, {1, 0, 2}, {2, 1, 0}}, count)
}

// topic creates a topic. Each config is KEY=VALUE.
func (c *testCluster) topic(name string, partitions [][]int32, configs ...string) {
	c.t.Helper()
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	for i, replicas := range partitions {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: replicas})
	}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	response := c.request(&kmsg.CreateTopicsRequest{
		Version: 4, TimeoutMillis: 10_000, Topics: []kmsg.CreateTopicsRequestTopic{topic},
	})
	c.requireSuccess("creating "+name, response.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
	c.advance(second)
}

func (c *testCluster) requireSuccess(what string, code int16) {
	c.t.Helper()
	if code != 0 {
		c.t.Fatalf("%s failed with %v", what, event.Code(code))
	}
}

// write starts producers, by default of the topic "orders".
func (c *testCluster) write(w load.Writes) *load.Producers {
	w.Topic = cmp.Or(w.Topic, "orders")
	p := c.load.Produce(w)
	c.meters = append(c.meters, namedMeter{"writes to " + w.Topic, p.Meter})
	return p
}

func (c *testCluster) read(r load.Reads) *load.Consumers {
	consumers := c.load.Consume(r)
	c.meters = append(c.meters, namedMeter{"reads of " + r.Topic, consumers.Meter})
	return consumers
}

// fill writes to a topic at a rate that one leader can replicate.
func (c *testCluster) fill(topic string, bytes int64) {
	c.t.Helper()
	c.fillWith(topic, bytes, 100*kB)
}

// fillWith is fill with batches of one record of the given size.
func (c *testCluster) fillWith(topic string, bytes, batch int64) {
	c.t.Helper()
	rate := c.Host(c.a).Link.Rate * 4 / 10
	p := c.load.Produce(load.Writes{
		Topic: topic, Rate: rate, Record: int(batch), Batch: int(batch), Buffer: int(bytes),
	})
	c.advance(event.Time(bytes*1000/rate) * ms)
	p.SetRate(0)
	c.advance(3 * second)
	if left := p.Backlog(); left > 0 {
		c.t.Fatalf("%d of %d bytes for %s are unacknowledged, want none", left, bytes, topic)
	}
	p.Stop()
}

// changePaths changes both directions between a broker and all others.
func (c *testCluster) changePaths(node int, change func(*resource.Path)) {
	for other := range c.NodeCount() {
		if other != node {
			change(&c.Host(node).Paths[other])
			change(&c.Host(other).Paths[node])
		}
	}
}

// changeAllPaths changes the paths between all brokers.
func (c *testCluster) changeAllPaths(change func(*resource.Path)) {
	for node := range c.NodeCount() {
		c.changePaths(node, change)
	}
}

// measureCPU runs for two seconds, and returns the CPU time that the busiest broker uses in a resource.CPUPeriod. It
// can keep up with less, because its batches then grow.
func (c *testCluster) measureCPU() event.Time {
	var before []event.Time
	for node := range c.NodeCount() {
		before = append(before, c.Host(node).CPU.Total())
	}
	c.advance(2 * second)
	most := event.Time(0)
	for node := range before {
		most = max(most, c.Host(node).CPU.Total()-before[node])
	}
	return most / (2 * second / resource.CPUPeriod)
}

func (c *testCluster) limitCPUs(quota event.Time) {
	for node := range c.NodeCount() {
		c.Host(node).CPU.Quota = quota
	}
}

// inSync returns a function that reports whether all replicas of a topic are in the ISR.
func (c *testCluster) inSync(topic string) func() bool {
	return func() bool {
		for p := range c.Ledger().Image().TopicNamed(topic).Partitions() {
			if len(p.ISR) < len(p.Replicas) {
				return false
			}
		}
		return true
	}
}

// wantRate requires at least the given percentage of a rate.
func (c *testCluster) wantRate(what string, got, percent, of int64) {
	c.t.Helper()
	report := c.t.Logf
	if got*100 < percent*of {
		report, what = c.missed, "MISSED: "+what
	}
	report("%s is %.2f of %.2f MB/s, want at least %.2f", what, float64(got)/float64(of), float64(of)/mB,
		float64(percent)/100)
}

func (c *testCluster) wantUnder(what string, got, limit event.Time) {
	c.t.Helper()
	if got >= limit {
		c.missed("MISSED: %s is %d ms, want under %d ms", what, got/ms, limit/ms)
	}
}

// wantStable requires that the last period has shown no sign of a failure.
func (c *testCluster) wantStable(writes ...*load.Producers) {
	c.t.Helper()
	for _, w := range writes {
		if f := w.Figures(); f.Shrinks+f.LeaderMoves+f.Fencings+f.Rejected > 0 || f.BelowMinISR > 0 {
			c.missed("MISSED: got %d ISR shrinks, %d ms below the minimum, %d leader moves, %d fencings and %d "+
				"rejected batches, want none", f.Shrinks, f.BelowMinISR/ms, f.LeaderMoves, f.Fencings, f.Rejected)
		}
	}
}
