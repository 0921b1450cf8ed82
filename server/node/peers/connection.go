package peers

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/peer"
	"github.com/highwater-log/highwater/server/api"
)

// closeWriteTimeout limits the last write after Close, which lets a stopping broker notify its peers.
const closeWriteTimeout = 100 * time.Millisecond

// writeBytes is how much the socket must accept within a lane's timeout. The requests of many shards may take longer.
const writeBytes = 256 << 10

// outgoing is a request and its destination address.
type outgoing struct {
	address string
	request *api.PeerRequest
}

// connection drives one peer.Client over a succession of sockets. One goroutine dials and writes, and another reads.
// Callers write directly when it is idle (inline_send.go).
type connection struct {
	peers *Peers
	key   connKey
	wake  chan struct{}

	writeMu sync.Mutex // held while taking and performing actions; acquired before mu
	unsent  []byte     // remainder of a partial inline write, sent first; guarded by writeMu

	mu      sync.Mutex
	client  *peer.Client
	queue   []outgoing
	closing bool
	socket  net.Conn // nil while disconnected
	address string   // destination of the latest request

	delivering bool // a goroutine is in unlockAndDeliver; guarded by mu
}

func newConnection(p *Peers, key connKey) *connection {
	limits := key.lane.Limits()
	limits.Dial = dialTimeout
	if key.lane.PoolsResponses() {
		limits.Memory = p.config.Memory
	}
	return &connection{peers: p, key: key, wake: make(chan struct{}, 1), client: peer.New(key.peer, limits)}
}

// push sends or queues a request without blocking. It returns false, and does neither, if the connection is closing.
func (c *connection) push(a outgoing) bool {
	if c.trySendInline(a) {
		return true
	}
	c.mu.Lock()
	open := !c.closing
	if open {
		c.queue = append(c.queue, a)
	}
	c.mu.Unlock()
	c.wakeWriter()
	return open
}

// closeIfIdle starts to close the connection if it is no longer used, and makes room for another one on its lane. Only
// run calls it.
func (c *connection) closeIfIdle() {
	c.peers.mu.Lock()
	defer c.peers.mu.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.key.lane.ClosesWhenIdle() && len(c.queue) == 0 && c.client.Idle(c.peers.config.Now()) {
		c.closing = true
		delete(c.peers.conns, c.key)
	}
}

func (c *connection) close() {
	c.mu.Lock()
	c.closing = true
	c.mu.Unlock()
	c.wakeWriter()
}

// reset fails the pending requests. The next request reconnects.
func (c *connection) reset() {
	c.mu.Lock()
	c.client.Close(c.peers.config.Now())
	c.unlockAndDeliver()
	c.wakeWriter()
}

func (c *connection) wakeWriter() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// run performs the client's actions until the connection is closed.
func (c *connection) run() {
	defer c.peers.config.Recover()
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		wait, closing := c.step()
		if closing {
			return
		}
		if wait > 0 {
			timer.Reset(wait)
			select {
			case <-c.wake:
			case <-timer.C:
				c.closeIfIdle()
			}
		}
	}
}

// step performs one action. wait is how long run may then sleep, or 0 to continue immediately.
func (c *connection) step() (wait time.Duration, closing bool) {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	if p := c.unsent; len(p) > 0 {
		c.unsent = nil
		c.send(p, false)
		return 0, false
	}
	actions, wait, closing := c.poll()
	switch {
	case actions.Dial && !closing:
		c.dial()
	case len(actions.Send) > 0:
		c.send(actions.Send, closing)
	case closing:
		c.closeSocket()
		return 0, true
	default:
		return wait, false
	}
	return 0, false
}

// poll passes queued requests to the client, checks timeouts, and returns the next actions. wait is the time until
// the next deadline.
func (c *connection) poll() (actions peer.Actions, wait time.Duration, closing bool) {
	c.mu.Lock()
	now := c.peers.config.Now()
	for i, a := range c.queue {
		if c.address != a.address {
			c.client.Close(now) // the peer's address changed
			c.address = a.address
		}
		c.client.Send(now, a.request.RequestID, a.request)
		c.queue[i] = outgoing{}
	}
	c.queue = c.queue[:0]
	timedOut := c.client.Tick(now)
	actions = c.client.TakeActions()
	if actions.Disconnect {
		c.closeSocketLocked()
	}
	wait = time.Duration(c.key.lane.Timeout()) // a request sent inline cannot time out sooner
	if at := c.client.NextDeadline(); at != event.Never {
		wait = time.Duration(max(at-now, 1))
	}
	closing = c.closing
	c.unlockAndDeliver()
	if timedOut {
		c.peers.logFailure(c.key.peer, c.address, warnTimeout,
			"no response within "+time.Duration(c.key.lane.Timeout()).String())
	}
	if timedOut && c.key.lane.DetectsFailure() {
		c.peers.resetOtherLanes(c.key)
	}
	return actions, wait, closing
}

// unlockAndDeliver releases mu, and delivers the completed requests to the core. If a delivery is in progress, it
// leaves them to that goroutine, so that they keep their order (PE-4).
func (c *connection) unlockAndDeliver() {
	for !c.delivering {
		done := c.client.TakeCompleted()
		if len(done) == 0 {
			break
		}
		c.delivering = true
		c.mu.Unlock()
		for _, ev := range done {
			c.peers.config.Deliver(ev)
		}
		c.mu.Lock()
		c.delivering = false
	}
	c.mu.Unlock()
}

// closeSocketLocked closes the socket. The caller holds mu.
func (c *connection) closeSocketLocked() {
	if c.socket != nil {
		_ = c.socket.Close() // no responses are expected on it
		c.socket = nil
	}
}

func (c *connection) closeSocket() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closeSocketLocked()
}

// dial connects to the peer and starts the reader.
func (c *connection) dial() {
	socket, err := c.peers.Dial(c.peers.ctx, c.key.peer, c.address)
	if err != nil {
		c.handleError(nil, err)
		c.peers.logFailure(c.key.peer, c.address, warnUnreachable, err.Error())
		return
	}
	c.mu.Lock()
	if !c.client.Active() { // reset while dialing
		c.mu.Unlock()
		_ = socket.Close() // nothing was written to it
		return
	}
	c.socket = socket
	c.client.Connected()
	c.mu.Unlock()
	hello := event.Hello{To: c.peers.Identify(c.key.peer)}
	c.peers.running.Go(func() { c.read(socket, hello.To) })
	c.send(api.EncodeHello(hello), false) // The caller holds writeMu, so this precedes every request.
}

// send writes p, blocking for at most the lane's timeout for every writeBytes.
func (c *connection) send(p []byte, last bool) {
	c.mu.Lock()
	socket := c.socket
	c.mu.Unlock()
	if socket == nil {
		return // disconnected in the meantime
	}
	timeout := time.Duration(c.key.lane.Timeout())
	if last {
		timeout = closeWriteTimeout
	}
	var err error
	for len(p) > 0 && err == nil {
		n := min(len(p), writeBytes)
		err = socket.SetWriteDeadline(time.Now().Add(timeout))
		if err == nil {
			_, err = socket.Write(p[:n])
		}
		p = p[n:]
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.peers.logFailure(c.key.peer, c.address, warnTimeout, err.Error())
	}
	if err != nil {
		c.handleError(socket, err)
	}
}

// read passes received bytes to the client until socket closes.
func (c *connection) read(socket net.Conn, want event.BrokerID) {
	defer c.peers.config.Recover()
	if err := c.awaitAccepted(socket, want); err != nil {
		c.handleError(socket, err)
		return
	}
	for space := c.received(socket, 0); space != nil; {
		n, err := socket.Read(space)
		space = c.received(socket, n)
		if err != nil {
			c.handleError(socket, err)
			return
		}
	}
}

// awaitAccepted reads the response to Hello. The timeout of the first request ends the wait, by closing socket.
func (c *connection) awaitAccepted(socket net.Conn, want event.BrokerID) error {
	err := api.ReadHelloResponse(socket, want)
	c.mu.Lock()
	address := c.address
	c.mu.Unlock()
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET):
		c.peers.logFailure(c.key.peer, address, warnRefused, err.Error())
	case errors.Is(err, api.ErrWrongBroker):
		c.peers.logFailure(c.key.peer, address, warnWrongBroker, err.Error())
		c.peers.mismatch.Store(&mismatch{c.peers.config.Now(), fmt.Sprintf("%s: %v", address, err)})
	case errors.Is(err, api.ErrNotHelloResponse):
		c.peers.logFailure(c.key.peer, address, warnInvalid, err.Error())
	}
	return err
}

// received reports n bytes read from socket and returns the buffer for the next read, or nil if socket is no longer
// in use.
func (c *connection) received(socket net.Conn, n int) (space []byte) {
	c.mu.Lock()
	if c.socket != socket {
		c.mu.Unlock()
		return nil
	}
	wasActive, wasServed := c.client.Active(), c.client.Served()
	if n > 0 {
		c.client.Filled(c.peers.config.Now(), n)
	}
	if c.client.Active() {
		space = c.client.Space()
	} else {
		c.wakeWriter() // run closes the socket
	}
	address, reason, served := c.address, c.client.Reason(), c.client.Served()
	c.unlockAndDeliver()
	switch {
	case wasActive && space == nil && reason == peer.ReasonSkipped:
		c.peers.logFailure(c.key.peer, address, warnTimeout, reason)
	case wasActive && space == nil:
		c.peers.logFailure(c.key.peer, address, warnInvalid, reason)
	case served && !wasServed:
		c.peers.logRecovery(c.key.peer, address)
	}
	return space
}

// handleError reports that socket failed, or that dialing failed if socket is nil. Errors from a replaced socket are
// ignored.
func (c *connection) handleError(socket net.Conn, err error) {
	if socket != nil {
		defer func() { _ = socket.Close() }() // may already be closed
	}
	c.mu.Lock()
	if c.socket != socket {
		c.mu.Unlock()
		return
	}
	c.socket = nil
	if socket == nil && errors.Is(err, syscall.ECONNREFUSED) {
		c.client.Refused(c.peers.config.Now(), err.Error())
	} else {
		c.client.Disconnected(c.peers.config.Now(), err.Error())
	}
	c.unlockAndDeliver()
}
