package highwatertest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/cluster"
)

// Dial connects to the broker at addr, which must be one of Addrs. It has the signature of net.Dialer.DialContext, as
// kgo.Dialer expects. A broker that is down refuses the connection. The Kafka client ID of the first request
// names the connection; see [Client].
func (c *Cluster) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	return c.dial(ctx, network, addr, nil)
}

// dial is Dial for a process of an instance, or for nil.
func (c *Cluster) dial(ctx context.Context, network, addr string, p *Process) (net.Conn, error) {
	fail := func(err error) (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Net: network, Addr: address(addr), Err: err}
	}
	if err := ctx.Err(); err != nil {
		return fail(err)
	}
	c.watchdog.stopIfSarama()
	id := slices.Index(c.addrs, addr)
	if id < 0 {
		return fail(fmt.Errorf("no broker has this address: use one of %v", c.addrs))
	}
	c.lock()
	defer c.unlock()
	if p != nil && p.ended {
		return nil, errProcessEnded // not a network error, so that the client does not retry
	}
	if c.closed || !c.sim.Up(id) {
		if p != nil { // Other clients have no name before their first request.
			c.history.onWait(p.Name(), id, "cannot connect to broker %d", id)
		}
		return fail(os.NewSyscallError("connect", syscall.ECONNREFUSED))
	}
	k := &conn{cluster: c, broker: id, process: p, changed: sync.NewCond((*worldLock)(c))}
	k.exchanges = &exchanges{process: p}
	if p != nil {
		k.client, k.named = p.Name(), true
	}
	k.conditions = c.faults.conditionsOf(k)
	c.network.conns = append(c.network.conns, k)
	return k, nil
}

// worldLock is a Cluster as a sync.Locker.
type worldLock Cluster

func (l *worldLock) Lock()   { (*Cluster)(l).lock() }
func (l *worldLock) Unlock() { (*Cluster)(l).unlock() }

type address string

func (address) Network() string  { return "tcp" }
func (a address) String() string { return string(a) }

// conn is a blocking net.Conn over a simulated connection. It waits only on a sync.Cond, which lets virtual time pass.
// Its errors have the types of a socket's, because clients use them to decide whether to retry.
type conn struct {
	cluster *Cluster
	broker  int
	process *Process // nil unless an instance dialed
	client  string
	named   bool          // client is known
	end     *cluster.Conn // nil until the network has passed on the first bytes
	changed *sync.Cond

	out      []byte // written, and not yet passed to the simulation
	scanned  int    // bytes of out that requests has seen
	requests requestScanner

	exchanges *exchanges
	answering *exchange // the one whose response the history is recording; nil at other times

	conditions       conditions
	mutedUntil       event.Time // the broker reads nothing until then
	written, arrived bool       // it is in the network's list of that name
	cut              bool       // disconnect was called

	readBy, writeBy time.Time
	writing, closed bool
}

// sendBuffer bounds conn.out, in bytes.
const sendBuffer = 256 << 10

func (k *conn) isEnded() bool { return k.cut || k.end != nil && k.end.Ended() }

// disconnect ends the connection. Bytes that the simulation already has still arrive.
func (k *conn) disconnect() {
	k.cut, k.out, k.scanned = true, nil, 0
	if k.end != nil {
		k.end.Close()
	}
	k.cluster.network.noteArrived(k)
}

// shape applies the conditions to the simulated connection.
func (k *conn) shape() {
	switch {
	case k.end == nil:
	case k.conditions.blocked:
		k.end.Shape(k.conditions.latency, event.Never, event.Never)
	default:
		k.end.Shape(k.conditions.latency, k.mutedUntil, 0)
	}
}

// awaitResume blocks while the client is paused, and reports whether it was.
func (k *conn) awaitResume() (waited bool) {
	for k.conditions.paused && !k.closed && !k.cluster.closed && (k.process == nil || !k.process.ended) {
		waited = true
		k.changed.Wait()
	}
	return waited
}

// wait waits for a change or until the given time, unless that is zero.
func (k *conn) wait(until time.Time) {
	if !until.IsZero() {
		defer time.AfterFunc(time.Until(until), func() { _ = k.update(func() {}) }).Stop()
	}
	k.changed.Wait()
}

// update applies a change and wakes all waiting calls. It fails if k was closed.
func (k *conn) update(change func()) error {
	k.cluster.lock()
	defer k.cluster.unlock()
	if k.closed {
		return net.ErrClosed
	}
	change()
	k.changed.Broadcast()
	return nil
}

func (k *conn) check(op string, deadline time.Time) error {
	var err error
	switch {
	case k.closed:
		err = net.ErrClosed
	case !deadline.IsZero() && time.Until(deadline) <= 0:
		err = os.ErrDeadlineExceeded
	case op == "write" && k.isEnded():
		err = os.NewSyscallError(op, syscall.EPIPE)
	default:
		return nil
	}
	return &net.OpError{Op: op, Net: "tcp", Addr: k.RemoteAddr(), Err: err}
}

func (k *conn) Read(p []byte) (int, error) {
	k.cluster.lock()
	defer k.cluster.unlock()
	for {
		resumed := k.awaitResume() // a response that has arrived then takes precedence over the deadline
		if err := k.check("read", k.readBy); err != nil && (!resumed || k.closed) {
			return 0, err
		}
		if len(p) == 0 {
			return 0, nil
		}
		if !k.arrived || resumed {
			if n := k.receive(p); n > 0 {
				return n, nil
			}
			if k.isEnded() {
				return 0, k.endError()
			}
		}
		k.wait(k.readBy)
	}
}

// endError returns the error of a read after the connection has ended. A socket can report that as an end of file or as
// a reset. franz-go takes an end of file before the first response for missing TLS or SASL, and gives up, so only an
// instance, which is restarted, gets one then.
func (k *conn) endError() error {
	interrupted := k.cut || len(k.out) > 0 || len(k.exchanges.open) > 0
	if k.process != nil || k.exchanges.established || !interrupted || k.cluster.closed {
		return io.EOF
	}
	reset := os.NewSyscallError("read", syscall.ECONNRESET)
	return &net.OpError{Op: "read", Net: "tcp", Addr: k.RemoteAddr(), Err: reset}
}

func (k *conn) receive(p []byte) int {
	if k.end == nil || k.process != nil && k.process.ended {
		return 0
	}
	n := k.end.Receive(p)
	k.exchanges.onRead(p[:n])
	return n
}

func (k *conn) Write(p []byte) (n int, err error) {
	k.cluster.lock()
	defer k.cluster.unlock()
	for k.writing {
		k.wait(time.Now().Add(time.Millisecond))
	}
	k.writing = true
	defer func() { k.writing = false }()
	for {
		if err := k.check("write", k.writeBy); err != nil {
			return n, err
		}
		more := min(len(p)-n, sendBuffer-len(k.out))
		k.out, n = append(k.out, p[n:n+more]...), n+more
		k.cluster.network.noteWritten(k)
		k.awaitResume()
		if n == len(p) {
			return n, nil
		}
		k.wait(k.writeBy)
	}
}

func (k *conn) Close() error {
	return k.update(func() {
		k.cluster.history.onClosed(k)
		k.closed, k.exchanges.closed = true, true
		k.cluster.network.noteWritten(k)
	})
}

func (k *conn) SetDeadline(t time.Time) error      { return k.update(func() { k.readBy, k.writeBy = t, t }) }
func (k *conn) SetReadDeadline(t time.Time) error  { return k.update(func() { k.readBy = t }) }
func (k *conn) SetWriteDeadline(t time.Time) error { return k.update(func() { k.writeBy = t }) }
func (k *conn) LocalAddr() net.Addr                { return address("client.invalid:0") }
func (k *conn) RemoteAddr() net.Addr               { return address(k.cluster.addrs[k.broker]) }

// serve forwards the connections of a listener to its broker.
func (c *Cluster) serve(l net.Listener) {
	for {
		socket, err := l.Accept()
		if err == nil {
			c.goroutines.Go(func() { c.forward(socket, l.Addr().String()) })
			continue
		}
		select {
		case <-time.After(100 * time.Millisecond): // for example, out of file descriptors
		case <-c.done:
			return
		}
	}
}

func (c *Cluster) forward(socket net.Conn, addr string) {
	k, err := c.Dial(context.Background(), "tcp", addr)
	if err != nil {
		_ = socket.Close() // the port stays bound while its broker is down
		return
	}
	ended := make(chan struct{}, 2)
	forward := func(to io.Writer, from io.Reader) {
		_, _ = io.Copy(to, from) // any end of either copy closes the connection
		ended <- struct{}{}
	}
	c.goroutines.Go(func() { forward(k, socket) })
	c.goroutines.Go(func() { forward(socket, k) })
	select {
	case <-ended:
	case <-c.done:
	}
	_ = errors.Join(k.Close(), socket.Close()) // the client sees only that the connection has ended
}

func (c *Cluster) closeListeners() {
	for _, l := range c.cfg.Listeners {
		_ = l.Close() // the caller may have closed it already
	}
}
