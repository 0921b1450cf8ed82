package node

import (
	"maps"
	"math"
	"net"
	"net/netip"
	"sync"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/metrics"
)

// An address may open burstWindow's worth of connections at once. At the default rate that is more than the default
// max.connections, so all clients behind one address can reconnect together. At most maxTrackedIPs addresses are
// tracked individually.
const (
	burstWindow   = 60 * event.Second
	maxTrackedIPs = 1 << 16
)

// ipLimits holds the limits for each address.
type ipLimits struct {
	open        int                // connections
	overrides   map[netip.Addr]int // replace open; never modified
	leastForOwn int                // the least number of connections that the broker's own address may have
	rate        int                // new connections per second; 0 means no limit
}

// ipLimiter enforces the per-address limits on open connections and connection rate. When its table of rates is full it
// evicts idle addresses; if none are idle, new addresses share one overflow entry.
type ipLimiter struct {
	mu        sync.Mutex
	limits    ipLimits
	open      map[netip.Addr]int // connections; bounded by their total, because no entry is 0
	byAddr    map[netip.Addr]*ipState
	overflow  ipState
	evictedAt event.Time
}

// ipState is the rate of one IPv4 address or IPv6 /64 network, or of an IPv6 address with an override.
type ipState struct {
	// usedUntil is the time up to which the rate allowance is spent. It may be up to burstWindow in the future.
	usedUntil event.Time
}

// newIPLimiter returns a limiter that admits every connection until setLimits is called.
func newIPLimiter() *ipLimiter {
	return &ipLimiter{
		limits: ipLimits{open: math.MaxInt32}, open: map[netip.Addr]int{}, byAddr: map[netip.Addr]*ipState{},
	}
}

// setLimits changes the limits for new connections.
func (s *ipLimiter) setLimits(limits ipLimits) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.limits = limits
}

// remoteHost describes where a connection comes from.
type remoteHost struct {
	ip       netip.Addr
	isOwn    bool // ip is the address that the client has connected to
	hasQuota bool // a connection_creation_rate quota applies, which replaces ipLimits.rate
}

func canonicalIP(addr net.Addr) netip.Addr {
	at, ok := addr.(*net.TCPAddr)
	if !ok {
		return netip.Addr{}
	}
	return at.AddrPort().Addr().Unmap().WithZone("")
}

// sourceOf returns the address whose rates a connection counts against. IPv6 addresses are reduced to their /64,
// because one host can use any address in it.
func sourceOf(ip netip.Addr) netip.Addr {
	if ip.Is4() || ip.IsLoopback() {
		return ip
	}
	network, err := ip.Prefix(64)
	if err != nil {
		return ip
	}
	return network.Addr()
}

// admit counts a new connection, which the caller must release. Otherwise it returns the reason for rejecting it. As in
// Kafka, each address has its own limit on open connections.
func (s *ipLimiter) admit(from remoteHost, now event.Time) (reason metrics.RejectReason, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	source, limit := sourceOf(from.ip), s.limits.open
	if override, found := s.limits.overrides[from.ip]; found {
		source = from.ip
		limit = override
	}
	if from.isOwn {
		limit = max(limit, s.limits.leastForOwn)
	}
	if s.open[from.ip] >= limit {
		return metrics.TooManyPerIP, false
	}
	if s.limits.rate > 0 && !from.ip.IsLoopback() && !from.hasQuota {
		x, interval := s.find(source, now), event.Second/event.Time(s.limits.rate)
		x.usedUntil = max(x.usedUntil, now)
		if x.usedUntil-now > burstWindow-interval {
			return metrics.RateLimited, false
		}
		x.usedUntil += interval
	}
	s.open[from.ip]++
	return 0, true
}

// release records that a connection from an address has closed.
func (s *ipLimiter) release(from netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open[from]--
	if s.open[from] == 0 {
		delete(s.open, from)
	}
}

// find returns the entry for an address, creating it if needed. The caller holds mu.
func (s *ipLimiter) find(from netip.Addr, now event.Time) *ipState {
	if x := s.byAddr[from]; x != nil {
		return x
	}
	if len(s.byAddr) >= maxTrackedIPs && now-s.evictedAt >= event.Second {
		s.evictedAt = now
		maps.DeleteFunc(s.byAddr, func(_ netip.Addr, x *ipState) bool { return x.usedUntil <= now })
	}
	if len(s.byAddr) >= maxTrackedIPs {
		return &s.overflow
	}
	x := &ipState{}
	s.byAddr[from] = x
	return x
}
