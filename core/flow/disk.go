package flow

import "github.com/highwater-log/highwater/core/event"

// DiskReads gives the reads of one disk what its flushes leave. It lowers their rate while they make flushes slow.
type DiskReads struct {
	limiter       Limiter
	intervalStart event.Time
	usual         event.Time // moving average of the flushes that shared the disk with no read; 0 before the first

	// These cover the current interval.
	flushes int64
	delay   event.Time // by which those that shared the disk with a read have exceeded usual, in all
}

const (
	// tolerableFlushDelay is how much longer than usual the mean flush may take, unless it usually takes longer still.
	tolerableFlushDelay = 2 * event.Millisecond
	// reservedReads is how many bytes may be read for each byte that is flushed even if flushes are delayed, so that a
	// lagging reader catches up.
	reservedReads = 2
	// forgetAfter is the time without flushes and reads after which the rate says nothing about the disk.
	forgetAfter = 10 * Interval
)

// NewDiskReads returns a DiskReads that limits nothing until reads have delayed flushes. Unlike bytes in a socket,
// reads that wait for a disk can be held back at once.
func NewDiskReads(unit int64) *DiskReads {
	return &DiskReads{limiter: Limiter{unit: unit, rate: maxRate}}
}

// OnFlushed records a flush of the given size, and whether any read was in flight during it.
func (d *DiskReads) OnFlushed(now, took event.Time, bytes int64, besideReads bool) {
	d.advance(now)
	d.limiter.reserved += reservedReads * bytes
	d.flushes++
	switch {
	case besideReads:
		d.delay += took - d.usual
	case d.usual == 0:
		d.usual = took
	default:
		d.usual += (took - d.usual) / 16
	}
}

// IsReady reports whether the next read may start.
func (d *DiskReads) IsReady(now event.Time) bool {
	d.advance(now)
	return now >= d.limiter.ReadyAt(History)
}

// Charge accounts for a read that starts.
func (d *DiskReads) Charge(now event.Time, bytes int64) { d.limiter.Charge(now, History, bytes) }

// advance adapts the rate, if an interval has ended.
func (d *DiskReads) advance(now event.Time) {
	elapsed := now - d.intervalStart
	if elapsed < Interval {
		return
	}
	if elapsed >= forgetAfter {
		d.limiter = NewDiskReads(d.limiter.unit).limiter
	} else {
		// The mean is over all flushes, or no rate would be low enough on a disk where one read causes that delay.
		d.limiter.delayed = d.delay > event.Time(d.flushes)*max(d.usual, tolerableFlushDelay)
		d.limiter.endInterval(now, elapsed)
	}
	d.intervalStart, d.flushes, d.delay = now, 0, 0
}
