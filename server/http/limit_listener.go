package http

import (
	"container/list"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"
)

// A connection is not evicted for acceptInterval times the connection limit. That leaves a new one the time to be
// served, and still empties the kernel's accept queue in less than a second.
const acceptInterval = 100 * time.Microsecond

// limitListener limits the number of connections being served. At the limit, a new connection replaces the oldest of
// the largest class, where a class is a source address and a state. So a flood displaces itself and not a health check,
// whether its connections are silent, idle, or stalled within a request. Only Protect exempts a connection.
type limitListener struct {
	net.Listener
	limit int

	mu      sync.Mutex
	open    int
	classes map[connClass]*list.List // of the unprotected *limitConn, longest in the class first
	closed  bool
}

type connClass struct {
	source netip.Addr
	state  http.ConnState
}

// limitConn releases its slot when closed.
type limitConn struct {
	net.Conn
	listener *limitListener

	// Guarded by listener.mu.
	class      connClass
	entry      *list.Element // nil while the connection is protected or closed
	since      time.Time     // when it entered the class
	protectors int
	closed     bool
}

func newLimitListener(l net.Listener, limit int) *limitListener {
	return &limitListener{Listener: l, limit: limit, classes: map[connClass]*list.List{}}
}

// Accept implements net.Listener.
func (l *limitListener) Accept() (net.Conn, error) {
	socket, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &limitConn{Conn: socket, listener: l}
	if at, ok := socket.RemoteAddr().(*net.TCPAddr); ok {
		c.class.source = at.AddrPort().Addr()
	}
	for {
		victim, admitted, err := l.admit(c)
		switch {
		case err != nil:
			_ = socket.Close() // never used
			return nil, err
		case admitted:
			return c, nil
		case victim != nil:
			_ = victim.Close() // releases the slot even if it fails
		default:
			time.Sleep(time.Millisecond)
		}
	}
}

// admit gives c a free slot, or else returns the connection to close first, if one is old enough.
func (l *limitListener) admit(c *limitConn) (victim *limitConn, admitted bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return nil, false, net.ErrClosed
	}
	if l.open < l.limit {
		l.open++
		c.setState(http.StateNew)
		return nil, true, nil
	}
	size := 0
	for _, members := range l.classes {
		oldest := members.Front().Value.(*limitConn)
		if members.Len() > size || members.Len() == size && oldest.since.Before(victim.since) {
			victim, size = oldest, members.Len()
		}
	}
	if victim == nil || time.Since(victim.since) < time.Duration(l.limit)*acceptInterval {
		return nil, false, nil
	}
	return victim, false, nil
}

// setState moves c to the end of its class, or out of all classes if it may not be evicted. The caller holds
// listener.mu.
func (c *limitConn) setState(state http.ConnState) {
	classes := c.listener.classes
	if c.entry != nil {
		classes[c.class].Remove(c.entry)
		c.entry = nil
		if classes[c.class].Len() == 0 {
			delete(classes, c.class)
		}
	}
	c.class.state, c.since = state, time.Now()
	if c.closed || c.protectors > 0 {
		return
	}
	if classes[c.class] == nil {
		classes[c.class] = list.New()
	}
	c.entry = classes[c.class].PushBack(c)
}

// limitConnOf returns the connection below TLS, whose Close can block.
func limitConnOf(c net.Conn) *limitConn {
	if secured, ok := c.(*tls.Conn); ok {
		c = secured.NetConn()
	}
	return c.(*limitConn)
}

// trackState is for http.Server.ConnState.
func (l *limitListener) trackState(c net.Conn, state http.ConnState) {
	l.mu.Lock()
	defer l.mu.Unlock()
	limitConnOf(c).setState(state)
}

type connKey struct{}

// withConn is for http.Server.ConnContext.
func withConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, limitConnOf(c))
}

// Protect keeps new connections from displacing that of a request, until release is called. ctx is the context of a
// request that a Server has received. The caller must protect fewer connections than the server's limit.
func Protect(ctx context.Context) (release func()) {
	c := ctx.Value(connKey{}).(*limitConn)
	c.addProtectors(1)
	return func() { c.addProtectors(-1) }
}

func (c *limitConn) addProtectors(n int) {
	c.listener.mu.Lock()
	defer c.listener.mu.Unlock()
	c.protectors += n
	c.setState(c.class.state)
}

// Close implements net.Listener.
func (l *limitListener) Close() error {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	return l.Listener.Close()
}

// Close implements net.Conn.
func (c *limitConn) Close() error {
	c.listener.mu.Lock()
	if !c.closed {
		c.closed = true
		c.listener.open--
		c.setState(http.StateClosed)
	}
	c.listener.mu.Unlock()
	return c.Conn.Close()
}
