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

	"github.com/highwater-log/highwater/sim/world"
)

// Dial connects to the broker at addr, which must be one of Addrs. It has the signature of net.Dialer.DialContext, as
// kgo.Dialer expects. A broker that is down refuses the connection.
func (c *Cluster) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	fail := func(err error) (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Net: network, Addr: address(addr), Err: err}
	}
	if err := ctx.Err(); err != nil {
		return fail(err)
	}
	id := slices.Index(c.addrs, addr)
	if id < 0 {
		return fail(fmt.Errorf("no broker has this address: use one of %v", c.addrs))
	}
	c.lock()
	defer c.unlock()
	k := &conn{cluster: c, remote: address(addr), changed: sync.NewCond((*worldLock)(c))}
	if !c.closed {
		k.end = c.world.Dial(id, k.changed.Broadcast)
	}
	if k.end == nil {
		return fail(os.NewSyscallError("connect", syscall.ECONNREFUSED))
	}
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
	remote  address
	end     *world.Conn
	changed *sync.Cond

	readBy, writeBy time.Time
	writing, closed bool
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
	case op == "write" && k.end.Ended():
		err = os.NewSyscallError(op, syscall.EPIPE)
	default:
		return nil
	}
	return &net.OpError{Op: op, Net: "tcp", Addr: k.remote, Err: err}
}

func (k *conn) Read(p []byte) (int, error) {
	k.cluster.lock()
	defer k.cluster.unlock()
	for {
		if err := k.check("read", k.readBy); err != nil {
			return 0, err
		}
		if n := k.end.Receive(p); n > 0 || len(p) == 0 {
			return n, nil
		}
		if k.end.Ended() {
			return 0, io.EOF
		}
		k.wait(k.readBy)
	}
}

// sendRetry is how often a Write tries again while the send buffer is full.
const sendRetry = time.Millisecond

func (k *conn) Write(p []byte) (n int, err error) {
	k.cluster.lock()
	defer k.cluster.unlock()
	for k.writing {
		k.wait(time.Now().Add(sendRetry))
	}
	k.writing = true
	defer func() { k.writing = false }()
	for {
		if err := k.check("write", k.writeBy); err != nil {
			return n, err
		}
		n += k.end.Send(p[n:])
		if n == len(p) {
			return n, nil
		}
		k.wait(time.Now().Add(sendRetry))
	}
}

func (k *conn) Close() error                       { return k.update(func() { k.closed = true; k.end.Close() }) }
func (k *conn) SetDeadline(t time.Time) error      { return k.update(func() { k.readBy, k.writeBy = t, t }) }
func (k *conn) SetReadDeadline(t time.Time) error  { return k.update(func() { k.readBy = t }) }
func (k *conn) SetWriteDeadline(t time.Time) error { return k.update(func() { k.writeBy = t }) }
func (k *conn) LocalAddr() net.Addr                { return address("client.invalid:0") }
func (k *conn) RemoteAddr() net.Addr               { return k.remote }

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
