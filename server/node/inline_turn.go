package node

import "github.com/highwater-log/highwater/core/event"

// inlineTurn is the state of a turn that runs outside the loop's goroutine. Only the loop owner may access it.
//
// Waking a goroutine on another core takes about as long as a write to a fast disk. So when the loop is asleep, a
// goroutine that delivers a single request or disk completion takes ownership, runs the turn and sends the reply
// itself. Under heavier load the loop goroutines take over again and run in parallel.
type inlineTurn struct {
	active   bool                        // an inline turn is running
	ranLast  bool                        // the previous turn ran inline
	conns    [maxInlineConns]*connection // have replies, but their writers were not woken
	numConns int                         // used length of conns
	next     *loop                       // was sent messages, but was not woken
}

// maxInlineConns limits the connections that an inline turn writes to: enough for a client or a partition's
// followers.
const maxInlineConns = 4

// maxInlineHops limits the workers that one delivery runs in sequence. A request for another worker's partition takes
// one extra hop.
const maxInlineHops = 4

// deliver queues a single event. If the worker is idle, deliver runs its turn inline, followed by the turn of a
// worker it sent messages to. It never blocks. The disk loop may call it during another worker's turn, since workers
// share no state.
func (l *loop) deliver(ev event.Event) {
	if !l.queue.put(ev) {
		return
	}
	for range maxInlineHops {
		next, ran := l.tryRunInline(ev.Kind)
		if !ran {
			break
		}
		if next == nil {
			return
		}
		l, ev.Kind = next, event.KindMessage
	}
	notify(l.queue.wake)
}

// tryRunInline processes the queued events unless the worker is busy. If next is not nil, the caller must run or wake
// that loop.
func (l *loop) tryRunInline(kind event.Kind) (next *loop, ran bool) {
	if !l.ownerMu.TryLock() {
		return nil, false
	}
	if l.busy(kind) {
		l.ownerMu.Unlock()
		return nil, false
	}
	l.inline = inlineTurn{active: true}
	l.drainQueue()
	was := l.inline
	l.inline = inlineTurn{ranLast: true}
	early := l.nextDeadline() < l.wakeAt && !l.armTimer()
	l.ownerMu.Unlock()
	if early || l.queue.hasEvents() {
		notify(l.queue.wake)
	}
	for _, c := range was.conns[:was.numConns] {
		c.writeInline()
	}
	return was.next, true
}

// busy reports whether an event of this kind must be left to the loop goroutine. That holds before the loop has
// started, for a completion unless the previous turn ran inline, and for any other event while a durable write is in
// flight.
func (l *loop) busy(kind event.Kind) bool {
	if l.outbox == nil {
		return true
	}
	if kind == event.KindIODone {
		return !l.inline.ranLast
	}
	return len(l.writes.inFlight) > 0
}

// sendTo queues events for another worker and wakes it if needed. An inline turn runs the first such worker itself
// instead of waking it.
func (l *loop) sendTo(to *loop, events []event.Event) {
	switch needsWake := to.queue.put(events...); {
	case !needsWake:
	case l.inline.active && l.inline.next == nil:
		l.inline.next = to
	default:
		notify(to.queue.wake)
	}
}

// flushReplies passes the turn's replies to their connections. An inline turn keeps a few connections to write to
// itself.
func (l *loop) flushReplies() {
	var left []*connection
	if e := &l.inline; e.active {
		left = e.conns[e.numConns:]
	}
	l.inline.numConns += l.clients.flush(left)
}
