package store

// Stats are the numbers of a store at one moment. Filling them walks over nothing, so that a shell may ask often.
type Stats struct {
	Occupied   int64  // bytes of the journal ring that frames keep from being written again
	Capacity   int64  // bytes of the whole ring
	Referred   int64  // bytes of segments that direct entries of the ring refer to: they count like the ring's (WAL6)
	Flying     int    // frames on their way to the disk
	Unwritten  int64  // bytes of batches that are in memory and not in their segments
	Warm       int64  // bytes of batches that are in their segments, and kept in memory for readers
	Partitions int    // that are held
	Full       bool   // something waits for room on the file system: see Full
	ReadOnly   bool   // a write or flush failed: nothing is written any more
	BadReads   uint64 // reads that failed, or whose bytes did not verify: every try counts
	Wounds     uint64 // grows whenever Damaged of some partition changes
	Scrub      ScrubStats
}

// Stats are the store's numbers now.
func (s *Store) Stats() Stats {
	return Stats{
		Occupied: s.journal.Occupied(), Capacity: s.journal.Capacity(), Referred: s.direct.referenced, Flying: s.journal.Flying(),
		Unwritten: s.parts.unwritten, Warm: s.cache.bytes, Partitions: len(s.Partitions()), BadReads: s.reader.badReads, Full: s.state != ReadOnly && s.Full(), ReadOnly: s.state == ReadOnly, Wounds: s.Wounds(), Scrub: s.scrub.stats,
	}
}

// Wounds counts the changes of what is damaged. While the store opens there are none: whoever asked which partitions they are of would be shown
// none yet, and not ask again.
func (s *Store) Wounds() uint64 {
	if s.state == Opening {
		return 0
	}
	return s.parts.damageChanges
}
