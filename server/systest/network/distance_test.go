package network

import (
	"testing"
	"time"
)

// Two brokers are close, and the third is 70 ms away. It restarts under 200 small writes a second.
func TestDistance_FollowerRejoins(t *testing.T) {
	c := startCluster(t, 1000, 0)
	c.network.SetPaths(c.a, Shape{Delay: far / 2}, c.b, c.controller)
	c.createTopic(orders, partitions(1, c.b, c.controller, c.a))
	writes := c.write(load{clients: 10, size: 200}, phase{0.04, 5}, phase{0.04, 120})
	requireSetUp(t, writes.next().isrShrinks == 0, "no ISR shrink")
	c.brokers[c.a].Stop(t)
	c.brokers[c.a].Launch(t)
	c.awaitReady(c.a)
	c.awaitInSync(orders, 20*time.Second)
}

// Links of 1 Gbit/s and 70 ms carry 16 MB/s to one partition, so three quarters are free. A follower pauses once.
func TestDistance_CatchUpOutpacesWrites(t *testing.T) {
	c := startCluster(t, 1000, far)
	c.createTopic(orders, partitions(1, c.b, c.controller, c.a))
	writes := c.write(load{clients: 4, size: 250_000, batch: 1_040_000}, phase{16, 6}, phase{16, 4}, phase{16, 40})
	writes.next()
	r := writes.next()
	requireSetUp(t, r.rate > 14 && r.isrShrinks == 0, "over 14 MB/s and no ISR shrink")
	c.pause(c.a)
	time.Sleep(3 * time.Second)
	c.awaitInSync(orders, 22*time.Second)
}

func TestDistance_WriteTakesOneRoundTrip(t *testing.T) {
	if got, limit := startCluster(t, 100, far).measureSmallWrites().p50, far*5/4; got >= limit {
		t.Errorf("the median write took %s, want under %s, which is 1.25 round trips", got, limit)
	}
}

// measureSmallWrites has twenty clients next to a leader make 100 small writes a second in all.
func (c *cluster) measureSmallWrites() result {
	c.createTopic(orders, partitions(1, c.a, c.b, c.controller))
	writes := c.write(load{clients: 20, size: 200}, phase{0.02, 3}, phase{0.02, 10})
	writes.next()
	return writes.next()
}
