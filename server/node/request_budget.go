package node

import (
	"slices"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/metrics"
)

const (
	// unreservedBytes is how many bytes of requests a connection may have in flight without using the request budget,
	// so that heartbeats and an operator's requests never wait for other clients.
	unreservedBytes = 8 << 10
	// longWait is how long a request may hold budget that others have needed for starvedAfter.
	longWait     = 5 * event.Second
	starvedAfter = time.Second
)

// A topic or partition takes a few bytes in a request, and about elementCost once it is decoded, routed and answered.
// The first freeElements are not charged, so that the long polls of ordinary consumers leave the budget to producers.
const (
	elementCost  = 256
	freeElements = 1024
)

// requestCost estimates the memory of a request until it is answered, in bytes.
func requestCost(frame []byte) int64 {
	cost := int64(len(frame))
	if cost > unreservedBytes {
		cost += elementCost * int64(max(kafka.CountElements(frame)-freeElements, 0))
	}
	return cost
}

// reserveRequestBudget blocks until the requests fit in the server's budget. It returns false if the connection has
// closed. Broker connections are exempt: they are few, and each has its own limits.
func (c *connection) reserveRequestBudget(taken []request) bool {
	if c.broker {
		return true
	}
	c.server.pressure.delay(taken)
	bytes := int64(0)
	for i := range taken {
		taken[i].cost = requestCost(taken[i].frame)
		bytes += taken[i].cost
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if more := min(bytes, c.admitted+bytes-unreservedBytes); more > 0 && !c.closed {
		c.mu.Unlock()
		c.upload.delayed.Store(true)
		c.server.requestBudget.acquire(c.principalName(), more)
		c.upload.delayed.Store(false)
		c.mu.Lock()
		c.held += more
	}
	c.admitted += bytes
	c.releaseRequestBudget()
	return !c.closed
}

// releaseRequestBudget returns the budget that the requests in flight do not need. The caller holds mu.
func (c *connection) releaseRequestBudget() {
	needed := max(c.admitted-unreservedBytes, 0)
	if c.closed {
		needed = 0
	}
	if c.held > needed {
		c.server.requestBudget.release(c.principalName(), c.held-needed)
		c.held = needed
	}
}

// closeLongWaiters closes connections whose requests starve other clients of the request budget. A client decides how
// long a Fetch or JoinGroup waits, and a JoinGroup may wait for one that cannot be admitted. If some principals hold
// much in this way, only their connections are closed.
func (s *Server) closeLongWaiters() {
	if !s.requestBudget.starved() {
		return
	}
	now, _ := s.clock.read()
	total, holders, byPrincipal := int64(0), []*connection(nil), map[string]int64{}
	for _, c := range s.clients.all() {
		if bytes := c.heldSince(now - longWait); bytes > 0 {
			total, holders = total+bytes, append(holders, c)
			byPrincipal[c.principalName()] += bytes
		}
	}
	if total <= s.requestBudget.nearlyUnused() {
		return
	}
	holdsMuch := func(c *connection) bool { return byPrincipal[c.principalName()] > s.requestBudget.nearlyUnused() }
	if slices.ContainsFunc(holders, holdsMuch) {
		holders = slices.DeleteFunc(holders, func(c *connection) bool { return !holdsMuch(c) })
	}
	for _, c := range holders {
		c.close(metrics.RequestMemoryFull, "its waiting requests hold memory that other clients need: shorten "+
			"the wait, or raise "+config.MemoryMax)
	}
}

// heldSince returns the request budget held by requests that arrived before the given time. It omits Produce, which
// waits only for the brokers and must slow its clients down.
func (c *connection) heldSince(before event.Time) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	bytes := int64(0)
	for i := range c.pending.list {
		if r := &c.pending.list[i]; r.pending != nil && r.since < before && r.pending.Key() != kafka.KeyProduce {
			bytes += r.cost
		}
	}
	return min(bytes-unreservedBytes, c.held)
}
