package node

import (
	"errors"
	"io"
	"os"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/admission"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/server/metrics"
)

var (
	errServerClosed        = errors.New("closed by the server")
	errIdle                = &closeError{metrics.Idle, "idle timeout (connections.max.idle.ms)"}
	errFirstRequestTimeout = &closeError{metrics.NoRequest,
		"timed out waiting for the first request (connections.first.request.ms)"}
	errPartialRequestTimeout = &closeError{metrics.SlowSender, "read timeout in the middle of a large request"}
	errNoResponse            = &closeError{metrics.NoResponse,
		"request failed and no response can be sent, as with acks=0"}
	errClientClosed = &closeError{metrics.ByClient, "closed by the client"}
)

const partialRequestTimeout = time.Duration(admission.PartialRequestTimeout)

// brokerIdleTimeout is effectively unlimited: TCP keepalive detects dead brokers.
const brokerIdleTimeout = 30 * 24 * time.Hour

// readLoop passes requests to the event loop until the connection must close, and returns the reason.
func (c *connection) readLoop() error {
	if c.listener != nil {
		if err := c.awaitConnectionQuota(); err != nil {
			return err
		}
		if err := c.authenticate(); err != nil {
			return err
		}
	}
	stopWatching, err := c.server.revocations.watch(c.credential, c.revoke)
	if err != nil {
		return err
	}
	defer stopWatching()
	leave, err := c.joinConnectionPool()
	if err != nil {
		return err
	}
	defer leave()
	stopMetering := c.startMetering()
	defer stopMetering()
	for {
		taken, err := c.nextRequests()
		if err != nil {
			return err
		}
		if len(taken) > 0 {
			if err := c.dispatchMetered(taken); err != nil {
				return err
			}
			continue
		}
		err = c.fill()
		if errors.Is(err, errClientClosed) {
			c.awaitOneWayRequests()
		}
		if err != nil {
			return err
		}
	}
}

// awaitOneWayRequests waits for the writes with acks=0 of a client that has closed its side. It considers them sent,
// but those that wait for followers would be dropped with the connection.
func (c *connection) awaitOneWayRequests() {
	c.chargeReceiveBudget(0)
	timeout := time.AfterFunc(maxMuteAfterClose, func() { c.fail(errClientClosed) })
	defer timeout.Stop()
	c.mu.Lock()
	defer c.mu.Unlock()
	for !c.closed && c.pending.hasOneWay() {
		c.canRead.Wait()
	}
}

// nextRequests returns the complete requests that the limits admit, blocking under back-pressure. It returns none if
// more bytes must be read first.
func (c *connection) nextRequests() ([]request, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		for c.revoked && !c.closed {
			c.canRead.Wait()
		}
		if c.closed {
			return nil, errServerClosed
		}
		taken := c.taken[:0]
		for {
			seq, frame, ok := c.frames.Next()
			if !ok {
				break
			}
			taken = append(taken, request{seq: seq, frame: frame})
		}
		c.taken = taken
		switch {
		case len(taken) > 0 || c.frames.WantRead():
			return taken, nil
		case c.frameErr != nil && c.frames.InFlight() == 0:
			return nil, c.frameErr // all requests before the bad frame have been served
		}
		c.awaitAdmission()
	}
}

// awaitAdmission waits until the limits may admit more. The caller holds mu.
func (c *connection) awaitAdmission() {
	if _, paced := c.frames.PacedRate(); !paced {
		c.canRead.Wait()
		return
	}
	began := time.Now()
	c.canRead.Wait()
	if c.frames.Pending() > 0 || hasInput(c.socket) {
		rate, _ := c.frames.PacedRate()
		c.window.afterWait(c.socket, rate, began, time.Now())
	}
}

// fill reads once from the socket. It releases mu during the read, so that the writer can proceed.
func (c *connection) fill() error {
	c.mu.Lock()
	if size := c.frames.Receiving(); size > admission.UnchargedBytes || c.charged > 0 {
		c.mu.Unlock()
		if !c.chargeReceiveBudget(size) {
			return errServerClosed
		}
		c.mu.Lock()
	}
	space := c.frames.Space()
	c.mu.Unlock()
	c.awaitUnmuted()
	now := time.Now()
	c.window.restore(c.socket, now)
	due, timeoutErr := c.nextReadDeadline(now)
	n, err := c.receive(space, now, due)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.counters.Received(n)
	if c.charged > 0 {
		c.uploaded.Add(int64(n))
	}
	if n > 0 && !c.spoken && c.firstDeadline.IsZero() {
		c.firstDeadline = time.Now().Add(c.server.config.FirstRequest)
	}
	if err := c.frames.Filled(n); err != nil {
		c.frameErr = &closeError{metrics.BadFrame, err.Error()}
	}
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		if c.frames.InFlight() > 0 || c.writeStart.Load() != 0 && errors.Is(timeoutErr, errIdle) {
			return nil // not idle: the client is waiting for a response, or reading one
		}
		return timeoutErr
	case errors.Is(err, io.EOF):
		return errClientClosed
	}
	return err
}

// nextReadDeadline returns the deadline for the next read and the error to report if it expires.
func (c *connection) nextReadDeadline(now time.Time) (due time.Time, timeoutErr error) {
	due, timeoutErr = now.Add(c.server.config.MaxIdle), errIdle
	if c.broker {
		due = now.Add(brokerIdleTimeout)
	}
	if c.charged > 0 && partialRequestTimeout < c.server.config.MaxIdle {
		due, timeoutErr = now.Add(partialRequestTimeout), errPartialRequestTimeout
	}
	// A large first request on a slow link only has to keep arriving, like any later one.
	if c.charged == 0 && !c.firstDeadline.IsZero() && c.firstDeadline.Before(due) {
		due, timeoutErr = c.firstDeadline, errFirstRequestTimeout
	}
	return due, timeoutErr
}

// receive reads once from the socket, until due at the latest. Setting a deadline costs more than a small read, so
// the socket keeps an earlier deadline until it expires, and the read is then retried.
func (c *connection) receive(space []byte, now, due time.Time) (n int, err error) {
	if !c.readDeadline.After(now) || c.readDeadline.After(due) {
		if err := c.setReadDeadline(due); err != nil {
			return 0, err
		}
	}
	n, err = c.socket.Read(space)
	if n == 0 && c.readDeadline.Before(due) && errors.Is(err, os.ErrDeadlineExceeded) {
		if err := c.setReadDeadline(due); err != nil {
			return 0, err
		}
		n, err = c.socket.Read(space)
	}
	return n, err
}

func (c *connection) setReadDeadline(t time.Time) error {
	c.readDeadline = t
	return c.socket.SetReadDeadline(t)
}

// dispatch decodes requests and passes them to the loop in one batch. Requests that do not need the core are answered
// directly.
func (c *connection) dispatch(taken []request) error {
	if !c.reserveRequestBudget(taken) {
		return errServerClosed
	}
	c.chargeReceiveBudget(0) // otherwise a client that pipelines large requests would never give up its turn
	c.markSpoken()
	expected, decodeErr := c.decode(taken)
	c.mu.Lock()
	c.pending.add(taken[:expected]...)
	alone := len(c.events) == 1 && c.frames.InFlight() == 1
	c.mu.Unlock()
	if alone {
		c.worker.deliver(c.events[0])
	} else {
		c.worker.queue.push(c.events...)
	}
	if len(c.localReplies) > 0 {
		now, _ := c.server.clock.read()
		c.completeRequests(now, c.localReplies)
		c.wakeWriter()
	}
	clear(taken) // net/conn reuses the frames' memory
	clear(c.events)
	clear(c.localReplies)
	return decodeErr
}

// decode fills c.events and c.localReplies, stopping with an error at a request that must close the connection. It
// moves the requests bound for the core to the front of taken and returns their number.
func (c *connection) decode(taken []request) (expected int, decodeErr error) {
	a := c.apis.Get().(*api.API)
	defer c.apis.Put(a)
	if c.server.schemas != nil && !c.broker {
		c.screen.connection, c.screen.arrived, a.Screen = c, time.Time{}, &c.screen
		defer func() { a.Screen = nil }()
	}
	if !c.broker {
		a.ConfigScreen = c
		defer func() { a.ConfigScreen = nil }()
	}
	c.events, c.localReplies = c.events[:0], c.localReplies[:0]
	now, _ := c.server.clock.read()
	for _, r := range taken {
		if c.session != nil && !c.session.Admits(r.frame) {
			if err := c.reauthenticate(r); err != nil {
				return expected, err
			}
			continue
		}
		t := event.RequestID{Conn: c.id, Seq: r.seq}
		out := a.Decode(t, r.frame)
		if req, ok := out.Body.(*event.Produce); ok {
			c.server.converters.convert(req, c.worker.image.Load())
			r.oneWay = req.Acks == 0
		}
		admission.FetchLimit(c.fetchLimit.Load()).Apply(out.Body)
		if r.limited {
			c.admit(a, &r, &out, now)
		}
		r.pending, r.body, r.since = out.Pending, out.Body, now
		switch op, isDiagnostic := out.Body.(event.Diagnostic); {
		case isDiagnostic && c.identity != nil:
			if err := c.answerDiagnostic(a, &r, op); err != nil {
				return expected, err
			}
		case out.Close:
			return expected, &closeError{metrics.BadRequest, "request rejected: " + out.Reason}
		case out.Body == nil:
			c.counters.ServedImmediately(kafka.KeyOf(r.frame))
			c.localReplies = append(c.localReplies, reply{seq: r.seq, cost: r.cost, bufs: out.Response})
		default:
			if err := c.checkSender(out.Body); err != nil {
				return expected, err
			}
			if body, ok := out.Body.(interface{ SetClientHost(ip string) }); ok && c.identity != nil {
				body.SetClientHost(c.identity.Host)
			}
			c.warnOfZeroTimeout(out.Body)
			taken[expected] = r
			expected++
			c.events = append(c.events, event.Event{
				Kind: event.KindRequest, RequestID: t, Body: out.Body, Client: c.identity,
			})
		}
	}
	return expected, nil
}
