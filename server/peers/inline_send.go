package peers

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// trySendInline sends a request on the caller's goroutine, since a wake-up costs more than a small write. It returns
// false if it would have to wait or is not connected. The run goroutine sends whatever the socket does not accept
// immediately.
func (c *connection) trySendInline(a outgoing) bool {
	if !c.writeMu.TryLock() {
		return false
	}
	defer c.writeMu.Unlock()
	c.mu.Lock()
	socket, ok := c.socket.(syscall.Conn)
	if !ok || !c.client.Active() || c.closing || len(c.unsent)+len(c.queue) > 0 || a.address != c.address {
		c.mu.Unlock()
		return false
	}
	c.client.Send(c.peers.config.Now(), a.request.RequestID, a.request)
	p := c.client.TakeActions().Send
	c.unlockAndDeliver()
	c.unsent = p[tryWrite(socket, p):]
	if len(c.unsent) > 0 {
		c.wakeWriter()
	}
	return true
}

// tryWrite writes as much of p as the socket accepts without blocking. It ignores errors: run retries and gets the
// same error.
func tryWrite(socket syscall.Conn, p []byte) (n int) {
	raw, err := socket.SyscallConn()
	if err != nil {
		return 0
	}
	_ = raw.Write(func(fd uintptr) (done bool) {
		n, _ = unix.Write(int(fd), p)
		return true
	})
	return max(n, 0)
}
