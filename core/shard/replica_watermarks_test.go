package shard

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// checkLazyWatermarks returns an error unless a follower learns the high watermark late while it has no consumer, and
// soon once it has one.
func checkLazyWatermarks(t *testing.T) error {
	c := newCluster(t, 2)
	follower := c.node(2)
	follower.lazyWatermarks = true
	c.boot(follower)
	c.lead(1, 1)
	c.run(event.Second)
	p := follower.s.partitions[partitionOf(1)]
	learnsWithin := func(d event.Time) bool {
		c.run(d)
		return p.replica.HighWatermark() == p.log.Log().End()
	}

	c.produceOn(1, batch(1, 100, -1, 0), 1)
	if learnsWithin(highWatermarkDelay) {
		return fmt.Errorf("a follower without consumers got the high watermark %d at once", p.replica.HighWatermark())
	}
	if !learnsWithin(lazyHighWatermarkDelay) {
		return fmt.Errorf("the follower has the high watermark %d after the delay", p.replica.HighWatermark())
	}
	item := event.ShardFetchItem{TP: p.tp, CurrentEpoch: -1, LastFetchedEpoch: -1, AllowFollower: true}
	follower.s.fetchState(p, &item, nil)
	c.produceOn(1, batch(1, 100, -1, 0), 1)
	if !learnsWithin(highWatermarkDelay) {
		return fmt.Errorf("a follower with a consumer has the old high watermark %d", p.replica.HighWatermark())
	}
	return nil
}

func TestLazyWatermarks_WaitOnlyWithoutConsumers(t *testing.T) {
	if err := checkLazyWatermarks(t); err != nil {
		t.Error(err)
	}
}
