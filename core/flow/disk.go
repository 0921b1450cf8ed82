package flow

import (
	"cmp"

	"github.com/highwater-log/highwater/core/event"
)

// DiskReads gives the reads of one disk what its flushes leave. It lowers their rate while they make flushes slow.
// Unlike bytes in a socket, reads that wait for a disk can be held back at once. The zero value has no limit yet.
type DiskReads struct {
	pacer         Pacer
	intervalStart event.Time
	usual         event.Time // moving average of the flushes that shared the disk with no read; 0 before the first

	// These cover the current interval.
	read, flushed int64 // bytes
	flushes       int64
	delay         event.Time // by which those that shared the disk with a read have exceeded usual, in all
}

const (
	// tolerableFlushDelay is how much longer than usual the mean flush may take, unless it usually takes longer still.
	tolerableFlushDelay = 2 * event.Millisecond
	// reservedReads is how many bytes may be read for each byte that is flushed even if flushes are delayed, so that a
	// lagging reader catches up.
	reservedReads = 2
)

// OnFlushed records a flush of the given size, and whether any read was in flight during it.
func (d *DiskReads) OnFlushed(now, took event.Time, bytes int64, besideReads bool) {
	d.advance(now)
	d.flushed += bytes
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
	return now >= d.pacer.readyAt
}

// Charge accounts for a read that starts.
func (d *DiskReads) Charge(now event.Time, bytes int64) {
	d.read += bytes
	d.pacer.Charge(now-Interval, bytes)
}

// advance adapts the rate, if an interval has ended.
func (d *DiskReads) advance(now event.Time) {
	elapsed := now - d.intervalStart
	if elapsed < Interval {
		return
	}
	perSecond := func(bytes int64) int64 { return MulDiv(bytes, int64(event.Second), int64(elapsed)) }
	rate, used := d.pacer.rate, perSecond(d.read)
	switch {
	// The mean is over all flushes, or no rate would be low enough on a disk where one read causes that delay.
	case d.delay > event.Time(d.flushes)*max(d.usual, tolerableFlushDelay):
		rate = max(MulDiv(min(cmp.Or(rate, used), used), 4, 5), perSecond(reservedReads*d.flushed), Unit)
	case rate == 0 || d.pacer.readyAt <= now && rate/3 >= used:
		rate = 0
	default:
		rate = MulDiv(rate, 9, 8)
	}
	d.pacer.SetRate(now, rate)
	*d = DiskReads{pacer: d.pacer, intervalStart: now, usual: d.usual}
}
