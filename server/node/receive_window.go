package node

import (
	"net"
	"time"

	"github.com/highwater-log/highwater/server/platform"
)

// receiveWindow narrows the TCP window of a client whose requests wait for commits
// (docs/internals/design/replication.md#pacing-writes). The kernel would accept megabytes from it in bursts. Those take
// the incoming link from replication, and make its packets overflow the queues.
type receiveWindow struct {
	widest int       // the largest limit that it has had, in bytes, or 0 while it is not narrowed
	until  time.Time // zero from a call of narrow until the next read

	waited time.Duration // the sum of the waits that may lead to the next call of narrow
	since  time.Time     // when the first of them began
}

const (
	// A window has at least minWindow bytes and minSegments. With less than a segment, a sender waits for a timer.
	minWindow   = 16 << 10
	minSegments = 4
	// readerDelay is added to the round trip, because the window opens only when the reader has run.
	readerDelay = 10 * time.Millisecond
	// narrowTime is for how long a window stays narrow after the reader has waited. A client that the window slows down
	// no longer waits for commits, so the limit then ends.
	narrowTime = 5 * time.Second
	// minWaited is the sum of waits after which the broker, and not a large request or a pause, may set the pace.
	minWaited = 200 * time.Millisecond
)

// afterWait narrows the window if the broker is what slows the client down. The reader has waited for commits from
// began until now, and the client has already sent more. That must have taken most of the recent time: the measured
// rate of a client that pauses is its own, and a window for that rate would slow each of its requests.
func (w *receiveWindow) afterWait(socket net.Conn, rate int64, began, now time.Time) {
	if w.waited == 0 {
		w.since = began
	}
	w.waited += now.Sub(began)
	if w.widest == 0 && w.waited < minWaited {
		return
	}
	if w.widest > 0 || 2*w.waited >= now.Sub(w.since) {
		w.narrow(socket, rate)
	}
	w.waited = 0
}

// narrow lets the client send about twice the given bytes per second. Errors leave the window as it is.
func (w *receiveWindow) narrow(socket net.Conn, rate int64) {
	w.until = time.Time{}
	withDescriptor(socket, func(fd uintptr) {
		roundTrip, segment, err := platform.TCPPath(fd)
		if err != nil {
			return
		}
		needed := min(2*rate*(roundTrip+readerDelay).Milliseconds()/1000, 1<<30)
		bytes := max(int(needed), minWindow, minSegments*segment)
		previous, _ := platform.SetWindowClamp(fd, bytes) // It is 0 after an error.
		w.widest = max(w.widest, previous, bytes)
	})
}

// restore precedes each read, and ends the limit once narrowTime has passed.
func (w *receiveWindow) restore(socket net.Conn, now time.Time) {
	if w.widest == 0 {
		return
	}
	if w.until.IsZero() {
		w.until = now.Add(narrowTime)
	}
	if now.Before(w.until) {
		return
	}
	withDescriptor(socket, func(fd uintptr) {
		previous, _ := platform.SetWindowClamp(fd, w.widest) // It fails only for a socket that is no longer read.
		if previous > w.widest {
			_, _ = platform.SetWindowClamp(fd, previous) // The kernel has raised the limit meanwhile.
		}
	})
	w.widest = 0
}
