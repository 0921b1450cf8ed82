package store

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// reserveState tracks a preallocated file that holds no data. When the disk fills, the file is removed so that work
// in progress can finish: direct writes, write-behind, a checkpoint, a deletion. The store stays Full until it has
// recreated the file, so appends resume only when a useful amount of space is free. It preallocates nothing meanwhile.
//
//	whole --- ENOSPC ---> none --- no retries left ---> minimum --- the rest fits ---> whole
//	all appends           trims and deletions           also essential appends
//
// The stores of a disk tell each other which of these they have. All are Full unless each has its whole reserve, and
// while one has none, the others keep only their minimum.
//
// The file survives restarts and can be released during recovery. If a power loss destroys it, it is recreated.
type reserveState struct {
	extra      int64          // bytes besides Config.DiskReserve; see reserveForMoves
	foundSize  int64          // of the file at startup
	wrongSize  bool           // the file found at startup has a different size
	missing    bool           // an earlier process has released it, and this one has yet to allocate it
	exists     bool           // allocated at the configured size
	hasMinimum bool           // at least minimumReserve is allocated
	busy       bool           // being created or removed
	released   bool           // removed, shrunk, or could not be allocated
	retryAt    event.Time     // when to try creating it again
	neighbors  event.Shortage // see Store.SetNeighborShortage
}

// minimumReserve returns the bytes that a full store holds for its next recovery before it admits essential appends.
func (e *env) minimumReserve() int64 { return ceilBlock(e.cfg.DiskReserve / 4) }

// Shortage returns how much of its reserve the store is waiting for. A new store that has no room for its first journal
// chunks lacks all of it: the broker cannot start, and so frees nothing, until the other stores shrink theirs.
func (s *Store) Shortage() event.Shortage {
	lacksJournal := s.state == Opening && !s.journal.Ready() && s.journal.Starved()
	if mutant.Enabled(mutant.NewJournalWaitsAlone) {
		lacksJournal = false
	}
	switch r := &s.disk.reserve; {
	case lacksJournal:
		return event.ShortageTotal
	case !r.released || s.state != Opening && s.state != Ready && s.state != Stopping:
		return event.ShortageNone
	case r.hasMinimum:
		return event.ShortagePartial
	}
	return event.ShortageTotal
}

// SetNeighborShortage records the greatest Shortage of the other stores and the cleaners on the same disk.
func (s *Store) SetNeighborShortage(shortage event.Shortage) {
	if mutant.Enabled(mutant.FullPerShard) {
		return
	}
	s.disk.reserve.neighbors = shortage
	s.disk.limitJournalGrowth()
}

// ReservedBytes returns the disk space that the reserve file and the journal's ring take.
func (s *Store) ReservedBytes() int64 {
	n := s.journal.Allocated()
	if r := &s.disk.reserve; r.exists {
		n += s.cfg.DiskReserve + r.extra
	} else if r.hasMinimum {
		n += s.minimumReserve()
	}
	return n
}

// HasRecoverySpace reports whether the store holds its minimum reserve, and no operation waits for space. Essential
// work may then use what is free, even if the store is Full.
func (s *Store) HasRecoverySpace() bool { return s.disk.reserve.hasMinimum && !s.disk.awaitsSpace() }

// EssentialAdmission is the admission of a batch of size bytes for which PrepareAppend has returned NoSpace, if it is
// one of the small writes that consumers depend on.
func (s *Store) EssentialAdmission(size int) Admission {
	covered := s.HasRecoverySpace() && s.parts.unwritten+int64(size) <= s.minimumReserve()/2
	if mutant.Enabled(mutant.EssentialTakesReserve) {
		covered = true
	}
	mayWait := s.journal.Occupied() > 0
	if mutant.Enabled(mutant.EssentialNeverWaits) {
		mayWait = false
	}
	switch {
	case !covered || int64(size) > s.MaxBatch():
		return NoSpace
	case int64(size) <= s.AppendCapacity():
		return Admitted
	case mayWait:
		// A checkpoint will free the journal, or fail for lack of space, which ends the wait too. A rejection would
		// make the coordinator load its state again.
		return AwaitJournal
	}
	return NoSpace
}

func (e *env) reserveFile() event.File { return e.dir(event.FileReserve) }

// releaseReserve removes the reserve file, then retries waiting operations immediately.
func (d *diskIO) releaseReserve(out *event.Buf) {
	r := &d.reserve
	if d.cfg.DiskReserve == 0 || r.busy || r.released && !r.hasMinimum {
		return
	}
	out.Hit("store/reserve-given-up")
	d.removeReserve(func(*event.Buf) { d.retries.retryAt = d.now }, out)
}

// removeReserve removes the file, even if only partly allocated, and schedules its recreation.
func (d *diskIO) removeReserve(then func(*event.Buf), out *event.Buf) {
	r := &d.reserve
	r.exists, r.busy, r.released = false, true, true
	r.hasMinimum = false
	d.remove(d.reserveFile(), func(out *event.Buf) {
		r.busy, r.retryAt = false, d.now+maxRetryBackoff
		then(out)
	}, out)
}

// needsReserve reports whether the file should be created or resized once reserve.retryAt is reached.
func (d *diskIO) needsReserve() bool {
	r := &d.reserve
	return d.cfg.DiskReserve > 0 && (!r.exists || r.neighbors == event.ShortageTotal) && !r.busy && d.state == Ready &&
		!d.awaitsSpace()
}

// maintainReserve allocates as much of the file as the store may have, if no operation waits for space.
func (d *diskIO) maintainReserve(out *event.Buf) {
	r := &d.reserve
	if r.wrongSize && !r.busy {
		r.wrongSize, r.exists, r.busy = false, false, true
		r.hasMinimum = false
		d.remove(d.reserveFile(), func(*event.Buf) { r.busy = false }, out)
	}
	if !d.needsReserve() || d.now < r.retryAt {
		return
	}
	r.busy = true
	out.CreateFile(d.registerReserveStep("create", d.growReserve), d.reserveFile())
}

// growReserve allocates the file. On a full disk it begins with the minimum, which it keeps if the rest does not fit.
func (d *diskIO) growReserve(out *event.Buf) {
	r := &d.reserve
	switch {
	case !r.hasMinimum && (r.released || r.neighbors != event.ShortageNone):
		out.AllocateFile(d.registerReserveStep("reserve", func(out *event.Buf) {
			r.hasMinimum = true
			d.growReserve(out)
		}), d.reserveFile(), d.minimumReserve())
	case r.neighbors == event.ShortageTotal:
		out.Hit("store/reserve-shared")
		d.shrinkReserve(out)
	default:
		size := d.cfg.DiskReserve + r.extra
		out.AllocateFile(d.registerReserveStep("reserve", func(*event.Buf) {
			r.exists = size == d.cfg.DiskReserve+r.extra
			r.hasMinimum = true
			r.busy, r.released, r.missing = false, false, false
		}), d.reserveFile(), size)
	}
}

// registerReserveStep registers an operation that grows the file. After ENOSPC it frees what that may have allocated.
func (d *diskIO) registerReserveStep(what string, then func(*event.Buf)) event.IOID {
	return d.attempt(what, d.reserveFile(), 0, func(out *event.Buf) {
		out.Hit("store/reserve-missed")
		if d.reserve.hasMinimum {
			d.shrinkReserve(out)
		} else {
			d.removeReserve(proceed, out)
		}
	}, then)
}

// shrinkReserve truncates the file to its minimum, and schedules the next attempt to grow it.
func (d *diskIO) shrinkReserve(out *event.Buf) {
	r := &d.reserve
	if !r.hasMinimum || !r.busy {
		invariant.Violated("S-30: the reserve is truncated to a minimum that it may not have: %+v", *r)
	}
	r.exists, r.released = false, true
	d.truncate(d.reserveFile(), d.minimumReserve(), func(*event.Buf) {
		r.busy, r.retryAt = false, d.now+maxRetryBackoff
	}, out)
}

// reserveForMoves adds the size of the journal to the file while the store has retained chunks. Deleting records from
// a full disk frees such chunks only once their other records have been moved, which needs space.
func (d *diskIO) reserveForMoves(needed bool) {
	r, extra := &d.reserve, int64(0)
	if needed && d.cfg.DiskReserve > 0 {
		extra = d.journal.Capacity()
	}
	if extra != r.extra {
		r.extra, r.exists, r.wrongSize = extra, false, r.wrongSize || !needed
	}
}

// hasReserve reports whether the file, if one is configured, has the size for moves.
func (d *diskIO) hasReserve() bool {
	return d.cfg.DiskReserve == 0 || d.reserve.exists && d.reserve.extra > 0
}

// noteReserveSize records the size of the reserve file found at startup.
func (d *diskIO) noteReserveSize(size int64) {
	d.reserve.foundSize = size
	d.reserve.wrongSize = size != d.cfg.DiskReserve
}
