package node

import (
	"encoding/binary"
	"net"
	"net/netip"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/metrics"
)

// SH-4: the connection rate is limited per address.
func TestIPLimiter_LimitsRate(t *testing.T) {
	s := newIPLimiter(1<<30, 10)
	one, other := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
	admitted := 0
	for range 200 {
		if _, ok := s.admit(one, 0); ok {
			admitted++
		}
	}
	if admitted != 50 { // 5 seconds at 10 per second
		t.Errorf("admitted a burst of %d, want 50", admitted)
	}
	if reason, ok := s.admit(one, 0); ok || reason != metrics.RateLimited {
		t.Errorf("got reason %s, admitted %v, want a rate limit rejection", reason, ok)
	}
	if _, ok := s.admit(other, 0); !ok {
		t.Error("a different address was rate limited")
	}
	if _, ok := s.admit(one, 100*event.Millisecond); !ok {
		t.Error("first connection after 100ms was rejected")
	}
	if _, ok := s.admit(one, 100*event.Millisecond); ok {
		t.Error("second connection after 100ms was admitted")
	}
	for range 1000 {
		if _, ok := s.admit(netip.MustParseAddr("127.0.0.1"), 0); !ok {
			t.Fatal("loopback was rate limited")
		}
	}
}

func TestIPLimiter_LimitsOpenConnections(t *testing.T) {
	s := newIPLimiter(2, 0)
	one := netip.MustParseAddr("10.0.0.1")
	for i := range 3 {
		if reason, ok := s.admit(one, 0); ok != (i < 2) || !ok && reason != metrics.TooManyPerIP {
			t.Errorf("connection %d: admitted %v (%s), want only the first two admitted", i, ok, reason)
		}
	}
	s.release(one)
	if _, ok := s.admit(one, 0); !ok {
		t.Error("connection rejected after another one closed")
	}
}

// The address table is bounded, and idle entries are evicted.
func TestIPLimiter_BoundsTable(t *testing.T) {
	s := newIPLimiter(10, 10)
	connect := func(from uint32, now event.Time) {
		var ip [4]byte
		binary.BigEndian.PutUint32(ip[:], from)
		if _, ok := s.admit(netip.AddrFrom4(ip), now); ok {
			s.release(netip.AddrFrom4(ip))
		}
	}
	for i := range uint32(2 * maxTrackedIPs) {
		connect(10<<24+i, 0)
	}
	if len(s.byAddr) != maxTrackedIPs || s.overflow.open != 0 {
		t.Errorf("got %d addresses and %d overflow connections, want a full table and 0",
			len(s.byAddr), s.overflow.open)
	}
	connect(20<<24, 2*event.Second)
	if len(s.byAddr) != 1 {
		t.Errorf("got %d addresses after eviction, want 1", len(s.byAddr))
	}
}

func TestSourceOf(t *testing.T) {
	for text, want := range map[string]string{
		"10.1.2.3": "10.1.2.3", "::ffff:10.1.2.3": "10.1.2.3", "2001:db8:1:2:3:4:5:6": "2001:db8:1:2::", "::1": "::1",
	} {
		if got := sourceOf(remote{ip: net.ParseIP(text)}); got.String() != want {
			t.Errorf("%s counts as %s, want %s", text, got, want)
		}
	}
}

// remote is a net.Conn that implements only RemoteAddr.
type remote struct {
	net.Conn
	ip net.IP
}

func (r remote) RemoteAddr() net.Addr { return &net.TCPAddr{IP: r.ip, Port: 1} }
