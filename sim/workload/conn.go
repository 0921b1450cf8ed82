package workload

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// conn is a client's connection to one broker.
type conn struct {
	state    connState
	wanted   bool // a request is waiting for this connection
	redialAt event.Time
	in       []byte
	waiting  []call // requests in flight, in order
	actions  Actions
}

type connState uint8

const (
	connDown connState = iota
	connDialing
	connUp
)

// Actions are network actions that the simulator must perform for a client, in field order.
type Actions struct {
	Close bool   // close the connection
	Dial  bool   // open a new connection
	Send  []byte // bytes to send
}

// call is a request in flight. then receives the response, or nil if the connection is lost.
type call struct {
	correlation int32
	deadline    event.Time
	response    kmsg.Response
	then        func(m Moment, response kmsg.Response)
}

// TakeActions returns and clears the pending actions on the connection to a broker. Send is valid until the next call
// of any method of c.
func (c *Client) TakeActions(broker int) Actions {
	l := &c.conns[broker]
	w := l.actions
	l.actions = Actions{Send: w.Send[:0]}
	return w
}

// Connected notifies the client that a dial succeeded.
func (c *Client) Connected(m Moment, broker int) {
	c.conns[broker].state = connUp
	c.step(m)
}

// Disconnected notifies the client that a connection was closed or a dial failed.
func (c *Client) Disconnected(m Moment, broker int) {
	c.dropConn(m, broker)
	c.step(m)
}

// Received delivers bytes from a broker. It does not retain p.
func (c *Client) Received(m Moment, broker int, p []byte) {
	l := &c.conns[broker]
	if l.state != connUp {
		return
	}
	l.in = append(l.in, p...)
	rest := l.in
	for l.state == connUp {
		frame, after, ok := cutFrame(rest)
		if !ok {
			break
		}
		rest = after
		c.handleFrame(m, l, frame)
	}
	if l.state == connUp {
		l.in = l.in[:copy(l.in, rest)]
	}
	c.step(m)
}

func (c *Client) handleFrame(m Moment, l *conn, frame []byte) {
	if len(l.waiting) == 0 {
		c.fail("received a response with no request in flight")
		return
	}
	w := l.waiting[0]
	copy(l.waiting, l.waiting[1:])
	l.waiting[len(l.waiting)-1] = call{}
	l.waiting = l.waiting[:len(l.waiting)-1]
	response, err := c.decode(frame, &w)
	if err != nil {
		c.fail(err.Error())
		return
	}
	w.then(m, response)
}

// decodedMetadata is a Metadata response and its frame after the correlation ID.
type decodedMetadata struct {
	bytes    []byte
	response *kmsg.MetadataResponse
}

// decode decodes the response to w, which the caller must not modify. A client that waits for a leader receives the
// same Metadata response many times, and decodes it once.
func (c *Client) decode(frame []byte, w *call) (kmsg.Response, error) {
	resp, isMetadata := w.response.(*kmsg.MetadataResponse)
	last := &c.lastMetadata
	if isMetadata && last.response != nil && last.response.Version == resp.Version && len(frame) >= 4 &&
		int32(binary.BigEndian.Uint32(frame)) == w.correlation && bytes.Equal(frame[4:], last.bytes) {
		return last.response, nil
	}
	err := readResponse(frame, w.correlation, w.response)
	if isMetadata && err == nil {
		*last = decodedMetadata{append(last.bytes[:0], frame[4:]...), resp}
	}
	return w.response, err
}

// dropConn resets the connection to a broker and fails its in-flight requests. If that broker was the default, the
// next bootstrap broker takes over.
func (c *Client) dropConn(m Moment, broker int) {
	l := &c.conns[broker]
	l.state = connDown
	l.redialAt = m.Now + redialAfter
	l.in = l.in[:0]
	l.actions.Send = l.actions.Send[:0]
	if broker == c.defaultBroker {
		c.defaultBroker = c.bootstrap[(slices.Index(c.bootstrap, broker)+1)%len(c.bootstrap)]
	}
	lost := l.waiting
	l.waiting = nil
	for i := range lost {
		lost[i].then(m, nil)
	}
}

// timedOut reports whether any request is past its deadline.
func (l *conn) timedOut(now event.Time) bool {
	return slices.ContainsFunc(l.waiting, func(w call) bool { return w.deadline <= now })
}

// deadline returns the time of the next redial or request timeout. The default connection redials even when idle.
func (l *conn) deadline(isDefault bool) event.Time {
	if l.state == connDown && (isDefault || l.wanted) {
		return l.redialAt
	}
	at := event.Never
	for i := range l.waiting {
		at = min(at, l.waiting[i].deadline)
	}
	return at
}

// ensureConnected reports whether the connection to a broker is up, and requests a dial if it is down.
func (c *Client) ensureConnected(broker int) bool {
	if broker == noLeader {
		return false
	}
	l := &c.conns[broker]
	l.wanted = l.state == connDown
	return l.state == connUp
}

// call sends req to the default broker.
func (c *Client) call(m Moment, req kmsg.Request, then func(m Moment, response kmsg.Response)) {
	c.callAt(m, c.defaultBroker, req, then)
}

// callAt sends req to a connected broker. then is called once, with nil if the connection is lost first.
func (c *Client) callAt(m Moment, broker int, req kmsg.Request, then func(m Moment, response kmsg.Response)) {
	c.send(broker, req)
	l := &c.conns[broker]
	l.waiting = append(l.waiting, call{
		correlation: c.correlationID, deadline: m.Now + c.spec.Timeout, response: req.ResponseKind(), then: then,
	})
}

// send sends req without waiting for a response.
func (c *Client) send(broker int, req kmsg.Request) {
	c.correlationID++
	if c.spec.AnyVersion {
		c.varyVersion(req)
	}
	l := &c.conns[broker]
	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID(c.name))
	l.actions.Send = formatter.AppendRequest(l.actions.Send, req, c.correlationID)
}
