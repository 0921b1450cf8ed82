package flow

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// Window bounds the bytes that a leader has appended and one receiver has not flushed. The bound is what the receiver
// flushes in a target time. A write then waits for about that time, however much is offered.
type Window struct {
	unit   int64
	target event.Time
	// A longer route must widen the window soon, but a slow link must not pass for one before it is reported.
	roundTrip, latestRoundTrip recentMin

	added, released int64 // running totals
	limit           int64
	periodStart     event.Time
	periodBytes     int64 // released since periodStart
	// oversized is the size of the latest batch above the limit, and oversizedEnd is added after it.
	oversized, oversizedEnd int64

	// One byte at a time is timed, as TCP times a segment.
	lastAdded  event.Time
	timedByte  int64
	timedSince event.Time

	work       event.FollowerWork
	workDelays int // the number of delays that are summed in work.Delay
}

const (
	// initialUnits is the limit of a new Window, and the size of a new Path.
	initialUnits = 4
	// extraUnits is added to every limit. Windows that share a link then converge to equal shares.
	extraUnits = 1
	// roundTripPeriod is how long the shortest round trip is remembered at least.
	roundTripPeriod = 20 * event.Second
)

// NewWindow returns an empty Window that aims at a delay of target plus two round trips.
func NewWindow(unit int64, target event.Time) *Window {
	return &Window{unit: unit, target: target, limit: initialUnits * unit}
}

// ObserveRoundTrip records a measurement of the network to the receiver and back, unless it is 0. The shortest of the
// recent ones counts, because some have waited behind other data.
func (w *Window) ObserveRoundTrip(now, t event.Time) {
	if t > 0 {
		w.roundTrip.observe(now, t, roundTripPeriod)
		w.latestRoundTrip.observe(now, t, w.target)
	}
}

// RoundTrip returns the round trip of the network without queues, or 0 if it is unknown.
func (w *Window) RoundTrip() event.Time { return w.roundTrip.value() }

// LatestRoundTrip is like RoundTrip, but covers only the last seconds. It may include a queue.
func (w *Window) LatestRoundTrip() event.Time { return w.latestRoundTrip.value() }

// InFlight returns the bytes that have been added and not released.
func (w *Window) InFlight() int64 { return w.added - w.released }

// HasRoom reports whether a batch of the given size may be added. One that overtakes a waiting batch gets only a part
// of the window, so that a batch that is large or needs several windows at once does not starve.
func (w *Window) HasRoom(bytes int64, overtakes bool) bool {
	limit, inFlight := w.limit+extraUnits*w.unit, w.InFlight()
	switch {
	case overtakes:
		return inFlight < limit/4
	case bytes <= w.unit/8 && w.released < w.oversizedEnd:
		inFlight -= w.oversized // Otherwise it would wait for that batch, and then share a response with the next one.
	}
	return inFlight+min(bytes, limit/2) <= limit
}

// Add records appended bytes.
func (w *Window) Add(now event.Time, bytes int64) {
	wasEmpty := w.InFlight() == 0
	w.added += bytes
	w.lastAdded = now
	if bytes > w.limit {
		w.oversized = bytes
		w.oversizedEnd = w.added
	}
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
	late := w.Age(now) > w.period()
	w.remove(bytes)
	w.work.Bytes += bytes
	if w.released >= w.timedByte {
		w.observeDelay(now - w.timedSince)
		w.timeLastByte()
	}

	w.periodBytes += bytes
	elapsed := now - w.periodStart
	if elapsed < w.period() {
		if !late {
			w.limit = max(w.limit, w.periodBytes)
		}
		return
	}
	flushable := MulDiv(w.periodBytes, int64(w.period()), int64(elapsed))
	if late {
		w.limit = min(flushable, w.limit+w.limit/4+w.unit) // Reports can arrive in bunches.
	} else {
		w.limit = max(flushable, w.limit) // A light load does not show what is possible.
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

func (w *Window) period() event.Time { return w.target + min(2*w.LatestRoundTrip(), 3*w.target) }

func (w *Window) beginPeriod(now event.Time) {
	w.periodStart = now
	w.periodBytes = 0
}

func (w *Window) timeLastByte() {
	w.timedByte = w.added
	w.timedSince = w.lastAdded
}

func (w *Window) observeDelay(delay event.Time) {
	if w.workDelays == 0 || delay < w.work.LeastDelay {
		w.work.LeastDelay = delay
	}
	w.work.Delay += delay
	w.workDelays++
}

// Age returns for how long the timed byte has been in flight.
func (w *Window) Age(now event.Time) event.Time {
	if w.InFlight() == 0 {
		return 0
	}
	return now - w.timedSince
}

// TakeWork returns the receiver's work since the previous call, without its Node.
func (w *Window) TakeWork(now event.Time) event.FollowerWork {
	work := w.work
	work.RoundTrip = w.RoundTrip()
	if w.workDelays > 0 {
		work.Delay /= event.Time(w.workDelays)
	} else {
		work.Delay = w.Age(now)
		work.LeastDelay = work.Delay
	}
	w.work = event.FollowerWork{}
	w.workDelays = 0
	return work
}
