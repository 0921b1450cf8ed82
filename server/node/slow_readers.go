package node

import (
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/metrics"
)

const (
	// slowReaderTimeout is how long a response may take to write while response memory is low.
	slowReaderTimeout = 10 * event.Second
	// While fetches wait for response memory, a client must read progressBytes within every stalledReaderTimeout.
	stalledReaderTimeout = event.Second
	progressBytes        = 256 << 10
	// blockedResponseTimeout is how long an unanswered request may meanwhile hold back later responses with records.
	// It exceeds the time for which a fetch waits for response memory.
	blockedResponseTimeout = 2 * event.Second

	slowReaderInterval = 250 * time.Millisecond
)

// watchReaders closes the connections of slow readers until the broker stops.
func (s *Server) watchReaders() {
	defer s.recoverFatal()
	ticker := time.NewTicker(slowReaderInterval)
	defer ticker.Stop()
	for {
		select {
		case <-s.done:
			return
		case <-ticker.C:
			s.closeSlowReaders()
		}
	}
}

// closeSlowReaders closes connections whose clients are not reading, once more than half of the response memory is in
// use. It is less patient while the fetches of other clients wait for that memory.
func (s *Server) closeSlowReaders() {
	inUse, waiting := int64(0), 0
	for _, c := range s.counters.Workers {
		stats := c.Read().Shard
		inUse += stats.ResponseMemory
		waiting += stats.WaitingReads
	}
	// The shards count only records. Other responses, such as Metadata, can be large too.
	open, writing := s.clients.all(), int64(0)
	for _, c := range open {
		writing += c.writeSize.Load()
	}
	refused := s.listingRefused.Swap(false)
	exhausted := waiting > 0 || refused || writing > s.config.ResponseBytes
	if !exhausted && max(inUse, writing) <= s.config.ResponseBytes/2 {
		return
	}
	now, _ := s.clock.read()
	for _, c := range open {
		if c.readsSlowly(now) || exhausted && !c.broker && c.isStalled(now) {
			c.close(metrics.SlowReader,
				"the client is not reading responses and response memory is low ("+config.ResponseBytes+")")
		}
	}
}

// readsSlowly reports whether the current write has exceeded slowReaderTimeout.
func (c *connection) readsSlowly(now event.Time) bool {
	since := event.Time(c.writeStart.Load())
	return since != 0 && now-since >= slowReaderTimeout
}

// isStalled reports whether c holds responses that make no progress, because the client does not read, or because it
// sent a long poll first and responses are written in order.
func (c *connection) isStalled(now event.Time) bool {
	if since := event.Time(c.writeProgress.Load()); since != 0 {
		return now-since >= stalledReaderTimeout
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || len(c.frames.Unsent()) == 0 && c.listings.reserved == 0 {
		return false
	}
	for i := range c.pending.list {
		if r := &c.pending.list[i]; r.pending != nil && now-r.since >= blockedResponseTimeout {
			return true
		}
	}
	return false
}
