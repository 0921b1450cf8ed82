package shard

import "testing"

// Stats count each append once, exclude duplicates and rejected batches, and include blocked requests.
func TestStats_CountAppendsAndBlockedRequests(t *testing.T) {
	r := newHarness(t)
	r.boot()
	r.assign(true, 1, 2)
	once := batch(3, 100, 7, 0)
	r.produce(1, 0, -1, once, 1)
	r.drainIO()
	r.produce(1, 1, -1, once, 1)                    // a duplicate
	r.produce(1, 2, -1, batch(1, 100, -1, 0), 3)    // no such partition
	r.produce(1, 3, -1, batch(1, 40_000, -1, 0), 1) // too large
	r.drainIO()
	s := r.s.Stats()
	if s.Batches != 1 || s.Records != 3 || s.Bytes != uint64(len(once)) || s.Store.Partitions != 2 ||
		s.TotalBlocked != 0 {
		t.Errorf("after one batch: %+v", s)
	}
	large := batch(1, 20_000, -1, 0)
	const many = 8
	for i := range many {
		r.produce(2, uint64(i), -1, large, 2)
	}
	s = r.s.Stats()
	if s.Blocked == 0 || s.TotalBlocked != uint64(s.Blocked) || s.Store.InFlight == 0 || s.Store.Occupied == 0 ||
		s.Store.Unwritten < int64(len(large)) {
		t.Errorf("with writes in flight: %+v", s)
	}
	r.drainIO()
	s = r.s.Stats()
	if s.Blocked != 0 || s.TotalBlocked == 0 || s.Batches != 1+many || s.Records != 3+many ||
		s.Store.InFlight != 0 {
		t.Errorf("after writes completed: %+v", s)
	}
	if n := testing.AllocsPerRun(10, func() { s = r.s.Stats() }); n != 0 {
		t.Errorf("got %.0f allocations, want 0", n)
	}
}
