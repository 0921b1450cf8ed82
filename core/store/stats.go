package store

// Stats is a snapshot of a store's gauges and counters.
type Stats struct {
	Occupied      int64 // journal bytes that cannot be reused yet
	Capacity      int64 // journal size in bytes
	Referenced    int64 // bytes of direct writes that count toward journal occupancy (WAL6)
	InFlight      int   // journal frames in flight
	Unwritten     int64 // bytes of batches not yet written to their segments
	Cached        int64 // bytes of memory held by written batches that are kept for readers
	Partitions    int
	Full          bool   // see Store.Full
	ReadOnly      bool   // a write or flush has failed
	Inaccessible  bool   // that failure was event.StatusInaccessible, which is no sign of a bad disk
	BadReads      uint64 // read attempts that failed or did not verify
	DamageChanges uint64 // see Store.DamageChanges
	Prevented     PreventedReads
	Scrub         ScrubStats
	ReadCache     CacheStats
	Retained      RetainedStats
}

// Stats returns the current statistics in constant time.
func (s *Store) Stats() Stats {
	return Stats{
		Occupied:      s.journal.Occupied(),
		Capacity:      s.journal.Capacity(),
		Referenced:    s.direct.referenced,
		InFlight:      s.journal.InFlight(),
		Unwritten:     s.parts.unwritten,
		Cached:        s.cache.bytes,
		Partitions:    len(s.Partitions()),
		BadReads:      s.reader.badReads,
		Full:          s.state != ReadOnly && s.Full(),
		ReadOnly:      s.state == ReadOnly,
		DamageChanges: s.DamageChanges(),
		Prevented:     s.disk.reads.prevented,
		Inaccessible:  s.disk.check.inaccessible,
		Scrub:         s.scrub.stats,
		ReadCache:     s.CacheStats(),
		Retained:      s.mover.stats,
	}
}

// DamageChanges returns a counter that grows whenever the damage of any partition changes. It is 0 while the store is
// Opening, because a caller that reacted then would see no partitions and would not check again.
func (s *Store) DamageChanges() uint64 {
	if s.state == Opening {
		return 0
	}
	return s.parts.damageChanges
}
