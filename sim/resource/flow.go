package resource

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
)

// The defaults of TCP on Linux. Sizes are in bytes.
const (
	packetSize        = 1448
	initialWindow     = 10 * packetSize // RFC 6928
	minBuffer         = 64 << 10
	maxBuffer         = 4 << 20 // net.ipv4.tcp_wmem
	retransmitTimeout = 200 * event.Millisecond
)

// maxRun is the most bytes that travel together, as with segmentation offload.
const maxRun = 64 << 10

// Flow is one direction of a TCP connection.
type Flow struct {
	from, to *Link
	path     *Path
	seed     uint64
	sent     uint64 // runs so far; indexes the random losses

	runs        []run // the unacknowledged ones, oldest first
	departed    int   // how many of them have left the queues
	unacked     int   // bytes in runs
	queued      int   // bytes in runs[departed:]
	queuedUntil event.Time
	lastArrival event.Time

	window    int // the congestion window
	threshold int // the window at which slow start ends
	buffer    int // see Buffer
	stuck     bool
}

// run is consecutive packets.
type run struct {
	bytes          int
	departs, acked event.Time
}

// NewFlow returns an idle flow. seed decides which packets are lost. Acknowledgements have the delay of path too.
func NewFlow(from, to *Link, path *Path, seed uint64) *Flow {
	return &Flow{
		from: from, to: to, path: path, seed: seed, window: initialWindow, threshold: maxBuffer, buffer: minBuffer,
	}
}

// Buffer returns how many unsent bytes the sender's socket accepts. Like the kernel's, it grows with the bytes in
// flight and never shrinks.
func (f *Flow) Buffer() int { return f.buffer }

// ReceiveWindow returns how many bytes may be sent that the receiver has not read.
func (f *Flow) ReceiveWindow() int { return min(2*f.buffer, maxBuffer) }

// Delay returns the time that a packet takes without queues.
func (f *Flow) Delay() event.Time { return f.path.Delay }

// Stuck reports whether the last call of Send failed because of the path's MTU.
func (f *Flow) Stuck() bool { return f.stuck }

// Send sends some of the available bytes, which must be at least one. It returns their number and the time at which
// they arrive. If it can send none, it returns 0 and the time at which to call it again.
func (f *Flow) Send(now event.Time, available int) (n int, at event.Time) {
	f.stuck = f.path.MTU > 0 && min(available, packetSize) > f.path.MTU
	if f.stuck {
		return 0, now + retransmitTimeout
	}
	f.advance(now)
	line := &f.path.Narrowest
	share := min(f.from.out.share(now, f.from, f), line.out.share(now, line, f), f.to.in.share(now, f.to, f))
	share = max(share, 2*packetSize)
	n = min(available, maxRun, max(packetSize, share/4), f.window/2)
	switch {
	case f.queued+n > share:
		return 0, f.runs[f.departed].departs
	case f.unacked+n > f.window:
		return 0, f.runs[0].acked
	}
	f.queuedUntil = max(f.from.out.add(now, n, f.from.Rate), line.out.add(now, n, line.Rate),
		f.to.in.add(now, n, f.to.Rate))
	f.lastArrival = max(f.lastArrival, f.queuedUntil+f.path.Delay+f.applyLoss(now, n, available))
	f.runs = append(f.runs, run{bytes: n, departs: f.queuedUntil, acked: f.lastArrival + f.path.Delay})
	f.queued += n
	f.unacked += n
	f.buffer = max(f.buffer, f.unacked)
	return n, f.lastArrival
}

// advance applies the departures and acknowledgements up to now.
func (f *Flow) advance(now event.Time) {
	for f.departed < len(f.runs) && f.runs[f.departed].departs <= now {
		f.queued -= f.runs[f.departed].bytes
		f.departed++
	}
	limit := min(max(f.window, 2*f.unacked), maxBuffer) // A window grows only while it is used (RFC 7661).
	for len(f.runs) > 0 && f.runs[0].acked <= now {
		growth := f.runs[0].bytes
		if f.window >= f.threshold {
			growth = growth * packetSize / f.window
		}
		f.window = min(f.window+growth, limit)
		f.unacked -= f.runs[0].bytes
		f.runs = f.runs[1:]
		f.departed--
	}
	if idle := now - f.lastArrival; idle > 0 { // RFC 2861
		f.window = max(f.window>>(idle/(retransmitTimeout+2*f.path.Delay)), min(f.window, initialWindow))
	}
}

// applyLoss decides whether the next n of the available bytes lose a packet. If so, it lowers the window as CUBIC does,
// and returns the time that the retransmission takes.
func (f *Flow) applyLoss(now event.Time, n, available int) event.Time {
	if f.path.Loss == 0 {
		f.threshold = maxBuffer
		return 0
	}
	f.sent++
	lostAt := int(rand.Mix2(f.seed, f.sent)%1e6) / f.path.Loss * packetSize
	if lostAt >= n {
		return 0
	}
	f.window = max(2*packetSize, f.window*7/10)
	f.threshold = f.window
	roundTrip := f.queuedUntil - now + 2*f.path.Delay
	if lostAt+packetSize >= available { // No later packet reveals the loss.
		return roundTrip + retransmitTimeout
	}
	return roundTrip
}

// Transfer is a number of bytes on a flow of their own.
type Transfer struct {
	Flow *Flow
	Left int
}

// Advance sends what it can. It returns when to call it again or, once all is sent, when the last byte arrives.
func (t *Transfer) Advance(now event.Time) event.Time {
	for t.Left > 0 {
		n, at := t.Flow.Send(now, t.Left)
		if n == 0 {
			return at
		}
		t.Left -= n
	}
	return t.Flow.lastArrival
}
