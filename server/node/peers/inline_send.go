package peers

import "github.com/highwater-log/highwater/server/node/socket"

// trySendInline sends a request on the caller's goroutine, since a wake-up costs more than a small write. It returns
// false if it would have to wait or is not connected. The run goroutine sends whatever the socket does not accept
// immediately.
func (c *connection) trySendInline(a outgoing) bool {
	if !c.writeMu.TryLock() {
		return false
	}
	defer c.writeMu.Unlock()
	c.mu.Lock()
	plain, ok := c.socket.(*socket.Conn)
	if !ok || !c.client.Active() || c.closing || len(c.unsent)+len(c.queue) > 0 || a.address != c.address {
		c.mu.Unlock()
		return false
	}
	c.client.Send(c.peers.config.Now(), a.request.RequestID, a.request)
	p := c.client.TakeActions().Send
	c.unlockAndDeliver()
	c.unsent = p[plain.TryWrite([][]byte{p}):]
	if len(c.unsent) > 0 {
		c.wakeWriter()
	}
	return true
}
