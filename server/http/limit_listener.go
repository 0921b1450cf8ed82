package http

import (
	"net"
	"sync"
)

// limitListener limits the number of open connections. Further clients wait in the kernel's accept queue.
type limitListener struct {
	net.Listener
	slots  chan struct{} // semaphore with one entry per open connection
	closed chan struct{}
	once   sync.Once
}

func newLimitListener(l net.Listener, limit int) net.Listener {
	return &limitListener{Listener: l, slots: make(chan struct{}, limit), closed: make(chan struct{})}
}

// Accept implements net.Listener.
func (b *limitListener) Accept() (net.Conn, error) {
	select {
	case b.slots <- struct{}{}:
	case <-b.closed:
		return nil, net.ErrClosed
	}
	c, err := b.Listener.Accept()
	if err != nil {
		<-b.slots
		return nil, err
	}
	return &limitConn{Conn: c, release: func() { <-b.slots }}, nil
}

// Close implements net.Listener.
func (b *limitListener) Close() error {
	b.once.Do(func() { close(b.closed) })
	return b.Listener.Close()
}

// limitConn releases its slot when closed.
type limitConn struct {
	net.Conn
	once    sync.Once
	release func()
}

// Close implements net.Conn.
func (c *limitConn) Close() error {
	c.once.Do(c.release)
	return c.Conn.Close()
}
