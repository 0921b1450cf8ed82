package netsim

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/resource"
)

// SetFlows makes a new connection use links of finite capacity, whose buffers replace Config.Window. Bytes then leave
// only in Transmit, so that consecutive calls of Send share their packets.
func (c *Conn) SetFlows(toNode, toClient *resource.Flow) {
	c.pipes[ToNode].flow = toNode
	c.pipes[ToClient].flow = toClient
}

// Transmit sends the buffered bytes that the flows admit. Call it after Send and Receive, and at the time that it
// returns, which may be event.Never. The connection must have flows.
func (c *Conn) Transmit(now event.Time) event.Time {
	return min(c.transmit(&c.pipes[ToNode], now), c.transmit(&c.pipes[ToClient], now))
}

func (c *Conn) transmit(q *pipe, now event.Time) event.Time {
	for q.waiting() > 0 && q.wire() < q.flow.ReceiveWindow() {
		if now < q.sendAt {
			return q.sendAt
		}
		n, at := q.flow.Send(now, q.waiting())
		if n == 0 {
			q.sendAt = at
			return at
		}
		q.loaded += n
		c.push(q, at, n, Open)
	}
	c.load(q, now)
	return event.Never
}

// Stuck reports whether direction d cannot send because its next packet is too large for the path.
func (c *Conn) Stuck(d Direction) bool { return c.pipes[d].flow != nil && c.pipes[d].flow.Stuck() }
