package node

import (
	"sync"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/fair"
	"github.com/highwater-log/highwater/net/admission"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/metrics"
	"github.com/highwater-log/highwater/server/platform"
)

// This file drives net/admission, which makes the decisions. It adds the locks, the clock and the blocking.

// receiveBudget is the memory of large requests that are being received.
type receiveBudget struct {
	sync.Mutex
	admission.ReceiveBudget
}

// requestBudget is the memory of requests that are being processed, or that of listings.
type requestBudget struct {
	sync.Mutex
	admission.RequestBudget
}

func (b *requestBudget) tryReserve(principal string, bytes int64) bool {
	b.Lock()
	defer b.Unlock()
	return b.TryReserve(principal, bytes)
}

func (b *requestBudget) release(principal string, bytes int64) {
	b.Lock()
	defer b.Unlock()
	b.Release(principal, bytes)
}

func (b *requestBudget) shortage() fair.Shortage {
	b.Lock()
	defer b.Unlock()
	return b.Pool.Shortage
}

// Principal implements admission.Client. It returns "" for a broker.
func (c *connection) Principal() string {
	if c.identity == nil {
		return ""
	}
	return c.identity.Principal
}

// Uploaded implements admission.Client.
func (c *connection) Uploaded() (bytes int64, complete bool) {
	return c.uploaded.Load(), c.awaitsBudget.Load()
}

// Wake implements admission.Client. If the connection has closed, the reader may have left the previous signal.
func (c *connection) Wake() { notify(c.granted) }

// awaitGrant blocks the reader until a budget wakes it. It returns false if the connection closes first.
func (c *connection) awaitGrant() bool {
	select {
	case <-c.granted:
		return true
	case <-c.done:
		return false
	}
}

// chargeReceiveBudget sets the connection's part of the receive budget to pending, the memory of the request being
// received. The reader calls it before each read. It blocks until the memory is available, and returns false if the
// connection closes first. A complete request stays charged until the request budget has admitted it.
func (c *connection) chargeReceiveBudget(pending int) bool {
	due := int64(pending)
	if due <= admission.UnchargedBytes || c.broker {
		due = 0
	}
	if due == c.charged {
		return true
	}
	c.charged = due
	now, _ := c.server.clock.read()
	b := &c.server.receiveBudget
	b.Lock()
	granted := b.Resize(now, &c.upload, due)
	b.Unlock()
	return granted || c.awaitGrant()
}

// reserveRequestBudget blocks until the requests fit in the server's budget. It returns false if the connection has
// closed. Broker connections are exempt: they are few, and each has its own limits.
func (c *connection) reserveRequestBudget(taken []request) bool {
	if c.broker {
		return true
	}
	c.server.pressure.delay(taken)
	cost := int64(0)
	for i := range taken {
		taken[i].cost = admission.RequestCost(taken[i].frame)
		cost += taken[i].cost
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	reserved := int64(0)
	if shortfall := c.account.Shortfall(cost); shortfall > 0 && !c.closed {
		c.mu.Unlock()
		reserved = c.awaitRequestBudget(shortfall)
		c.mu.Lock()
	}
	c.account.Admit(cost, reserved)
	c.releaseRequestBudget()
	return !c.closed
}

// awaitRequestBudget reserves bytes and returns them, or returns 0 if the connection closes first.
func (c *connection) awaitRequestBudget(bytes int64) int64 {
	now, _ := c.server.clock.read()
	b := &c.server.requestBudget
	b.Lock()
	granted := b.Reserve(now, c, bytes)
	b.Unlock()
	if granted {
		return bytes
	}
	c.awaitsBudget.Store(true)
	defer c.awaitsBudget.Store(false)
	if c.awaitGrant() {
		return bytes
	}
	b.Lock()
	defer b.Unlock()
	if b.Cancel(c) {
		return 0
	}
	return bytes
}

// releaseRequestBudget returns the budget that the requests in flight do not need. The caller holds mu.
func (c *connection) releaseRequestBudget() {
	if surplus := c.account.TakeSurplus(c.closed); surplus > 0 {
		c.server.requestBudget.release(c.Principal(), surplus)
	}
}

func (c *connection) status() admission.Status {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := admission.Status{
		Client: c, Broker: c.broker, Account: c.account,
		Unsent:     len(c.frames.Unsent()) > 0 || c.listings.reserved > 0,
		WriteStart: event.Time(c.writeStart.Load()), WriteProgress: event.Time(c.writeProgress.Load()),
	}
	for i := range c.pending.list {
		if r := &c.pending.list[i]; r.pending != nil {
			s.Requests = append(s.Requests, admission.Request{Key: r.pending.Key(), Cost: r.cost, Since: r.since})
		}
	}
	return s
}

// closeSlowUploads frees receive memory for the connections that wait for it.
func (s *Server) closeSlowUploads() {
	now, _ := s.clock.read()
	s.receiveBudget.Lock()
	slow := s.receiveBudget.SlowHolders(now)
	s.receiveBudget.Unlock()
	for _, c := range slow {
		c.(*connection).close(metrics.SlowSender, "a large request arrives too slowly, or its principal sends too "+
			"many at once, and other requests need the memory ("+config.QueuedBytes+")")
	}
}

// closeLongWaiters closes connections whose requests starve other clients of the request budget.
func (s *Server) closeLongWaiters() {
	now, _ := s.clock.read()
	b := &s.requestBudget
	b.Lock()
	starved := b.Starved(now)
	b.Unlock()
	if !starved {
		return
	}
	var all []admission.Status
	for _, c := range s.clients.all() {
		all = append(all, c.status())
	}
	b.Lock()
	waiters := b.LongWaiters(now, all)
	b.Unlock()
	for _, c := range waiters {
		c.(*connection).close(metrics.RequestMemoryFull, "its waiting requests hold memory that other clients need: "+
			"shorten the wait, or raise "+config.MemoryMax)
	}
}

// closeSlowReaders closes connections whose clients are not reading, if response memory is low.
func (s *Server) closeSlowReaders() {
	memory := admission.ResponseMemory{Limit: s.config.ResponseBytes, Refused: s.listingRefused.Swap(false)}
	for _, c := range s.counters.Workers {
		stats := c.Read().Shard
		memory.Records += stats.ResponseMemory
		memory.WaitingReads += stats.WaitingReads
	}
	open := s.clients.all()
	for _, c := range open {
		memory.Writing += c.writeSize.Load()
	}
	if !memory.Low() {
		return
	}
	now, _ := s.clock.read()
	for _, c := range open {
		status := c.status()
		if status.WriteStart != 0 && status.WriteProgress != 0 { // The write may have ended between the two loads.
			var acked int64
			withDescriptor(c.socket, func(fd uintptr) { acked, _ = platform.BytesAcked(fd) }) // 0 shows no progress.
			c.readMeter.Update(now, &status, admission.FetchLimit(c.fetchLimit.Load()), c.writeSize.Load(), acked)
		}
		if memory.Evicts(now, &status) {
			c.close(metrics.SlowReader, "the client is not reading responses, or too slowly, and response memory is "+
				"low ("+config.ResponseBytes+"); new connections start with smaller responses")
		}
	}
}

// watchBudgets closes the connections that keep memory from others, until the broker stops.
func (s *Server) watchBudgets() {
	defer s.recoverFatal()
	readers := time.NewTicker(time.Duration(admission.ReaderInterval))
	defer readers.Stop()
	requests := time.NewTicker(time.Duration(admission.SweepInterval))
	defer requests.Stop()
	for {
		select {
		case <-s.done:
			return
		case <-readers.C:
			s.closeSlowReaders()
		case <-requests.C:
			s.closeLongWaiters()
			s.closeSlowUploads()
		}
	}
}
