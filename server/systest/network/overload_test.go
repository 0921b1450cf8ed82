package network

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// Producers offer twice the capacity of 11.8 MB/s for 20 s, and then half of it.
func TestOverload_BacklogDrains(t *testing.T) {
	c := startCluster(t, 100, near)
	c.createTopic(orders, spread(2))
	c.createTopic("quiet", spread(1))
	next := c.writeWithLibrdkafka(phase{6, 6}, phase{24, 20}, phase{6, 50})
	quiet := c.write(load{topic: "quiet", size: 200}, phase{0.002, 6}, phase{0.002, 70})
	quiet.next()
	requireSetUp(t, next().Rate > 5, "over 5 MB/s")
	requireSetUp(t, next().Offered > 21, "over 21 MB/s offered")
	if r := next(); r.Rate <= 9.4 && r.BacklogMB >= 5 {
		t.Errorf("got %.1f MB/s with a backlog of %d MB, want over 9.4 MB/s or no backlog", r.Rate, r.BacklogMB)
	}
	if r := quiet.next(); r.belowMinISR > 0 {
		t.Errorf("the quiet topic was below its minimum ISR for %s, want never", r.belowMinISR)
	}
}

// For 25 s, producers offer twice what three equal disks can write. The network has no limit.
func TestOverload_BusyDisksKeepISR(t *testing.T) {
	c := newCluster(t, 0, 0)
	c.startOnSlowDisks(8)
	c.createTopic(orders, spread(2))
	writes := c.write(load{size: 100_000, clients: 8, buffer: 12e6}, phase{3, 4}, phase{16, 25})
	requireSetUp(t, writes.next().rate > 2.5, "over 2.5 MB/s")
	if r := writes.next(); r.belowMinISR > 0 || r.leaderMoves > 0 || r.rate <= 5 {
		t.Errorf("got %s; want over 5 MB/s, no ISR below its minimum and no leader move", r)
	}
}

// A producer with acks=1 sends 9 MB/s for 15 s to a leader that can replicate 5.9 MB/s.
func TestOverload_AcksOneKeepsConsumers(t *testing.T) {
	c := startCluster(t, 100, near)
	c.createTopic(orders, partitions(2, c.a, c.b, c.controller))
	writes := c.write(load{size: 100_000, options: []kgo.Opt{
		kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(5),
	}}, phase{2, 5}, phase{9, 15}, phase{2, 20})
	reads := c.read(orders, 1, kgo.NewOffset().AtEnd(), 5, 35)
	writes.next()
	requireSetUp(t, reads.next().rate > 1, "over 1 MB/s")
	writes.next()
	if r := reads.next(); r.stall >= 10*time.Second {
		t.Errorf("the consumer of a partition got nothing for %s, want under 10s", r.stall)
	}
}

// Replication uses half of a leader's link. Then 16 consumers read an old topic from that broker.
func TestOverload_BackfillGetsTheRest(t *testing.T) {
	c := startCluster(t, 100, near)
	c.createTopic(history, partitions(2, c.a, c.b, c.controller))
	c.createTopic(orders, partitions(2, c.a, c.b, c.controller))
	c.fill(history, 150)
	writes := c.write(load{clients: 6}, phase{3, 5}, phase{3, 10}, phase{3, 20})
	requireSetUp(t, writes.next().rate > 2.7, "over 2.7 MB/s")
	reads := c.read(history, 16, kgo.NewOffset().AtStart(), 30)
	writes.next()
	if r := writes.next(); r.rate <= 2.7 || r.p99 >= 2*time.Second || r.belowMinISR > 0 {
		t.Errorf("got %s; want over 2.7 MB/s, a p99 under 2s and no ISR below its minimum", r)
	}
	if r := reads.next(); r.rate <= 2 {
		t.Errorf("the consumers got %.1f MB/s, want over 2", r.rate)
	}
}

// Consumers ask for more than the writes leave. An operator must see that, and be able to prefer the consumers.
func TestOverload_HeldReadersAreReported(t *testing.T) {
	c := startCluster(t, 100, near)
	c.createTopic(orders, partitions(2, c.a, c.b, c.controller))
	writes := c.write(load{clients: 6}, phase{4.5, 5}, phase{4.5, 25}, phase{4.5, 90})
	requireSetUp(t, writes.next().rate > 4, "over 4 MB/s")
	c.read(orders, 16, kgo.NewOffset().AtStart())
	writes.next()
	warns := func() bool {
		r := c.voters.Command(t, "cluster", "status")
		return strings.Contains(r.Stdout+r.Stderr, "reader-held-back")
	}
	target.Until(t, 20*time.Second, "a warning in the status", warns)
	target.Until(t, 30*time.Second, "an explanation from consume", func() bool {
		r := c.voters.Command(t, "consume", orders, "--number", "10", "--format", "%o\n")
		return r.Code == 0 && strings.Contains(r.Stderr, "writes come before older records")
	})
	c.voters.Run(t, 0, "cluster config set network.bandwidth.bytes.per.second=0")
	target.Until(t, 30*time.Second, "the end of the warning", func() bool { return !warns() })
	target.Until(t, 30*time.Second, "the advice to set the bandwidth", func() bool {
		r := c.voters.Command(t, "cluster", "status")
		return strings.Contains(r.Stdout+r.Stderr, "link-saturated")
	})
}
