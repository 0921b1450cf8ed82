package node

import (
	"errors"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/metrics"
)

// A client may connect long before its first request, as it may with Kafka. So connections.first.request.ms starts at
// the first byte. In return, a connection that has sent no request gives way to a new one at max.connections.

var errEvicted = &closeError{metrics.NoRequest, "no request was sent, and max.connections is reached"}

// awaitFirstByte waits for a connection on a client listener to become readable, and then starts the time limit of
// its TLS and SASL handshakes.
func (c *connection) awaitFirstByte() error {
	socket := c.socket
	if secure, ok := socket.(*certs.Conn); ok {
		socket = secure.Socket()
	}
	raw, err := socket.(syscall.Conn).SyscallConn()
	if err != nil {
		return err
	}
	if err := socket.SetReadDeadline(time.Now().Add(c.server.config.MaxIdle)); err != nil {
		return err
	}
	err = raw.Read(func(fd uintptr) (done bool) {
		_, _, err := unix.Recvfrom(int(fd), make([]byte, 1), unix.MSG_PEEK)
		return !errors.Is(err, unix.EAGAIN) // the next read gets any other error
	})
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return errIdle
	}
	c.firstDeadline = time.Now().Add(c.server.config.FirstRequest)
	return err
}

// markSpoken records that c has sent a complete request or has logged in. Only c's reader may call it.
func (c *connection) markSpoken() {
	if c.spoken {
		return
	}
	c.spoken, c.firstDeadline = true, time.Time{}
	cs := c.server.clients
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.forgetSilent(c)
}

// forgetSilent removes c from the candidates for eviction. The caller holds mu.
func (cs *clients) forgetSilent(c *connection) {
	if c.silent != nil {
		cs.silent.Remove(c.silent)
		c.silent = nil
	}
}

// evictSilent closes the oldest connection that has sent no request, and reports whether there was one. That counts
// as open until its goroutines end. If of is not nil, it must belong to that listener. The caller holds mu.
func (cs *clients) evictSilent(of *listener) bool {
	oldest := cs.silent.Front()
	for of != nil && oldest != nil && oldest.Value.(*connection).listener.security != of.security {
		oldest = oldest.Next()
	}
	if oldest == nil {
		return false
	}
	c := oldest.Value.(*connection)
	cs.forgetSilent(c)
	c.fail(errEvicted) // not in the background, because max.connections also bounds descriptors
	// The new connection may need the share before the reader of this one has ended.
	c.server.connectionShares.leave(c)
	return true
}
