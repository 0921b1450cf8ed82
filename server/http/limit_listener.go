package http

import (
	"crypto/tls"
	"net"
	"net/http"
	"slices"
	"sync"
)

// limitListener limits the number of connections being served. At the limit, a new client replaces the connection that
// has been idle longest, so that the connection pools of applications cannot lock out health checks. If none is idle,
// the client waits.
type limitListener struct {
	net.Listener
	slots      chan struct{} // semaphore with one entry per connection
	becameIdle chan struct{}
	closed     chan struct{}
	once       sync.Once

	mu   sync.Mutex
	idle []net.Conn // between two requests, oldest first
}

func newLimitListener(l net.Listener, limit int) *limitListener {
	return &limitListener{
		Listener: l, slots: make(chan struct{}, limit), becameIdle: make(chan struct{}, 1), closed: make(chan struct{}),
	}
}

// Accept implements net.Listener.
func (l *limitListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	for {
		if len(l.slots) == cap(l.slots) {
			l.closeOldestIdle()
		}
		select {
		case l.slots <- struct{}{}:
			return &limitConn{Conn: c, release: sync.OnceFunc(func() { <-l.slots })}, nil
		case <-l.becameIdle:
		case <-l.closed:
			_ = c.Close() // never used
			return nil, net.ErrClosed
		}
	}
}

func (l *limitListener) closeOldestIdle() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.idle) > 0 {
		_ = l.idle[0].Close() // releases the slot even if it fails
		l.idle = slices.Delete(l.idle, 0, 1)
	}
}

// trackState is for http.Server.ConnState.
func (l *limitListener) trackState(c net.Conn, state http.ConnState) {
	if secured, ok := c.(*tls.Conn); ok { // whose Close can block
		c = secured.NetConn()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.Index(l.idle, c); i >= 0 {
		l.idle = slices.Delete(l.idle, i, i+1)
	}
	if state == http.StateIdle {
		l.idle = append(l.idle, c)
		select {
		case l.becameIdle <- struct{}{}:
		default:
		}
	}
}

// Close implements net.Listener.
func (l *limitListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

// limitConn releases its slot when closed.
type limitConn struct {
	net.Conn
	release func()
}

// Close implements net.Conn.
func (c *limitConn) Close() error {
	c.release()
	return c.Conn.Close()
}
