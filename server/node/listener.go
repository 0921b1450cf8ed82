package node

import (
	"errors"
	"net"
	"time"

	"github.com/highwater-log/highwater/net/conn"
	"github.com/highwater-log/highwater/server/metrics"
)

// acceptBackoff is the delay after Accept fails, for example when file descriptors run out.
const acceptBackoff = 50 * time.Millisecond

// accept accepts client or broker connections from l until l is closed.
func (s *Server) accept(l net.Listener, brokers bool) {
	defer s.recoverFatal()
	for {
		socket, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			s.warnings.warn("accept", "cannot accept a connection", "listener", l.Addr().String(), "error", err)
			time.Sleep(acceptBackoff)
			continue
		}
		if c, reason, ok := s.admit(socket, brokers); ok {
			s.counters.Connections.Opened()
			s.served.Go(c.serve)
		} else {
			s.reject(socket, reason, brokers)
		}
	}
}

// admit registers socket as a connection unless that would exceed a limit. Brokers are exempt from the client limits,
// so that clients cannot cut a broker off from its cluster.
func (s *Server) admit(socket net.Conn, broker bool) (c *connection, reason metrics.RejectReason, ok bool) {
	c = newConnection(socket, s, broker)
	if !broker {
		now, _ := s.clock.read()
		c.source = sourceOf(socket)
		if reason, ok := s.ipLimits.admit(c.source, now); !ok {
			return nil, reason, false
		}
	}
	reason, ok = s.clients.add(c, func() {
		c.frames = conn.New(c.id, s.limitsOf(c))
		c.worker = s.loops[s.clients.workerOf(c.id)]
		c.counters = s.counters.Stripe(c.id)
		if broker {
			c.counters = s.counters.PeerStripe()
		}
	})
	if !ok && !broker {
		s.ipLimits.release(c.source)
	}
	return c, reason, ok
}

// maxEnvelopeOverhead is the most bytes that an Envelope adds to a forwarded client request.
const maxEnvelopeOverhead = 64 << 10

// limitsOf returns the limits for c. A broker can forward a client request of maximum size.
func (s *Server) limitsOf(c *connection) conn.Limits {
	limits := s.limits
	if c.broker {
		limits.Frame += maxEnvelopeOverhead
		limits.EstimateResponse = nil
	}
	return limits
}

// reject closes a socket that was not admitted and logs the reason.
func (s *Server) reject(socket net.Conn, reason metrics.RejectReason, broker bool) {
	s.counters.Connections.Rejected(reason)
	client := socket.RemoteAddr().String()
	_ = socket.Close() // nothing was written to it
	switch {
	case broker && reason == metrics.TooMany:
		s.warnings.warn("broker limit", "connection rejected: too many connections on the inter-broker listener. "+
			"Check that only brokers can reach it", "client", client,
			"limit", maxBrokerConns)
	case reason == metrics.TooMany:
		s.warnings.warn("total limit", "connection rejected: max.connections reached", "client", client,
			"limit", s.clients.limit)
	case reason == metrics.TooManyPerIP:
		s.warnings.warn("per-IP limit", "connection rejected: max.connections.per.ip reached", "client", client,
			"limit", s.config.MaxConnectionsPerIP)
	case reason == metrics.RateLimited:
		s.warnings.warn("rate limit", "connection rejected: max.connection.rate.per.ip exceeded", "client", client,
			"per_second", s.config.MaxConnectionRate)
	}
}
