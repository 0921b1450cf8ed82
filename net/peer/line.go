package peer

import (
	"encoding/binary"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// Question is what is asked: server/api makes it of the core's words.
type Question interface {
	// Frame is the request on the wire, length prefix included. The bytes are the caller's.
	Frame(correlation int32) []byte
	// Answer reads the frame of the answer, length prefix excluded. After an error nothing else on the connection is believed.
	Response(frame []byte) (event.Body, error)
}

// state is how far the connection of a line is.
type state uint8

const (
	down    state = iota // there is none
	dialing              // it is being made
	up                   // it stands
)

// Line is one way to one broker. Not safe for concurrent use.
type Line struct {
	peer   event.NodeID
	limits Limits

	state  state
	rested event.Time // down: when the next attempt may begin
	pause  event.Time // after the last attempt that came to nothing
	due    event.Time // dialing: when the attempt has taken too long
	served bool       // up: an answer has come

	asked  []question // without an answer, in their order
	next   int32      // correlation id
	wants  Wants
	done   []event.Event
	reason string

	inbox inbox
	heard event.Time // when a part came last of an answer that came in parts
	parts bool       // the next answer is one
}

// question is one that has no answer yet.
type question struct {
	Question
	requestID   event.RequestID
	correlation int32
	until       event.Time
	sent        bool // it may have arrived
}

// Wants is what a line wants of its driver, in this order.
type Wants struct {
	HangUp bool   // end the connection, or the attempt to make one
	Dial   bool   // make a new one, and tell Connected or Ended
	Send   []byte // on it
}

// New is a line to peer.
func New(peer event.NodeID, limits Limits) *Line {
	return &Line{peer: peer, limits: limits.withDefaults(), inbox: inbox{memory: limits.Memory}}
}

// Wants takes what the line wants. The bytes are the caller's.
func (l *Line) Wants() Wants {
	w := l.wants
	l.wants = Wants{}
	return w
}

// Answered takes the events of the questions that have ended, in the order in which they did.
func (l *Line) Answered() []event.Event {
	done := l.done
	l.done = nil
	return done
}

// Holds reports whether the line wants to keep the connection that it has, or the attempt to make one.
func (l *Line) Holds() bool { return l.state != down }

// Why says why the last connection ended or could not be made, for people.
func (l *Line) Reason() string { return l.reason }

// Ask asks a question under the ticket t.
func (l *Line) Ask(now event.Time, t event.RequestID, q Question) {
	if len(l.asked) >= l.limits.Asked {
		l.end(t, event.StatusNotFound, nil)
		return
	}
	l.next++
	l.asked = append(l.asked, question{Question: q, requestID: t, correlation: l.next, until: now + l.limits.Timeout})
	if l.state == up {
		l.send(&l.asked[len(l.asked)-1])
	}
	l.dial(now)
}

// dial wants a connection if something is asked, none is there, and the line has rested.
func (l *Line) dial(now event.Time) {
	if l.state == down && len(l.asked) > 0 && now >= l.rested {
		l.state, l.due, l.wants.Dial = dialing, now+l.limits.Dial, true
	}
}

func (l *Line) send(q *question) {
	q.sent = true
	frame := q.Frame(q.correlation)
	if len(l.wants.Send) > 0 {
		frame = append(l.wants.Send, frame...)
	}
	l.wants.Send = frame
}

// Connected tells that the connection stands.
func (l *Line) Connected() {
	if l.state != dialing {
		invariant.Violated("NP-2: a connection to broker %d that nobody asked for", l.peer)
	}
	l.state = up
	for i := range l.asked {
		l.send(&l.asked[i])
	}
}

// Ended tells that the connection has ended, or could not be made, because of why.
func (l *Line) Ended(now event.Time, reason string) {
	if l.state != down {
		l.lose(now, reason)
	}
}

// lose gives up the connection, and everything that was asked.
func (l *Line) lose(now event.Time, reason string) {
	if l.state != down {
		l.pause = min(max(2*l.pause, l.limits.Pause), l.limits.LongPause)
		if l.served {
			l.pause = 0
		}
		l.rested = now + l.pause
	}
	l.state, l.served, l.reason = down, false, reason
	l.wants = Wants{HangUp: l.wants.HangUp}
	l.heard, l.parts, l.inbox = 0, false, inbox{memory: l.limits.Memory} // a read may still be under way into what the old one has
	lost := l.asked
	l.asked = nil
	for i := range lost {
		status := event.StatusNotFound
		if lost[i].sent {
			status = event.StatusIOError
		}
		l.end(lost[i].requestID, status, nil)
	}
}

// hangUp ends the connection by itself.
func (l *Line) hangUp(now event.Time, reason string) {
	l.wants.HangUp = l.wants.HangUp || l.state != down
	l.lose(now, reason)
}

// end is the one event of a question (NP-1).
func (l *Line) end(t event.RequestID, status event.Status, answer event.Body) {
	l.done = append(l.done, event.Event{Kind: event.KindResponse, Peer: l.peer, RequestID: t, Status: status, Body: answer})
}

// Space is memory for received bytes to be put into, never empty; Filled says how many were. It spares large answers the copy that Received
// makes. Valid until the next Filled, or until the connection is lost: a read may be under way while questions are asked.
func (l *Line) Space() []byte { return l.inbox.space() }

// Filled says that n bytes were put into Space.
func (l *Line) Filled(now event.Time, n int) {
	if l.state != up {
		return
	}
	on := l.inbox.filled(n)
	l.complete(now)
	l.Received(now, on)
	l.hear(now)
}

// Received takes bytes of the connection; p is copied.
func (l *Line) Received(now event.Time, p []byte) {
	for len(p) > 0 && l.state == up {
		rest, ok := l.inbox.take(p, l.limits.Response)
		if !ok {
			l.hangUp(now, "an answer declares a length that none has")
			return
		}
		p = rest
		l.complete(now)
	}
	l.hear(now)
}

// hear notes that an answer is on its way. A large one may take longer than patience lasts, and would do so each time.
func (l *Line) hear(now event.Time) {
	if l.inbox.known > 0 {
		l.heard, l.parts = now, true
	}
}

// late is when the first question has waited for too long: patience counts from when it was asked, and from each part of an answer.
func (l *Line) late() event.Time {
	if l.heard == 0 {
		return l.asked[0].until
	}
	return max(l.asked[0].until, l.heard+l.limits.Timeout)
}

// complete takes the answer that is being received, if all of it is there.
func (l *Line) complete(now event.Time) {
	if answer, lent, ok := l.inbox.whole(); ok {
		l.answered(now, answer, lent)
	}
}

// answered takes the answer to the first question.
func (l *Line) answered(now event.Time, frame, lent []byte) {
	if len(l.asked) == 0 || int32(binary.BigEndian.Uint32(frame)) != l.asked[0].correlation {
		l.hangUp(now, "an answer to nothing that was asked")
		return
	}
	q := l.asked[0]
	answer, err := q.Response(frame)
	if err != nil {
		l.hangUp(now, err.Error())
		return
	}
	l.asked[0] = question{}
	l.asked = l.asked[1:]
	if l.served = true; l.parts {
		l.heard, l.parts = now, false // who is next has waited for this one
	}
	l.end(q.requestID, event.StatusOK, answer)
	l.done[len(l.done)-1].Data = lent
}

// Close gives the line up: what was asked is lost.
func (l *Line) Close(now event.Time) { l.hangUp(now, "not needed any more") }

// NextDeadline is when Tick should be called.
func (l *Line) NextDeadline() event.Time {
	if len(l.asked) == 0 {
		return event.Never
	}
	at := l.late()
	switch l.state {
	case down:
		at = min(at, l.rested)
	case dialing:
		at = min(at, l.due)
	}
	return at
}

// Tick tells the line the time. Answers come in the order of the questions: if the first one is late, there is none to the others either. silent
// says that this was so just now (NP-6).
func (l *Line) Tick(now event.Time) (silent bool) {
	switch {
	case len(l.asked) == 0:
	case l.state == dialing && now >= l.due:
		l.hangUp(now, "no connection in time")
	case now >= l.late():
		silent = l.state == up
		l.hangUp(now, "no answer in time")
	default:
		l.dial(now)
	}
	return silent
}
