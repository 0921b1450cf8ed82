package node

import (
	"time"

	"golang.org/x/sys/unix"
)

// What is sent by somebody else than the writer, at most: the copy into the socket takes time too. A follower's records are pieces of their own.
const (
	atOnce       = 64 << 10
	piecesAtOnce = 16
)

// answerNow encodes and sends what is there, on the goroutine of somebody who must not wait. What the socket does not take at once is left
// to the writer.
func (c *connection) answerNow() {
	if !c.pen.TryLock() {
		c.wakeWriter() // it may have looked already
		return
	}
	err := c.encode()
	done := err == nil && c.sendNow()
	c.pen.Unlock()
	switch {
	case err != nil:
		c.fail(err)
	case !done:
		c.wakeWriter()
	}
}

// sendNow is send without waiting. It reports whether everything is gone.
func (c *connection) sendNow() bool {
	l := c.pick()
	if l.size > 0 {
		if c.raw == nil || len(l.bufs) > piecesAtOnce || l.size > atOnce || c.setWriteBy(writePatience+time.Second) != nil {
			return false
		}
		n := c.try(l.bufs)
		c.count.Sent(int64(n))
		if l.took(n); l.size > 0 {
			return false
		}
	}
	c.server.giveBack(l.held)
	*l = leaving{}
	return true
}

// try writes what the socket takes of p without waiting. An error is the writer's, which will meet it again.
func (c *connection) try(p [][]byte) (n int) {
	_ = c.raw.Write(func(fd uintptr) (done bool) {
		n, _ = unix.Writev(int(fd), p)
		return true
	})
	return max(n, 0)
}
