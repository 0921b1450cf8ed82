package flow

import (
	"cmp"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// DiskReads gives the reads of one disk what its flushes leave, while there are flushes. It allows as many bytes in
// flight as do not slow those down: many on a disk that works in parallel, and one read on a disk that does not. If
// flushes are slow even so, it lowers the rate of the reads. The zero value is ready to use.
type DiskReads struct {
	depth         int64 // bytes in flight from which a read waits; at least minReadDepth applies
	depthReached  bool  // a read has waited for that since the last flush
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
	// minReadDepth is the lowest limit on the bytes in flight.
	minReadDepth = 1 << 20
)

// OnFlushed records a flush of the given size, and whether any read was in flight during it.
func (d *DiskReads) OnFlushed(now, took event.Time, bytes int64, besideReads bool) {
	d.advance(now)
	d.flushed += bytes
	d.flushes++
	slowed := besideReads && took > d.usual*3/2
	if mutant.Enabled(mutant.ReadDepthKept) {
		slowed = false
	}
	switch {
	case slowed:
		d.depth = max(d.depth/2, reservedReads*bytes)
	case d.depthReached: // The depth grows only while it is used, so it cannot exceed what the readers have in flight.
		d.depth = max(d.depth, minReadDepth) * 17 / 16
	}
	d.depthReached = false
	switch {
	case besideReads:
		d.delay += took - d.usual
	case d.usual == 0:
		d.usual = took
	default:
		d.usual += (took - d.usual) / 16
	}
}

// IsReady reports whether the next read may start beside reads of inFlight bytes.
func (d *DiskReads) IsReady(now event.Time, inFlight int64) bool {
	d.advance(now)
	if inFlight >= max(d.depth, minReadDepth) {
		d.depthReached = true
		return false
	}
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
	d.intervalStart, d.read, d.flushed, d.flushes, d.delay = now, 0, 0, 0, 0
}
