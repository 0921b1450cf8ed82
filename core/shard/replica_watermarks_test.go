package shard

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// checkLazyWatermarks returns an error unless a follower learns the high watermark late while it has no consumer, and
// soon once it has one.
func checkLazyWatermarks(t *testing.T) error {
	const highWatermarkDelay, lazyHighWatermarkDelay = 10 * event.Millisecond, 100 * event.Millisecond
	c := newCluster(t, 2)
	follower := c.node(2)
	follower.replication.LazyWatermarks = true
	c.boot(follower)
	c.lead(1, 1)
	c.run(event.Second)
	p := follower.s.partitions[partitionOf(1)]
	learnsWithin := func(d event.Time) bool {
		c.run(d)
		return p.Replica().HighWatermark() == p.Log().End()
	}

	c.produceOn(1, batch(1, 100, -1, 0), 1)
	if learnsWithin(highWatermarkDelay) {
		return fmt.Errorf("a follower without consumers got the high watermark %d at once", p.Replica().HighWatermark())
	}
	if !learnsWithin(lazyHighWatermarkDelay) {
		return fmt.Errorf("the follower has the high watermark %d after the delay", p.Replica().HighWatermark())
	}
	item := event.ShardFetchItem{TP: p.TP(), CurrentEpoch: -1, LastFetchedEpoch: -1, AllowFollower: true}
	follower.s.fetchState(p, &item, nil)
	c.produceOn(1, batch(1, 100, -1, 0), 1)
	if !learnsWithin(highWatermarkDelay) {
		return fmt.Errorf("a follower with a consumer has the old high watermark %d", p.Replica().HighWatermark())
	}
	return nil
}

func TestLazyWatermarks_WaitOnlyWithoutConsumers(t *testing.T) {
	if err := checkLazyWatermarks(t); err != nil {
		t.Error(err)
	}
}
