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

// On a healthy cluster, no client may fare much worse with flow control and demotion than without them.
func TestHarmless(t *testing.T) {
	count := *cases
	if count == 0 {
		count = testsize.Pick(1, 6, 300)
	}
	for i := range uint64(count) {
		t.Run(fmt.Sprint(*seed+i), func(t *testing.T) { drawHealthyCase(*seed+i).check(t, t.Errorf) })
	}
}

// healthyCase is a cluster of equal brokers without a fault, and its load.
type healthyCase struct {
	setup      setup
	partitions int
	oneLeader  bool
	writes     load.Writes
	reads      []load.Reads // Those without History pause once instead.

	// Each of these delays commits, unless it is 0.
	cpuPercent event.Time // see limitCPUs
	lineRate   int64      // between each two brokers
	laterRTT   event.Time // of broker a, once the readers have started
}

func pick[T any](s *rand.Source, values ...T) T { return values[s.IntN(len(values))] }

func drawHealthyCase(seed uint64) healthyCase {
	s := rand.New(seed)
	h := healthyCase{
		setup: setup{
			brokers: pick(s, 3, 3, 6), shards: pick(s, 1, 2, 2, 12),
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
		h.cpuPercent = pick[event.Time](s, 50, 80)
	case 1:
		h.lineRate = h.writes.Rate * pick[int64](s, 7, 15) / 10
	case 2:
		h.laterRTT = pick(s, 100*us, 30*ms, 150*ms)
	case 3:
		h.setup.disk = max(h.writes.Rate, 4*mB)
	}
	return h
}

// run returns the figures of the writes, and those of each group of readers.
func (h healthyCase) run(t *testing.T, missed func(string, ...any)) (writes load.Figures, reads []load.Figures) {
	c := newCluster(t, h.setup)
	c.missed = missed
	partitions, _ := c.everywhere(4)
	if h.oneLeader {
		partitions = on(h.partitions, c.a, c.b, c.c)
	}
	c.topic("orders", partitions[:h.partitions])
	c.changeAllPaths(func(p *resource.Path) { p.Narrowest = resource.Link{Rate: h.lineRate, Queue: 50 * ms} })
	producers := c.write(h.writes)
	var consumers []*load.Consumers
	for _, r := range h.reads {
		group := c.read(r)
		if r.History {
			group.Pause(10 * second)
		}
		consumers = append(consumers, group)
	}
	c.advance(3 * second)
	c.limitCPUs(h.cpuPercent)
	for _, group := range consumers {
		group.Pause(5 * second)
	}
	c.advance(5 * second)
	if h.laterRTT > 0 {
		c.changePaths(c.a, func(p *resource.Path) { p.Delay = h.laterRTT / 2 })
	}
	c.measure(fmt.Sprint("passive=", h.setup.passive), 24*second)
	c.wantBlamed()
	for _, group := range consumers {
		reads = append(reads, group.Figures())
	}
	return producers.Figures(), reads
}

// check runs the case with and without flow control and demotion, and compares what each client gets.
func (h healthyCase) check(t *testing.T, missed func(string, ...any)) {
	t.Logf("%+v", h)
	writes, reads := h.run(t, missed)
	h.setup.passive = true
	passiveWrites, passiveReads := h.run(t, missed)

	if writes.Rate < passiveWrites.Rate*8/10 || writes.P99 > 2*passiveWrites.P99+second {
		missed("MISSED: the writes have %v, want about %v", writes, passiveWrites)
	}
	// What the writes gain on a full link comes from the readers. Nothing else may be taken from them.
	percent := int64(80)
	if writes.Rate > passiveWrites.Rate*11/10 || writes.P50 < passiveWrites.P50/2 {
		percent = 50
	}
	for i, got := range reads {
		if want := passiveReads[i].Rate * percent / 100; got.Rate < want {
			missed("MISSED: reader %d gets %d bytes a second, want %d, which is %d%% of its rate without flow control",
				i, got.Rate, want, percent)
		}
	}
}
