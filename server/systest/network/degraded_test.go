package network

import (
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/device"
)

// Packets above 1,400 bytes are dropped between one broker and the others, as with a wrong MTU on a tunnel.
func TestDegraded_LargePacketsDropped(t *testing.T) {
	c := startCluster(t, 100, near)
	c.createTopic(orders, spread(1))
	writes := c.write(load{}, phase{0.5, 4}, phase{0.5, 30})
	requireSetUp(t, writes.next().stall < 2*time.Second, "no stall of 2s")
	c.network.SetPaths(c.a, Shape{Delay: near / 2, MTU: 1400}, c.b, c.controller)
	if r := writes.next(); r.stall >= 10*time.Second {
		t.Errorf("a partition took no write for %s, want under 10s", r.stall)
	}
	c.logStatus()
}

// The link of a broker that leads nothing falls to a tenth of its rate.
func TestDegraded_SlowFollower(t *testing.T) {
	c := startCluster(t, 100, near)
	c.createTopic(orders, layout{{c.b, c.controller, c.a}, {c.controller, c.b, c.a}})
	writes := c.write(load{buffer: 8e6}, phase{3, 4}, phase{3, 35}, phase{3, 15})
	requireSetUp(t, writes.next().rate > 2.7, "over 2.7 MB/s")
	c.network.SetLink(c.a, Shape{Mbit: 10})
	writes.next()
	if c.logStatus() == 0 {
		t.Error("got a healthy status after 35s, want a finding")
	}
	if r := writes.next(); r.rate <= 2.7 {
		t.Errorf("got %.1f MB/s after 35s, want over 2.7", r.rate)
	}
}

// The link of one of three leaders falls to a tenth of its rate. The other two could carry the whole load.
func TestDegraded_SlowLeader(t *testing.T) {
	c := startCluster(t, 100, near)
	c.createTopic(orders, spread(2))
	writes := c.write(load{clients: 2}, phase{3, 4}, phase{3, 40}, phase{3, 15})
	requireSetUp(t, writes.next().rate > 2.7, "over 2.7 MB/s")
	c.network.SetLink(c.a, Shape{Mbit: 10})
	writes.next()
	c.logStatus()
	if r := writes.next(); r.rate <= 2.7 || r.p99 >= 2*time.Second {
		t.Errorf("got %.1f MB/s and a p99 of %s after 40s, want over 2.7 and under 2s", r.rate, r.p99)
	}
}

// The link of the leader of two thirds of the writes falls to a tenth of its rate. It remains the busiest broker.
func TestDegraded_BusiestLeader(t *testing.T) {
	c := startCluster(t, 100, near)
	c.createTopic(orders,
		append(partitions(4, c.a, c.b, c.controller), layout{{c.b, c.controller, c.a}, {c.controller, c.b, c.a}}...))
	writes := c.write(load{buffer: 8e6}, phase{3, 20}, phase{3, 45}, phase{3, 15})
	requireSetUp(t, writes.next().rate > 2.7, "over 2.7 MB/s")
	c.network.SetLink(c.a, Shape{Mbit: 10})
	writes.next()
	if c.logStatus() == 0 {
		t.Error("got a healthy status after 45s, want a finding")
	}
	if r := writes.next(); r.rate <= 2.7 {
		t.Errorf("got %.1f MB/s after 45s, want over 2.7", r.rate)
	}
}

// A broker without a vote has two disks. The one with its metadata hangs, and then a topic is created.
func TestDegraded_StalledMetadataDisk(t *testing.T) {
	const count = 4
	c := startCluster(t, 100, near)
	disk := device.NewSized(t, "ext4", 1500<<20)
	c.data[observerHost] = filepath.Join(disk.Dir, "data") + "," + filepath.Join(c.dir, "second")
	c.add(observerHost)
	c.createTopic(orders, partitions(count, observerHost))
	countWritable := func() int32 {
		var writable atomic.Int32
		// Each partition has its own client, because the responses on a connection wait for each other.
		for i, client := range c.connect(load{clients: count, options: []kgo.Opt{kgo.DisableIdempotentWrite()}}) {
			client.Produce(t.Context(), &kgo.Record{Partition: int32(i)}, func(_ *kgo.Record, err error) {
				if err == nil {
					writable.Add(1)
				}
			})
		}
		time.Sleep(3 * time.Second)
		t.Logf("%d of %d partitions are writable", writable.Load(), count)
		return writable.Load()
	}
	requireSetUp(t, countWritable() == count, "all partitions writable")
	disk.SetDelay(t, device.Hang)
	c.createTopic("other", partitions(1, 1, 2))
	time.Sleep(5 * time.Second)
	if countWritable() == 0 {
		t.Error("got no writable partition, want those on the healthy disk")
	}
	c.logStatus()
}

// One broker pauses for 3 s in every 15, five times. After the third time, it must not return at once.
func TestDegraded_PausingBroker(t *testing.T) {
	c := startCluster(t, 100, near)
	c.createTopic(orders, spread(1))
	writes := c.write(load{size: 200}, phase{0.004, 4}, phase{0.004, 44}, phase{0.004, 25})
	requireSetUp(t, writes.next().max < time.Second, "no write of 1s")
	for range 4 {
		c.pause(c.a)
		time.Sleep(12 * time.Second)
	}
	c.logStatus()
	c.pause(c.a)
	writes.next()
	if r := writes.next(); r.max >= 2500*time.Millisecond {
		t.Errorf("a write took %s during the last two pauses, want under 2.5s", r.max)
	}
}
