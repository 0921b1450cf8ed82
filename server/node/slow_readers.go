package node

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/metrics"
)

// slowReaderTimeout is how long a write may block while response memory is low.
const slowReaderTimeout = 10 * event.Second

// closeSlowReaders closes connections whose clients are not reading, once more than half of the response memory is in
// use. Above that level the core shrinks fetch responses for all clients.
func (s *Server) closeSlowReaders() {
	inUse := int64(0)
	for _, c := range s.counters.Workers {
		inUse += c.Read().Shard.ResponseMemory
	}
	// The shards count only records. Other responses, such as Metadata, can be large too.
	open, writing := s.clients.all(), int64(0)
	for _, c := range open {
		writing += c.writeSize.Load()
	}
	if max(inUse, writing) <= s.config.ResponseBytes/2 {
		return
	}
	now, _ := s.clock.read()
	for _, c := range open {
		since := event.Time(c.writeStart.Load())
		if since == 0 || now-since < slowReaderTimeout {
			continue
		}
		c.close(metrics.SlowReader,
			"the client is not reading responses and response memory is low ("+config.ResponseBytes+")")
	}
}
