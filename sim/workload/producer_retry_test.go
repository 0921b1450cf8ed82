package workload

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
)

// DUPLICATE_SEQUENCE_NUMBER is legal only for a retry that later batches pushed out of the deduplication window.
func TestProducer_RetryOutsideDedupWindow(t *testing.T) {
	for _, later := range []int{dedupWindow - 1, dedupWindow} {
		s := newDriver(t, fault.Client{Role: fault.Producer, Idempotent: true, InFlight: 1, Timeout: event.Second}, 1)
		s.tick(2 * event.Second)
		s.connect()
		p := s.c.role.(*producer)
		p.sequence(p.open[0].partitionRef).batches += later
		s.produced(event.CodeDuplicateSequence, -1)
		if legal := s.c.Err() == nil; legal != (later == dedupWindow) {
			t.Errorf("%d later batches: got error %v", later, s.c.Err())
		}
	}
}

// A producer that gives up on a leaderless partition abandons its ID, and must not continue without a new one.
func TestProducer_StartsNothingWithoutID(t *testing.T) {
	s := newDriver(t, fault.Client{Role: fault.Producer, Idempotent: true, InFlight: 1, Timeout: event.Second}, 2)
	p := s.c.role.(*producer)
	s.c.conns = append(s.c.conns, s.c.conns[0]) // only clusters have leaderless partitions
	s.c.topics[0].leaders = []int{0, noLeader}
	p.open[0].partition, p.open[0].inFlight, p.inFlight = 1, false, 0
	s.m.Now += 2 * leaderTimeout
	p.pump(s.c, s.m)
	if n := len(s.c.History()); !p.needsID(s.c) || n != 1 {
		t.Errorf("got producer ID %d and %d operations, want no ID and 1 operation", p.id.pid, n)
	}
}
