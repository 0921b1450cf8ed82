package node

import (
	"time"

	"github.com/highwater-log/highwater/net/admission"
	"github.com/highwater-log/highwater/server/node/socket"
)

// Limits on a write that bypasses the writer goroutine, because copying into the socket delays the caller. A replica
// fetch response needs several buffers, since record batches are not copied.
const (
	maxInlineBytes   = 64 << 10
	maxInlineBuffers = 16
)

// writeInline encodes and sends the queued replies on the caller's goroutine without blocking. The writer goroutine
// sends whatever the socket does not accept immediately.
func (c *connection) writeInline() {
	if !c.writeMu.TryLock() {
		c.wakeWriter() // the lock holder may already have checked for replies
		return
	}
	err := c.encode(false)
	done := err == nil && c.trySend()
	c.writeMu.Unlock()
	switch {
	case err != nil:
		c.fail(err)
	case !done:
		c.wakeWriter()
	}
}

// trySend is a non-blocking send. It reports whether all output was written.
func (c *connection) trySend() bool {
	l := c.nextOutput()
	if l.size > 0 {
		plain, ok := c.socket.(*socket.Conn)
		if !ok || len(l.bufs) > maxInlineBuffers || l.size > maxInlineBytes ||
			c.setWriteTimeout(time.Duration(admission.WriteTimeout(maxInlineBytes))) != nil {
			return false
		}
		n := plain.TryWrite(l.bufs)
		c.counters.Sent(int64(n))
		l.advance(n)
		if l.size > 0 {
			return false
		}
	}
	c.endOutput()
	return true
}
