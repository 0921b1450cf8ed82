package node

import (
	"net"
	"net/netip"
	"sync"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/metrics"
)

// An address may open burstWindow's worth of connections at once. At most maxTrackedIPs addresses are tracked
// individually.
const (
	burstWindow   = 5 * event.Second
	maxTrackedIPs = 1 << 16
)

// ipLimiter enforces the per-address limits on open connections and connection rate. When its table is full it evicts
// idle addresses; if none are idle, new addresses share one overflow entry.
type ipLimiter struct {
	limit    int        // open connections per address
	interval event.Time // average time between new connections; 0 means no rate limit

	mu        sync.Mutex
	byAddr    map[netip.Addr]*ipState
	overflow  ipState
	evictedAt event.Time
}

// ipState is the state of one IPv4 address or IPv6 /64 network.
type ipState struct {
	open int
	// usedUntil is the time up to which the rate allowance is spent. It may be up to burstWindow in the future.
	usedUntil event.Time
}

func newIPLimiter(limit, rate int) *ipLimiter {
	s := &ipLimiter{limit: limit, byAddr: make(map[netip.Addr]*ipState)}
	if rate > 0 {
		s.interval = event.Second / event.Time(rate)
	}
	return s
}

// sourceOf returns the address that a connection counts against. IPv6 addresses are reduced to their /64, because one
// host can use any address in it.
func sourceOf(socket net.Conn) netip.Addr {
	at, ok := socket.RemoteAddr().(*net.TCPAddr)
	if !ok {
		return netip.Addr{}
	}
	ip := at.AddrPort().Addr().Unmap().WithZone("")
	if ip.Is4() || ip.IsLoopback() {
		return ip
	}
	network, err := ip.Prefix(64)
	if err != nil {
		return ip
	}
	return network.Addr()
}

// admit counts a new connection from an address, or returns the reason for rejecting it.
func (s *ipLimiter) admit(from netip.Addr, now event.Time) (reason metrics.RejectReason, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	x := s.find(from, now)
	if x.open >= s.limit && x != &s.overflow {
		return metrics.TooManyPerIP, false
	}
	if s.interval > 0 && !from.IsLoopback() {
		x.usedUntil = max(x.usedUntil, now)
		if x.usedUntil-now > burstWindow-s.interval {
			return metrics.RateLimited, false
		}
		x.usedUntil += s.interval
	}
	x.open++
	return 0, true
}

// release records that a connection from an address has closed.
func (s *ipLimiter) release(from netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if x := s.byAddr[from]; x != nil && x.open > 0 {
		x.open--
	} else {
		s.overflow.open--
	}
}

// find returns the entry for an address, creating it if needed. The caller holds mu.
func (s *ipLimiter) find(from netip.Addr, now event.Time) *ipState {
	if x := s.byAddr[from]; x != nil {
		return x
	}
	if len(s.byAddr) >= maxTrackedIPs && now-s.evictedAt >= event.Second {
		s.evictedAt = now
		for addr, x := range s.byAddr {
			if x.open == 0 && x.usedUntil <= now {
				delete(s.byAddr, addr)
			}
		}
	}
	if len(s.byAddr) >= maxTrackedIPs {
		return &s.overflow
	}
	x := &ipState{}
	s.byAddr[from] = x
	return x
}
