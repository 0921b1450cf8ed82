package store

import "github.com/highwater-log/highwater/core/event"

// writeCheck finds out whether the disk of a ReadOnly store works again, with a durable write to the reserve file,
// which holds no data. The store stays ReadOnly: only a new recovery can tell what the failure has left on the disk.
type writeCheck struct {
	at           event.Time // of the next attempt; 0 for none
	delay        event.Time
	failedAfter  event.IOID // the last operation that the store had begun when it failed
	passed       bool
	inaccessible bool // the store has failed because it could not reach a file
	// repeat, unless it is nil, emits an operation that must reach that file first. Recovery would fail without it.
	repeat func(id event.IOID, out *event.Buf)
}

// noteInaccessible records that the operation what could not reach file. A creation and a removal are repeated, since
// only they show that the directory is writable. That has the same result as if they had been slow.
func (c *writeCheck) noteInaccessible(what string, file event.File) {
	c.repeat = func(id event.IOID, out *event.Buf) {
		switch {
		case what == "create":
			out.CreateFile(id, file)
		case what == "remove":
			out.RemoveFile(id, file)
		case file.IsDir():
			out.ListDir(id, file)
		default:
			out.ReadFile(id, file, 0, event.BlockSize)
		}
	}
}

// maxWriteCheckDelay limits the backoff of a writeCheck.
const maxWriteCheckDelay = 8 * event.Second

func (c *writeCheck) schedule(now, delay event.Time) {
	if delay > 0 {
		c.at, c.delay = now+delay, delay
	}
}

// run makes an attempt, if one is due.
func (c *writeCheck) run(d *diskIO, out *event.Buf) {
	if c.at == 0 || d.now < c.at {
		return
	}
	c.at = 0
	retry := func() { c.schedule(d.now, min(2*c.delay, maxWriteCheckDelay)) }
	if len(d.pending) > 0 && d.pending[0].id <= c.failedAfter { // That operation may use the same file.
		out.Hit("store/write-check-postponed")
		retry()
		return
	}
	out.Hit("store/write-checked")
	if c.repeat == nil {
		c.write(d, retry, out)
		return
	}
	c.repeat(d.register(func(ev *event.Event, out *event.Buf) {
		if ev.Status.PreventedRead() {
			retry()
			return
		}
		c.write(d, retry, out)
	}), out)
}

// write makes the test write, and calls retry if it fails.
func (c *writeCheck) write(d *diskIO, retry func(), out *event.Buf) {
	out.CreateFile(d.register(func(ev *event.Event, out *event.Buf) {
		if ev.Status != event.StatusOK {
			retry()
			return
		}
		memory := d.cfg.Alloc(event.BlockSize)
		block := memory.Bytes[:event.BlockSize]
		clear(block)
		out.WriteFile(d.register(func(ev *event.Event, out *event.Buf) {
			out.Drop(memory)
			c.passed = ev.Status == event.StatusOK && ev.N == event.BlockSize
			if !c.passed {
				retry()
			}
		}), d.reserveFile(), 0, block, true)
	}), d.reserveFile())
}

// TakeWritable reports, once, that the disk of a ReadOnly store has accepted a write again.
func (s *Store) TakeWritable() bool {
	passed := s.disk.check.passed
	s.disk.check.passed = false
	return passed
}
