package replication

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// A follower whose store takes only a part of each response asks for less, but only if the network is slow.
func TestFetcher_AsksForLessOnSlowNetwork(t *testing.T) {
	for _, latency := range []event.Time{10 * event.Millisecond, slowResponse / 2} {
		c, leader, follower := newPair()
		c.latency = latency
		const batches = 40
		for range batches {
			leader.append(batchOfSize(int(follower.store.MaxBatch()) / 2))
			leader.completeIO()
		}
		smallest := int32(fetchMaxBytes)
		log := follower.p.Log()
		for end := c.now + 120*event.Second; log.End() < batches && c.now < end; c.run(latency) {
			for _, l := range c.packets {
				if m, ok := l.body.(*event.ReplicaFetch); ok {
					smallest = min(smallest, m.MaxBytes)
				}
			}
		}
		limited, want := smallest < fetchMaxBytes, 2*latency >= slowResponse
		if limited != want || log.End() < batches {
			t.Errorf("latency %v: copied %d of %d batches, and the smallest request was for %d bytes; want a limit: %t",
				latency, log.End(), batches, smallest, want)
		}
	}
}
