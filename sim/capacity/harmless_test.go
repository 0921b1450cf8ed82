package capacity

import (
	"flag"
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/sim/load"
	"github.com/highwater-log/highwater/sim/resource"
)

var cases = flag.Int("cases", 0, "the number of cases of TestHarmless, from -seed on; 0 follows TEST_SIZE")

// On a healthy cluster, no client may fare much worse with flow control and demotion than without them. Where
// bulk traffic asks for more than the link has left, the writes must fare as if it were not there.
func TestHarmless(t *testing.T) {
	count := *cases
	if count == 0 {
		testsize.Require(t, testsize.CI, "simulates each cluster with and without flow control")
		count = testsize.Pick(0, 6, 300)
	}
	for i := range uint64(count) {
		t.Run(fmt.Sprint(*seed+i), func(t *testing.T) {
			t.Parallel()
			drawHealthyCase(*seed + i).check(t)
		})
		if i%3 == 0 {
			t.Run(fmt.Sprint("contended-", *seed+i), func(t *testing.T) {
				t.Parallel()
				drawContendedCase(*seed + i).check(t)
			})
		}
	}
}

// healthyCase is a cluster of equal brokers without a fault, and its load.
type healthyCase struct {
	setup      setup
	partitions int
	oneLeader  bool
	writes     load.Writes
	reads      []load.Reads // They start 10 s late with History, and otherwise pause for 5 s.

	// Each of these delays commits, unless it is 0.
	cpuPercent event.Time // of what the busiest broker uses without a limit, while all readers keep up
	lineRate   int64      // between each two brokers
	laterRTT   event.Time // of broker a, once the readers have started
}

func pick[T any](s *rand.Source, values ...T) T { return values[s.IntN(len(values))] }

func drawHealthyCase(seed uint64) healthyCase {
	s := rand.New(seed)
	h := healthyCase{
		setup: setup{
			seed: seed, brokers: pick(s, 3, 3, 6), shards: pick(s, 1, 2, 2, 12),
			link: pick[int64](s, 100, 100, 300, 1000, 10_000) * mbit, rtt: pick(s, 100*us, 2*ms, 2*ms, 20*ms, 70*ms),
		},
		partitions: pick(s, 1, 3, 12), oneLeader: pick(s, false, true),
		writes: load.Writes{
			Rate: pick[int64](s, 500, 1500, 3000) * kB, Clients: pick(s, 1, 4), Record: pick(s, 16, 50, 100) * kB,
			Batch: pick(s, 110*kB, mB), Buffer: 8 * mB, RoundTrip: pick(s, 0, 0, 40*ms),
			Burst: pick(s, 0, 0, 200*ms, second, 2*second),
		},
	}
	if h.setup.link > link {
		h.writes.Rate *= pick[int64](s, 1, 3)
	}
	for range pick(s, 1, 2) {
		h.reads = append(h.reads, load.Reads{
			Topic: "orders", Clients: pick(s, 1, 1, 2, 6), History: pick(s, false, true),
			RoundTrip: pick(s, 0, 10*ms, 70*ms, 150*ms), Processing: pick(s, 0, 0, 50*ms, 300*ms),
		})
	}
	switch s.IntN(6) {
	case 0:
		h.cpuPercent = pick[event.Time](s, 80, 100)
	case 1:
		h.lineRate = h.writes.Rate * pick[int64](s, 7, 15) / 10
	case 2:
		h.laterRTT = pick(s, 100*us, 30*ms, 150*ms)
	case 3:
		// Simulated disks lack the server's pacer, which keeps reads from stalling the flushes of a full disk.
		h.setup.disk = max(8*mB, 4*h.writes.Rate)
		h.partitions = 1
	}
	h.setup.told = pick[int64](s, 100, unset)
	return h
}

// start starts the cluster and its clients.
func (h healthyCase) start(t *testing.T) (*testCluster, *load.Producers, []*load.Consumers) {
	c := newCluster(t, h.setup)
	partitions, _ := c.everywhere(4)
	if h.oneLeader {
		partitions = on(h.partitions, c.a, c.b, c.c)
	}
	c.topic("orders", partitions[:h.partitions])
	c.changeAllPaths(func(p *resource.Path) { p.Narrowest = resource.Link{Rate: h.lineRate, Queue: 50 * ms} })
	producers := c.write(h.writes)
	var consumers []*load.Consumers
	for _, r := range h.reads {
		consumers = append(consumers, c.read(r))
	}
	return c, producers, consumers
}

// cpuQuota returns the limit of each broker, or 0.
func (h healthyCase) cpuQuota(t *testing.T) event.Time {
	if h.cpuPercent == 0 {
		return 0
	}
	c, _, _ := h.start(t)
	c.advance(2 * second)
	return c.measureCPU() * h.cpuPercent / 100
}

// run returns the figures of the writes, and those of each group of readers.
func (h healthyCase) run(t *testing.T, quota event.Time) (writes load.Figures, reads []load.Figures) {
	c, producers, consumers := h.start(t)
	c.limitCPUs(quota)
	for i, group := range consumers {
		if h.reads[i].History {
			group.Pause(10 * second)
		}
	}
	c.advance(5 * second)
	for _, group := range consumers {
		group.Pause(5 * second)
	}
	c.advance(5 * second)
	if h.laterRTT > 0 {
		c.changePaths(c.a, func(p *resource.Path) { p.Delay = h.laterRTT / 2 })
	}
	c.measure(fmt.Sprint("passive=", h.setup.passive), 24*second)
	if h.laterRTT < 100*ms { // Otherwise the brokers are no longer equal, and a demotion may be right.
		c.wantBlamed()
	}
	for _, group := range consumers {
		reads = append(reads, group.Figures())
	}
	return producers.Figures(), reads
}

// check runs the case with and without flow control and demotion, and compares what each client gets.
func (h healthyCase) check(t *testing.T) {
	t.Logf("%+v", h)
	quota := h.cpuQuota(t)
	writes, reads := h.run(t, quota)
	h.setup.passive = true
	passiveWrites, passiveReads := h.run(t, quota)

	if writes.Rate < passiveWrites.Rate*2/3 || writes.P99 > 2*passiveWrites.P99+second {
		t.Errorf("MISSED: the writes have %v, want about %v", writes, passiveWrites)
	}
	for i, got := range reads {
		due, percent := passiveReads[i].Rate, int64(90)
		if writes.Rate < passiveWrites.Rate { // Readers can only get what has been written.
			due = due * writes.Rate / passiveWrites.Rate
		}
		if share := h.share(i, writes.Rate); h.setup.told != unset && share < 2*due {
			// Readers use what they are granted with a delay, which is up to a third of so short a run.
			due, percent = min(due, share), 66
		}
		t.Logf("reader %d gets %d%% of its due, and needs %d%%", i, 100*got.Rate/max(due, 1), percent)
		if got.Rate < due*percent/100 {
			t.Errorf("MISSED: reader %d gets %d bytes a second, want %d%% of %d", i, got.Rate, percent, due)
		}
	}
}

// share returns the bytes per second that docs/operating/network.md promises to group i of the readers, if the brokers
// know their bandwidth.
func (h healthyCase) share(i int, written int64) int64 {
	leaders, clients := int64(min(h.partitions, h.setup.brokers)), 0
	if h.oneLeader {
		leaders = 1
	}
	for _, r := range h.reads {
		clients += r.Clients
	}
	bandwidth := leaders * nominal(h.setup.link)
	return max(bandwidth*85/100-2*written, bandwidth/16) * int64(h.reads[i].Clients) / int64(clients)
}
