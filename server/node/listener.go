package node

import (
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/conn"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/metrics"
	"github.com/highwater-log/highwater/server/node/socket"
	"github.com/highwater-log/highwater/server/sasl"
)

// acceptBackoff is the delay after Accept fails, for example when file descriptors run out.
const acceptBackoff = 50 * time.Millisecond

// listener is a bound address and its security settings.
type listener struct {
	net.Listener
	name     string
	security *config.Security
	tls      *certs.Store        // nil without TLS
	sasl     *sasl.Authenticator // nil without SASL
}

// listen opens all listeners.
func (s *Server) listen() (err error) {
	for _, configured := range s.config.Listen {
		l, err := s.openListener(configured.Name, configured.Address, event.NoNode)
		if err != nil {
			return fmt.Errorf("listener %s: %w", configured.Name, err)
		}
		s.listeners = append(s.listeners, l)
	}
	if len(s.config.Quorum) == 0 {
		return nil
	}
	at, _ := s.config.PeerAddresses()
	s.peerListener, err = s.openListener(event.PeerListener, at, event.NodeID(s.config.NodeID))
	if _, bind := errors.AsType[*net.OpError](err); bind {
		err = fmt.Errorf("%w. To use another address, add %s://HOST:PORT to %s",
			err, event.PeerListener, config.Listeners)
	}
	if err != nil {
		return fmt.Errorf("inter-broker listener: %w", err)
	}
	return nil
}

// openListener binds an address. node is the ID that the listener's certificate must have, or event.NoNode.
func (s *Server) openListener(name string, at config.Address, node event.NodeID) (l *listener, err error) {
	l = &listener{name: name, security: s.config.SecurityOf(name)}
	log := s.log.With("listener", name)
	if l.security.Protocol.TLS() {
		l.tls, err = certs.Open(l.security, node, log)
		if err != nil {
			return nil, err
		}
	}
	if l.security.Protocol.SASL() {
		l.sasl, err = sasl.New(l.security, log)
		if err != nil {
			return nil, err
		}
	}
	l.Listener, err = net.Listen("tcp", at.String())
	if err != nil {
		return nil, err
	}
	switch {
	case l.Addr().(*net.TCPAddr).IP.IsLoopback():
	case !l.security.Authenticates():
		log.Warn("listener accepts unauthenticated connections from the network: see docs/operating/security.md",
			"address", l.Addr().String())
	case l.tls == nil:
		log.Warn("listener exposes credentials and records to the network: use SASL_SSL", "address", l.Addr().String())
	}
	return l, nil
}

func (s *Server) closeListeners() error {
	var errs []error
	for _, l := range s.listeners {
		errs = append(errs, l.Close())
	}
	if s.peerListener != nil {
		errs = append(errs, s.peerListener.Close())
	}
	return errors.Join(errs...)
}

func (s *Server) acceptAll() {
	for _, l := range s.listeners {
		s.accepting.Go(func() { s.accept(l) })
	}
	if s.peerListener != nil {
		s.accepting.Go(func() { s.accept(s.peerListener) })
	}
}

// accept accepts connections from l until l is closed.
func (s *Server) accept(l *listener) {
	defer s.recoverFatal()
	for {
		accepted, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			s.warnings.warn("accept", "cannot accept a connection", "listener", l.Addr().String(), "error", err)
			time.Sleep(acceptBackoff)
			continue
		}
		accepted = socket.Wrap(accepted)
		if l.tls != nil {
			accepted = l.tls.Server(accepted)
		}
		if l == s.peerListener {
			s.acceptPeer(accepted)
			continue
		}
		c := newConnection(accepted, s, false)
		c.listener = l
		s.start(c)
	}
}

// start serves c in the background, or closes its socket and returns false.
func (s *Server) start(c *connection) bool {
	if reason, ok := s.admit(c); !ok {
		s.reject(c, reason)
		return false
	}
	s.counters.Connections.Opened()
	go func() {
		defer s.served.Done()
		c.serve()
	}()
	return true
}

// admit registers c unless that would exceed a limit. Brokers are exempt from the client limits, so that clients
// cannot cut a broker off from its cluster.
func (s *Server) admit(c *connection) (reason metrics.RejectReason, ok bool) {
	if c.listener != nil {
		now, _ := s.clock.read()
		from := s.remoteHostOf(c.socket)
		c.isOwn = from.isOwn
		c.source = from.ip
		reason, ok = s.ipLimits.admit(from, now)
		if !ok {
			return reason, false
		}
	}
	reason, ok = s.clients.add(c, func() {
		s.served.Add(1) // here, so that it precedes closeAll and the wait that follows
		c.frames = conn.New(c.id, s.limitsOf(c))
		if err := c.frames.Feed(c.head); err != nil {
			c.frameErr = &closeError{metrics.BadFrame, err.Error()}
		}
		c.worker = s.loops[s.clients.workerOf(c.id)]
		c.counters = s.counters.Stripe(c.id)
		if c.listener == nil && (c.identity == nil || c.identity.Principal == event.BrokerPrincipal) {
			c.counters = s.counters.PeerStripe()
		}
	})
	if !ok && c.listener != nil {
		s.ipLimits.release(c.source)
	}
	return reason, ok
}

func (s *Server) remoteHostOf(socket net.Conn) remoteHost {
	ip, im := canonicalIP(socket.RemoteAddr()), s.loops[0].image.Load()
	return remoteHost{
		ip: ip, isOwn: ip == canonicalIP(socket.LocalAddr()),
		hasQuota: im != nil && s.quotas.LimitsConnections(im, ip.String()),
	}
}

// limitsOf returns the limits for c. A broker can forward a client request of maximum size.
func (s *Server) limitsOf(c *connection) conn.Limits {
	limits := s.limits
	if c.broker {
		limits.Frame += api.MaxForwardGrowth
		limits.EstimateResponse = nil
	}
	if lane := c.lane.Limits(); lane.Unordered {
		limits.Unordered = true
		limits.InFlight = lane.MaxPending
	}
	return limits
}

// reject closes a connection that was not admitted and logs the reason.
func (s *Server) reject(c *connection, reason metrics.RejectReason) {
	s.counters.Connections.Rejected(reason)
	client := c.socket.RemoteAddr().String()
	_ = c.socket.Close() // nothing was written to it
	switch reason {
	case metrics.TooMany:
		if s.reportListenerFull(c.listener, client) || s.reportExhausted(c, client) {
			return
		}
		s.reportConnectionsFull()
		s.warnings.warn("total limit", "connection rejected: max.connections reached", "client", client,
			"limit", s.clients.limit.Load())
	case metrics.TooManyPerIP:
		s.warnings.warn("per-IP limit", "connection rejected: max.connections.per.ip reached: raise it, or give the "+
			"address its own limit in max.connections.per.ip.overrides", "client", client)
	case metrics.RateLimited:
		s.warnings.warn("rate limit", "connection rejected: max.connection.rate.per.ip exceeded: raise it, or give "+
			"the address a "+event.QuotaConnections+" quota", "client", client)
	}
}

// reportListenerFull reports a rejected connection and returns true, if the limit of its listener is the cause.
func (s *Server) reportListenerFull(l *listener, client string) bool {
	s.clients.mu.Lock()
	full := s.clients.isFull(l)
	s.clients.mu.Unlock()
	if full {
		s.warnings.warn("listener limit", "connection rejected: the listener's own max.connections is reached",
			"client", client, "listener", l.name, "limit", *l.security.MaxConnections)
	}
	return full
}
