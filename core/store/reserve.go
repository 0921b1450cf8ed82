package store

import "github.com/highwater-log/highwater/core/event"

// The reserve is a file that holds nothing but room. When an order finds none, the file goes, and what is under way has room to end:
// direct writes, for which the journal waits, write-behind, the checkpoint that frees the ring, the record of a deletion. It is made again
// once nothing waits any more, and only then the store is not Full: so the broker takes appends again when there is room for more than
// the next one.
//
//	there ---- an order finds no room ----> given up ---- nothing waits, and the file finds room ----> there
//	appends are taken                       Full: appends are refused, and what frees room goes on
//
// A start finds it as it was, and gives it up like that. A power cut may lose it: then the next start makes it.
type reserveState struct {
	wrongSize bool       // there is one of another size
	exists    bool       // as far as this store knows: a file of its size
	busy      bool       // it is being made or removed
	released  bool       // given up, or there was no room for it
	retryAt   event.Time // when it is tried again
}

// diskReserve names the file.
func (e *env) reserveFile() event.File { return e.dir(event.FileReserve) }

// giveUpReserve lets the orders that found no room have it.
func (d *diskIO) releaseReserve(out *event.Buf) {
	r := &d.reserve
	if d.cfg.DiskReserve == 0 || r.busy || r.released {
		return
	}
	out.Hit("store/reserve-given-up")
	d.removeReserve(func(*event.Buf) { d.retries.retryAt = d.now }, out)
}

// dropReserve removes the file, whatever there is of it, and tries to make it later.
func (d *diskIO) removeReserve(then func(*event.Buf), out *event.Buf) {
	r := &d.reserve
	r.exists, r.busy, r.released = false, true, true
	d.remove(d.reserveFile(), func(out *event.Buf) {
		r.busy, r.retryAt = false, d.now+maxRetryBackoff
		then(out)
	}, out)
}

// wantsReserve reports whether the file is to be made now, or at reserve.at.
func (d *diskIO) needsReserve() bool {
	r := &d.reserve
	return d.cfg.DiskReserve > 0 && !r.exists && !r.busy && d.state == Ready && len(d.retries.waiting) == 0 && d.retries.inFlight == 0
}

// keepReserve makes the file, if it is not there and nothing waits for room. Where there is too little, none of it stays.
func (d *diskIO) maintainReserve(out *event.Buf) {
	r, file := &d.reserve, d.reserveFile()
	if r.wrongSize && !r.busy {
		r.wrongSize, r.busy = false, true
		d.remove(file, func(*event.Buf) { r.busy = false }, out)
	}
	if !d.needsReserve() || d.now < r.retryAt {
		return
	}
	r.busy = true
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
			r.exists, r.busy, r.released = true, false, false
		})), file, d.cfg.DiskReserve)
	})), file)
}

// noteReserveSize records the size of the reserve file found at startup.
func (d *diskIO) noteReserveSize(size int64) { d.reserve.wrongSize = size != d.cfg.DiskReserve }
