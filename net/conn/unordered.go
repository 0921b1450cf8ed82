package conn

import "github.com/highwater-log/highwater/core/event"

// outputBytes is the size at which an unordered Output takes no further response. The caller releases buffers only
// after a whole Output, which must therefore not grow with the backlog of a slow link.
const outputBytes = 1 << 20

// respondUnordered is Respond for Limits.Unordered. The request enters the window only now, so that the window holds
// the responses in the order in which they became ready.
func (c *Conn) respondUnordered(seq uint64, bufs [][]byte, held []*event.Buffer) {
	c.window = append(c.window, c.unanswered[seq])
	delete(c.unanswered, seq)
	c.answer(&c.window[len(c.window)-1], bufs, held)
}

// fullUnordered is full for Limits.Unordered. It counts waiting responses, but not their bytes.
func (c *Conn) fullUnordered() bool {
	return int(c.next-c.base) >= c.limits.InFlight || c.heldIn >= c.limits.Held
}
