package node

import (
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/metrics"
)

// stalledAfter is how long the client of a connection may take for one answer while memory for answers is short.
const stalledAfter = 10 * event.Second

// relieve ends the connections whose clients do not take their answers, if these take more than half of the memory that there is for
// answers: from there on the core gives everybody less at a time.
func (s *Server) relieve() {
	lent := int64(0)
	for _, c := range s.count.Workers {
		lent += c.Read().Shard.Lent
	}
	if lent <= s.config.ResponseBytes/2 {
		return
	}
	now, _ := s.clock.read()
	for _, c := range s.clients.all() {
		since := event.Time(c.sending.Load())
		if since == 0 || now-since < stalledAfter {
			continue
		}
		c.end(metrics.SlowReader, "it takes its answers too slowly, and others need the memory ("+config.ResponseBytes+")")
		s.complain.warn("stalled", "connection closed: it does not take its answers, and others need the memory ("+config.ResponseBytes+")",
			"client", c.socket.RemoteAddr().String(), "since", time.Duration(now-since).Round(time.Second), "bytes", lent)
	}
}
