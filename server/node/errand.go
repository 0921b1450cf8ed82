package node

import "github.com/highwater-log/highwater/core/event"

// errand is what a loop knows of the turns that others run in its place. It belongs to who has the seat.
//
// To wake a goroutine that sleeps on another core costs as much as a fast disk needs for a write. So whoever brings a lone event, the
// reader of a connection with a request or the disk loop with a completion, takes the seat of the cell if its loop sleeps, runs the turn,
// and sends the answer. As soon as there is more than that, the loops do it again, each on a core of its own.
type errand struct {
	under   bool                       // one is under way
	carried bool                       // the last turn was one: the loop has not had to do with what is under way
	answers [answersAtMost]*connection // whom it has answered and whose writers were not woken
	waiting int                        // of answers
	next    *loop                      // of the cell that it has told something and not woken
}

// answersAtMost bounds the connections that an errand writes to: a client, or the followers that a batch goes to.
const answersAtMost = 4

// hopsAtMost bounds the cells that an errand visits one after the other. A request for a partition of another cell is one hop away.
const hopsAtMost = 4

// carry gives the cell an event that has come alone. If the cell rests, its turn is run now, and that of a cell to which it has
// something to say. It waits for nobody. The disk may call it from inside of another cell's turn: the two share nothing.
func (l *loop) carry(ev event.Event) {
	if !l.queue.put(ev) {
		return
	}
	for range hopsAtMost {
		next, gone := l.visit(ev.Kind)
		if !gone {
			break
		}
		if next == nil {
			return
		}
		l, ev.Kind = next, event.KindMessage
	}
	l.queue.ring()
}

// visit runs the turns that are due, unless the cell is busy. next is a cell that must be visited after it, or woken.
func (l *loop) visit(kind event.Kind) (next *loop, gone bool) {
	if !l.seat.TryLock() {
		return nil, false
	}
	if l.busy(kind) {
		l.seat.Unlock()
		return nil, false
	}
	l.errand = errand{under: true}
	l.work()
	was := l.errand
	l.errand = errand{carried: true}
	early := l.due() < l.until && !l.set()
	l.seat.Unlock()
	if early || l.queue.waits() {
		l.queue.ring()
	}
	for _, c := range was.answers[:was.waiting] {
		c.answerNow()
	}
	return was.next, true
}

// busy reports whether an event of this kind is not alone: a completion belongs to what the loop has begun, or something else is being
// made durable. A loop that has not begun is busy.
func (l *loop) busy(kind event.Kind) bool {
	if l.said == nil {
		return true
	}
	if kind == event.KindIODone {
		return !l.errand.carried
	}
	return len(l.flights.under) > 0
}

// pass gives another cell what this one has to say to it. The first that must be woken for it is left to the errand, if this is one.
func (l *loop) pass(to *loop, events []event.Event) {
	switch due := to.queue.put(events...); {
	case !due:
	case l.errand.under && l.errand.next == nil:
		l.errand.next = to
	default:
		to.queue.ring()
	}
}

// answered hands the answers of the turn to their connections. A few are left to the errand, if this is one.
func (l *loop) answered() {
	var left []*connection
	if e := &l.errand; e.under {
		left = e.answers[e.waiting:]
	}
	l.errand.waiting += l.clients.flush(left)
}
