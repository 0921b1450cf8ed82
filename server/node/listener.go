package node

import (
	"errors"
	"net"
	"time"

	"github.com/highwater-log/highwater/net/conn"
	"github.com/highwater-log/highwater/server/metrics"
)

// acceptPause is how long a listener rests when accepting fails, as it does when no descriptors are left.
const acceptPause = 50 * time.Millisecond

// accept takes connections of clients, or of brokers, from l until it is closed.
func (s *Server) accept(l net.Listener, brokers bool) {
	defer s.guard()
	for {
		socket, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			s.complain.warn("accept", "cannot accept a connection", "listener", l.Addr().String(), "error", err)
			time.Sleep(acceptPause)
			continue
		}
		if c, reason, ok := s.admit(socket, brokers); ok {
			s.count.Connections.Opened()
			s.served.Go(c.serve)
		} else {
			s.refuse(socket, reason, brokers)
		}
	}
}

// admit makes a connection of a socket, unless one of the limits speaks against it. Those are for clients: a broker that the others cannot reach
// because of its clients would be no member of a cluster.
func (s *Server) admit(socket net.Conn, broker bool) (c *connection, reason metrics.Refusal, ok bool) {
	c = newConnection(socket, s, broker)
	if !broker {
		now, _ := s.clock.read()
		c.source = sourceOf(socket)
		if reason, ok := s.sources.admit(c.source, now); !ok {
			return nil, reason, false
		}
	}
	reason, ok = s.clients.add(c, func() {
		c.frames = conn.New(c.id, s.limitsOf(c))
		c.worker = s.loops[s.clients.cellOf(c.id)]
		c.count = s.count.Stripe(c.id)
		if broker {
			c.count = s.count.Brokers()
		}
	})
	if !ok && !broker {
		s.sources.leave(c.source)
	}
	return c, reason, ok
}

// aroundRequest is what an envelope takes beside the client's request in it, at most.
const aroundRequest = 64 << 10

// limitsOf are the limits of one connection. What brokers hand on is as large as what clients send, the first request included.
func (s *Server) limitsOf(c *connection) conn.Limits {
	limits := s.limits
	if c.broker {
		limits.Frame += aroundRequest
		limits.FirstFrame, limits.Weigh = limits.Frame, nil
	}
	return limits
}

// refuse turns a socket away.
func (s *Server) refuse(socket net.Conn, reason metrics.Refusal, broker bool) {
	s.count.Connections.Refused(reason)
	client := socket.RemoteAddr().String()
	_ = socket.Close() // it was never ours
	switch {
	case broker && reason == metrics.TooMany:
		s.complain.warn("many brokers", "connection refused on the listener for brokers: there are too many. Who else can reach it?", "client", client,
			"limit", brokersAtMost)
	case reason == metrics.TooMany:
		s.complain.warn("many", "connection refused: there are too many (max.connections)", "client", client,
			"limit", s.clients.most)
	case reason == metrics.TooManyOfIP:
		s.complain.warn("many of one", "connection refused: its address has too many (max.connections.per.ip)", "client", client,
			"limit", s.config.MaxConnectionsPerIP)
	case reason == metrics.TooFast:
		s.complain.warn("fast", "connection refused: its address opens them too fast (max.connection.rate.per.ip)", "client", client,
			"per_second", s.config.MaxConnectionRate)
	}
}
