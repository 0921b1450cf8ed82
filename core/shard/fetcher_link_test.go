package shard

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// A follower whose store takes only a part of each response asks for less, but only if the network is slow.
func TestFetcher_AsksForLessOnSlowNetwork(t *testing.T) {
	for _, latency := range []event.Time{10 * event.Millisecond, slowResponse / 2} {
		c := newIdleCluster(t, 1)
		leader, follower := c.node(1), c.node(2)
		c.latency = latency
		const batches = 40
		for seq := range uint64(batches) {
			leader.now = c.now
			leader.produce(1, seq+1, 1, batch(1, int(follower.s.store.MaxBatch())/2, -1, 0), 1)
			leader.drainIO()
			c.collect(leader)
		}
		smallest := int32(fetchMaxBytes)
		log := follower.s.partitions[partitionOf(1)].log.Log()
		for end := c.now + 120*event.Second; log.End() < batches && c.now < end; c.run(latency) {
			for _, l := range c.open {
				smallest = min(smallest, l.body.(*event.ReplicaFetch).MaxBytes)
			}
		}
		limited, want := smallest < fetchMaxBytes, 2*latency >= slowResponse
		if limited != want || log.End() < batches {
			t.Errorf("latency %v: copied %d of %d batches, and the smallest request was for %d bytes; want a limit: %t",
				latency, log.End(), batches, smallest, want)
		}
	}
}
