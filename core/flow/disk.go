package flow

import "github.com/highwater-log/highwater/core/event"

// DiskReads gives the reads of one disk what its flushes leave. It lowers their rate while they make flushes slow.
type DiskReads struct {
	limiter       Limiter
	intervalStart event.Time
	usual         event.Time // moving average of the flushes that shared the disk with no read; 0 before the first

	// These cover the flushes of the current interval that shared the disk with a read.
	flushes int64
	took    event.Time
}

const (
	// tolerableFlushDelay is how much longer than usual a flush may take, unless it usually takes longer still.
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
	switch {
	case besideReads:
		d.flushes++
		d.took += took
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
		d.limiter.delayed = d.took > event.Time(d.flushes)*(d.usual+max(d.usual, tolerableFlushDelay))
		d.limiter.endInterval(now, elapsed)
	}
	d.intervalStart, d.flushes, d.took = now, 0, 0
}
