package node

import "time"

// A connection may buffer unchargedBytes without using the receive budget, so small requests never wait for large
// ones. A larger request waits at most chargeTimeout for budget: if partial requests hold all of it, the wait might
// never end.
const (
	unchargedBytes = 64 << 10
	chargeTimeout  = 10 * time.Second
	// partialRequestTimeout is how long a client may pause in the middle of a large request.
	partialRequestTimeout = 30 * time.Second
)

// chargeReceiveBudget sets the connection's share of the receive budget to pending, the memory of the request being
// received. The reader calls it before each read. It returns false if the budget stays exhausted. A complete
// request that is waiting for the request budget stays charged until the next call.
func (c *connection) chargeReceiveBudget(pending int) bool {
	due := int64(pending)
	if due <= unchargedBytes || c.broker {
		due = 0
	}
	more := due - c.charged
	switch {
	case more > 0 && !c.server.receiveBudget.acquireMore(c.charged, more, chargeTimeout):
		return false
	case more < 0:
		c.server.receiveBudget.release(-more)
	}
	c.charged = due
	return true
}
