package store

import "github.com/highwater-log/highwater/core/event"

// reserveState tracks a preallocated file that holds no data. When the disk fills, the file is removed so that work
// in progress can finish: direct writes, write-behind, a checkpoint, a deletion. The store stays Full until it has
// recreated the file, so appends resume only when a useful amount of space is free. It preallocates nothing meanwhile.
//
//	exists ---- ENOSPC ----> released ---- no retries left, and the file fits ----> exists
//	appends accepted         appends rejected; trims and deletions continue
//
// The file survives restarts and can be released during recovery. If a power loss destroys it, it is recreated.
type reserveState struct {
	extra     int64      // bytes besides Config.DiskReserve; see reserveForMoves
	wrongSize bool       // the file found at startup has a different size
	exists    bool       // allocated at the configured size
	busy      bool       // being created or removed
	released  bool       // removed, or could not be allocated
	retryAt   event.Time // when to try creating it again
}

func (e *env) reserveFile() event.File { return e.dir(event.FileReserve) }

// releaseReserve removes the reserve file, then retries waiting operations immediately.
func (d *diskIO) releaseReserve(out *event.Buf) {
	r := &d.reserve
	if d.cfg.DiskReserve == 0 || r.busy || r.released {
		return
	}
	out.Hit("store/reserve-given-up")
	d.removeReserve(func(*event.Buf) { d.retries.retryAt = d.now }, out)
}

// removeReserve removes the file, even if only partly allocated, and schedules its recreation.
func (d *diskIO) removeReserve(then func(*event.Buf), out *event.Buf) {
	r := &d.reserve
	r.exists, r.busy, r.released = false, true, true
	d.remove(d.reserveFile(), func(out *event.Buf) {
		r.busy, r.retryAt = false, d.now+maxRetryBackoff
		then(out)
	}, out)
}

// needsReserve reports whether the file should be created once reserve.retryAt is reached.
func (d *diskIO) needsReserve() bool {
	r := &d.reserve
	return d.cfg.DiskReserve > 0 && !r.exists && !r.busy && d.state == Ready && len(d.retries.waiting) == 0 &&
		d.retries.inFlight == 0
}

// maintainReserve creates the file if it is missing and no operation waits for space. If it does not fit, it is
// removed again.
func (d *diskIO) maintainReserve(out *event.Buf) {
	r := &d.reserve
	if r.wrongSize && !r.busy {
		r.wrongSize, r.exists, r.busy = false, false, true
		d.remove(d.reserveFile(), func(*event.Buf) { r.busy = false }, out)
	}
	if !d.needsReserve() || d.now < r.retryAt {
		return
	}
	r.busy = true
	file, size := d.reserveFile(), d.cfg.DiskReserve+r.extra
	tried := func(what string, then func(*event.Buf)) completion {
		return func(ev *event.Event, out *event.Buf) {
			if ev.Status == event.StatusNoSpace && d.state != ReadOnly {
				out.Hit("store/reserve-missed")
				d.removeReserve(func(*event.Buf) {}, out)
				return
			}
			d.requireSuccess(what, file, nil, then)(ev, out)
		}
	}
	out.CreateFile(d.register(tried("create", func(out *event.Buf) {
		out.AllocateFile(d.register(tried("reserve", func(*event.Buf) {
			r.exists, r.busy, r.released = size == d.cfg.DiskReserve+r.extra, false, false
		})), file, size)
	})), file)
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
func (d *diskIO) noteReserveSize(size int64) { d.reserve.wrongSize = size != d.cfg.DiskReserve }
