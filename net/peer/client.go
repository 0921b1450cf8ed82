package peer

import (
	"encoding/binary"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// Request is an outgoing request. server/api builds one from a core request body.
type Request interface {
	// Frame encodes the request, including the length prefix. The caller owns the result.
	Frame(correlation int32) []byte
	// Response decodes the response frame, excluding the length prefix. An error closes the connection.
	Response(frame []byte) (event.Body, error)
}

// state is a Client's connection state.
type state uint8

const (
	down state = iota
	dialing
	up
)

// Client manages the requests and the connection of one lane to one broker. It is not safe for concurrent use.
type Client struct {
	peer   event.NodeID
	limits Limits

	state        state
	retryAt      event.Time // down: earliest time of the next dial
	backoff      event.Time // current reconnect delay
	dialDeadline event.Time // dialing: when the attempt times out
	dialedFor    int        // dialing: the number of requests that were pending when the attempt began
	served       bool       // up: a response has arrived on this connection

	// pending starts with the oldest unanswered request, and has consecutive correlation IDs. A request that was
	// answered out of order leaves a zero entry.
	pending []pendingRequest
	gaps    int        // zero entries in pending
	next    int32      // last correlation ID used
	usedAt  event.Time // time of the last Send
	actions Actions
	done    []event.Event
	reason  string

	inbox      inbox
	progressAt event.Time // when part of a fragmented response last arrived
	partial    bool       // the current response is partially received
}

type pendingRequest struct {
	Request
	requestID   event.RequestID
	correlation int32
	deadline    event.Time
	overtakenAt event.Time // when a later request was first answered while this one was the oldest, or 0
	sent        bool       // the peer may have received it
}

// Actions is the I/O that the driver must perform, in field order.
type Actions struct {
	Disconnect bool   // close the connection or cancel the dial
	Dial       bool   // connect, then call Connected or Disconnected
	Send       []byte // bytes to write
}

// New returns a disconnected client for peer.
func New(peer event.NodeID, limits Limits) *Client {
	return &Client{peer: peer, limits: limits.withDefaults(), inbox: inbox{memory: limits.Memory}}
}

// TakeActions returns and clears the pending actions. The caller owns the bytes to send.
func (c *Client) TakeActions() Actions {
	w := c.actions
	c.actions = Actions{}
	return w
}

// TakeCompleted returns and clears the events of finished requests, in completion order.
func (c *Client) TakeCompleted() []event.Event {
	done := c.done
	c.done = nil
	return done
}

// Active reports whether the client is connected or dialing.
func (c *Client) Active() bool { return c.state != down }

// MaxIdle is how long a client must have had no new request to be idle.
const MaxIdle = 120 * event.Second

// Idle reports whether no request is pending, and none has been queued for MaxIdle. The driver may then discard the
// client and its connection.
func (c *Client) Idle(now event.Time) bool { return len(c.pending) == 0 && now-c.usedAt >= MaxIdle }

// Served reports whether a valid response has arrived on the current connection.
func (c *Client) Served() bool { return c.served }

// Reason describes why the last connection or dial failed, for diagnostics.
func (c *Client) Reason() string { return c.reason }

// Send queues request q under request ID t.
func (c *Client) Send(now event.Time, t event.RequestID, q Request) {
	if len(c.pending)-c.gaps >= c.limits.MaxPending {
		c.finishRequest(t, event.StatusNotFound, nil)
		return
	}
	c.next++
	c.usedAt = now
	c.pending = append(c.pending, pendingRequest{
		Request: q, requestID: t, correlation: c.next, deadline: now + c.limits.Timeout,
	})
	if c.state == up {
		c.encodeRequest(&c.pending[len(c.pending)-1])
	}
	c.dial(now)
}

// dial requests a connection if one is needed and the backoff has elapsed.
func (c *Client) dial(now event.Time) {
	if c.state == down && len(c.pending) > 0 && now >= c.retryAt {
		c.state, c.dialDeadline, c.actions.Dial = dialing, now+c.limits.Dial, true
		c.dialedFor = len(c.pending)
	}
}

func (c *Client) encodeRequest(q *pendingRequest) {
	q.sent = true
	frame := q.Frame(q.correlation)
	if len(c.actions.Send) > 0 {
		frame = append(c.actions.Send, frame...)
	}
	c.actions.Send = frame
}

// Connected records that the dial succeeded and sends the pending requests.
func (c *Client) Connected() {
	if c.state != dialing {
		invariant.Violated("NP-2: connected to broker %d without a dial in progress", c.peer)
	}
	c.state = up
	for i := range c.pending {
		c.encodeRequest(&c.pending[i])
	}
}

// Disconnected records that the connection closed or the dial failed, and fails all pending requests.
func (c *Client) Disconnected(now event.Time, reason string) {
	if c.state != down {
		c.failAll(now, reason)
	}
}

// Refused is Disconnected for a dial that the peer's host has refused, which the events of the requests then say.
func (c *Client) Refused(now event.Time, reason string) {
	earlier := len(c.done)
	c.Disconnected(now, reason)
	for i := range c.done[earlier:] {
		c.done[earlier+i].Refused = true
	}
}

// failAll marks the connection as down, updates the backoff and fails all pending requests.
func (c *Client) failAll(now event.Time, reason string) {
	if c.state != down {
		c.backoff = min(max(2*c.backoff, c.limits.MinBackoff), c.limits.MaxBackoff)
		if c.served {
			c.backoff = 0
		}
		c.retryAt = now + c.backoff
	}
	c.state, c.served, c.reason = down, false, reason
	c.actions = Actions{Disconnect: c.actions.Disconnect}
	// new buffers: a read may still be using the old ones
	c.progressAt, c.partial, c.inbox = 0, false, inbox{memory: c.limits.Memory}
	lost := c.pending
	c.pending = nil
	c.gaps = 0
	for i := range lost {
		if lost[i].Request == nil {
			continue
		}
		status := event.StatusNotFound
		if lost[i].sent {
			status = event.StatusIOError
		}
		c.finishRequest(lost[i].requestID, status, nil)
	}
}

// disconnect fails all pending requests and has the driver close the connection.
func (c *Client) disconnect(now event.Time, reason string) {
	c.actions.Disconnect = c.actions.Disconnect || c.state != down
	c.failAll(now, reason)
}

// abandonDial ends a connection attempt that has timed out. The attempt says nothing about the peer at any later time,
// so the requests that have been queued since it began wait for another one.
func (c *Client) abandonDial(now event.Time) {
	later := c.pending[c.dialedFor:]
	c.pending = c.pending[:c.dialedFor]
	c.disconnect(now, "connection timed out")
	c.pending = later
}

// finishRequest queues a request's only event (NP-1).
func (c *Client) finishRequest(t event.RequestID, status event.Status, response event.Body) {
	c.done = append(c.done, event.Event{
		Kind: event.KindResponse, Peer: c.peer, RequestID: t, Status: status, Body: response,
	})
}

// Space returns a non-empty buffer to read into, which for large responses avoids the copy that Received makes. The
// buffer is valid until Filled is called or the connection is lost. Requests may be sent during the read.
func (c *Client) Space() []byte { return c.inbox.space() }

// Filled records that n bytes were read into Space.
func (c *Client) Filled(now event.Time, n int) {
	if c.state != up {
		return
	}
	unread := c.inbox.filled(n)
	c.handleIfComplete(now)
	c.Received(now, unread)
	c.noteProgress(now)
}

// Received copies in bytes read from the connection.
func (c *Client) Received(now event.Time, p []byte) {
	for len(p) > 0 && c.state == up {
		rest, ok := c.inbox.take(p, c.limits.Response)
		if !ok {
			c.disconnect(now, "invalid response length")
			return
		}
		p = rest
		c.handleIfComplete(now)
	}
	c.noteProgress(now)
}

// noteProgress extends the timeout while a response is arriving. Otherwise a large response on a slow link would time
// out on every retry.
func (c *Client) noteProgress(now event.Time) {
	if c.inbox.known > 0 {
		c.progressAt, c.partial = now, true
	}
}

// responseDeadline returns when the oldest request times out, counting from Send or from the latest response
// fragment.
func (c *Client) responseDeadline() event.Time {
	if c.progressAt == 0 {
		return c.pending[0].deadline
	}
	return max(c.pending[0].deadline, c.progressAt+c.limits.Timeout)
}

// handleIfComplete processes the current response if all of it has arrived.
func (c *Client) handleIfComplete(now event.Time) {
	if response, pooled, ok := c.inbox.takeResponse(); ok {
		c.handleResponse(now, response, pooled)
	}
}

// handleResponse decodes a response and completes its request.
func (c *Client) handleResponse(now event.Time, frame, pooled []byte) {
	i, ok := c.findRequest(int32(binary.BigEndian.Uint32(frame)))
	if !ok {
		c.disconnect(now, "response has an unexpected correlation ID")
		return
	}
	q := c.pending[i]
	response, err := q.Response(frame)
	if err != nil {
		c.disconnect(now, err.Error())
		return
	}
	c.removeRequest(i)
	c.served = true
	if c.partial || c.limits.Unordered {
		c.progressAt, c.partial = now, false // restart the timeout of the next request, which had to wait
	}
	c.finishRequest(q.requestID, event.StatusOK, response)
	c.done[len(c.done)-1].Data = pooled
	if i > 0 {
		c.checkOvertaken(now, q.deadline-c.limits.Timeout)
	}
}

// findRequest returns the index in pending of the request with a correlation ID, if its response may arrive now.
func (c *Client) findRequest(correlation int32) (i int, ok bool) {
	if len(c.pending) == 0 {
		return 0, false
	}
	i = int(correlation - c.pending[0].correlation) // The difference is also right when the IDs wrap around.
	return i, i == 0 || c.limits.Unordered && i > 0 && i < len(c.pending) && c.pending[i].Request != nil
}

// removeRequest forgets the answered request pending[i].
func (c *Client) removeRequest(i int) {
	c.pending[i] = pendingRequest{}
	c.gaps++
	if c.gaps == len(c.pending) {
		c.pending = c.pending[:0] // The next request needs no allocation.
		c.gaps = 0
		return
	}
	for c.pending[0].Request == nil {
		c.pending = c.pending[1:]
		c.gaps--
	}
}

// ReasonSkipped is the Reason after the peer has kept one request for too long while it responded to others.
const ReasonSkipped = "a request got no response, although much later ones did"

// checkOvertaken is called when a request that was sent at sentAt is answered before the oldest one (NP-7). The first
// such response shows that the peer has received the oldest request. A response to a request that was sent a timeout
// after that shows that the peer has kept it for so long, however slow the link is in either direction.
func (c *Client) checkOvertaken(now, sentAt event.Time) {
	switch oldest := &c.pending[0]; {
	case oldest.overtakenAt == 0:
		oldest.overtakenAt = now
	case sentAt >= oldest.overtakenAt+c.limits.Timeout:
		c.disconnect(now, ReasonSkipped)
	}
}

// Close disconnects and fails all pending requests. A later Send reconnects.
func (c *Client) Close(now event.Time) { c.disconnect(now, "closed locally") }

// NextDeadline returns when Tick must next be called.
func (c *Client) NextDeadline() event.Time {
	if len(c.pending) == 0 {
		return event.Never
	}
	at := c.responseDeadline()
	switch c.state {
	case down:
		at = min(at, c.retryAt)
	case dialing:
		at = min(at, c.dialDeadline)
	}
	return at
}

// Tick handles timeouts and reconnects. All requests fail when the oldest times out.
// Tick reports whether that just happened on an established connection (NP-6).
func (c *Client) Tick(now event.Time) (timedOut bool) {
	switch {
	case len(c.pending) == 0:
	case c.state == dialing && now >= c.dialDeadline:
		c.abandonDial(now)
	case now >= c.responseDeadline():
		timedOut = c.state == up
		c.disconnect(now, "response timed out")
	default:
		c.dial(now)
	}
	return timedOut
}
