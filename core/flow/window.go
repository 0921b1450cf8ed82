package flow

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// Window bounds the bytes that a leader has appended and one receiver has not flushed. The bound is what the receiver
// flushes in a target time. By Little's law a write then waits for about that time, however much is offered.
type Window struct {
	unit      int64
	target    event.Time
	roundTrip event.Time

	added, released int64 // running totals
	limit           int64
	periodStart     event.Time
	periodBytes     int64 // released since periodStart

	// One byte at a time is timed, as TCP times a segment.
	lastAdded  event.Time
	timedByte  int64
	timedSince event.Time
	usual      recentMin  // of all delays
	least      event.Time // of the delays since TakeDelayed, or Never

	work       Work
	workDelays int // the number of delays that are summed in work.Delay
}

// Work is what a follower has flushed for one leader shard in some time, as a member of its ISRs.
type Work struct {
	Node      event.NodeID
	Bytes     int64
	Delay     event.Time // mean time from an append until the follower reports its flush
	RoundTrip event.Time // of the network without queues
}

const (
	// initialUnits is the limit of a new Window.
	initialUnits = 8
	// extraUnits is added to every limit. Windows that share a link then converge to equal shares.
	extraUnits = 2
	// tolerableDelay is how much longer than usual a commit may take before bulk traffic must yield.
	tolerableDelay = 50 * event.Millisecond
	// maxUsualDelay keeps lasting overload from becoming the usual delay. It excludes the round trip.
	maxUsualDelay = 100 * event.Millisecond
)

// NewWindow returns an empty Window that aims at a delay of target plus two round trips.
func NewWindow(unit int64, target event.Time) *Window {
	return &Window{unit: unit, target: target, limit: initialUnits * unit, least: event.Never}
}

// SetRoundTrip sets the time that the network needs to the receiver and back.
func (w *Window) SetRoundTrip(t event.Time) { w.roundTrip = t }

// InFlight returns the bytes that have been added and not released.
func (w *Window) InFlight() int64 { return w.added - w.released }

// HasRoom reports whether another batch may be added. One that overtakes a waiting batch gets only half of the window,
// so that a batch that needs several windows at once does not starve.
func (w *Window) HasRoom(overtakes bool) bool {
	limit := w.limit + extraUnits*w.unit
	if overtakes {
		limit /= 2
	}
	return w.unit == 0 || w.InFlight() < limit
}

// Add records appended bytes.
func (w *Window) Add(now event.Time, bytes int64) {
	wasEmpty := w.InFlight() == 0
	w.added += bytes
	w.lastAdded = now
	if !wasEmpty {
		return
	}
	w.timeLastByte()
	if now-w.periodStart >= w.period() { // Idle time says nothing about the receiver's rate.
		w.beginPeriod(now)
	}
}

// Release records bytes that the receiver has flushed.
func (w *Window) Release(now event.Time, bytes int64) {
	w.remove(bytes)
	w.work.Bytes += bytes
	if w.released >= w.timedByte {
		w.observeDelay(now, now-w.timedSince)
		w.timeLastByte()
	}

	w.periodBytes += bytes
	elapsed := now - w.periodStart
	if elapsed < w.period() {
		w.limit = max(w.limit, w.periodBytes)
		return
	}
	flushable := MulDiv(w.periodBytes, int64(w.period()), int64(elapsed))
	if w.InFlight()+bytes > flushable || flushable > w.limit { // A light load does not show what is possible.
		w.limit = flushable
	}
	w.beginPeriod(now)
}

// Discard removes bytes that no commit waits for any longer.
func (w *Window) Discard(bytes int64) {
	w.remove(bytes)
	if w.released >= w.timedByte {
		w.timeLastByte()
	}
}

func (w *Window) remove(bytes int64) {
	if bytes < 0 || bytes > w.InFlight() {
		invariant.Violated("FL-1: removing %d bytes from a window of %d", bytes, w.InFlight())
	}
	w.released += bytes
}

func (w *Window) period() event.Time { return w.target + min(2*w.roundTrip, 3*w.target) }

func (w *Window) beginPeriod(now event.Time) {
	w.periodStart = now
	w.periodBytes = 0
}

func (w *Window) timeLastByte() {
	w.timedByte = w.added
	w.timedSince = w.lastAdded
}

func (w *Window) observeDelay(now, delay event.Time) {
	w.usual.observe(now, delay)
	w.least = min(w.least, delay)
	w.work.Delay += delay
	w.workDelays++
}

// age returns for how long the timed byte has been in flight.
func (w *Window) age(now event.Time) event.Time {
	if w.InFlight() == 0 {
		return 0
	}
	return now - w.timedSince
}

// TakeDelayed reports whether the receiver has made commits wait for much longer than usual since the previous call.
// known is false if there is no evidence either way.
func (w *Window) TakeDelayed(now event.Time) (delayed, known bool) {
	least := w.least
	w.least = event.Never
	// TCP repairs a lost packet in one more round trip, also on a link that has room.
	bound := min(max(w.usual.value(), w.roundTrip), w.roundTrip+maxUsualDelay) + w.roundTrip + tolerableDelay
	if w.age(now) > bound {
		return true, true
	}
	known = least != event.Never
	return known && least > bound, known
}

// TakeWork returns the receiver's work since the previous call, without its Node.
func (w *Window) TakeWork(now event.Time) Work {
	work := w.work
	work.RoundTrip = w.roundTrip
	work.Delay = w.age(now)
	if w.workDelays > 0 {
		work.Delay = w.work.Delay / event.Time(w.workDelays)
	}
	w.work = Work{}
	w.workDelays = 0
	return work
}

// RoundTrip returns the argument of SetRoundTrip.
func (w *Window) RoundTrip() event.Time { return w.roundTrip }
