package node

import (
	"encoding/binary"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/metrics"
)

// SH-4: the connection rate is limited per address.
func TestIPLimiter_LimitsRate(t *testing.T) {
	s := limiterWith(ipLimits{open: 1 << 30, rate: 10})
	one, other := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
	admitted := 0
	for range 1000 {
		if _, ok := s.admit(remoteHost{ip: one}, 0); ok {
			admitted++
		}
	}
	if admitted != 600 { // a minute at 10 per second
		t.Errorf("admitted a burst of %d, want 600", admitted)
	}
	if reason, ok := s.admit(remoteHost{ip: one}, 0); ok || reason != metrics.RateLimited {
		t.Errorf("got reason %s, admitted %v, want a rate limit rejection", reason, ok)
	}
	if _, ok := s.admit(remoteHost{ip: other}, 0); !ok {
		t.Error("a different address was rate limited")
	}
	if _, ok := s.admit(remoteHost{ip: one}, 100*event.Millisecond); !ok {
		t.Error("first connection after 100ms was rejected")
	}
	if _, ok := s.admit(remoteHost{ip: one}, 100*event.Millisecond); ok {
		t.Error("second connection after 100ms was admitted")
	}
	for range 1000 {
		if _, ok := s.admit(remoteHost{ip: netip.MustParseAddr("127.0.0.1")}, 0); !ok {
			t.Fatal("loopback was rate limited")
		}
	}
}

func TestIPLimiter_LimitsOpenConnections(t *testing.T) {
	s := limiterWith(ipLimits{open: 2})
	one := netip.MustParseAddr("10.0.0.1")
	for i := range 3 {
		if reason, ok := s.admit(remoteHost{ip: one}, 0); ok != (i < 2) || !ok && reason != metrics.TooManyPerIP {
			t.Errorf("connection %d: admitted %v (%s), want only the first two admitted", i, ok, reason)
		}
	}
	s.release(one)
	if _, ok := s.admit(remoteHost{ip: one}, 0); !ok {
		t.Error("connection rejected after another one closed")
	}
}

// The case is a variant of https://github.com/strimzi/strimzi-kafka-operator/issues/11246.
func TestIPLimiter_CountsEachIPv6Address(t *testing.T) {
	s := limiterWith(ipLimits{open: 3, rate: 200})
	for _, host := range []string{"fd11::10", "fd11::11"} {
		for i := range 4 {
			if _, ok := s.admit(remoteHost{ip: netip.MustParseAddr(host)}, 0); ok != (i < 3) {
				t.Errorf("connection %d from %s: admitted %v, want only the first three admitted", i, host, ok)
			}
		}
	}
}

// The address table is bounded, and idle entries are evicted.
func TestIPLimiter_BoundsTable(t *testing.T) {
	s := limiterWith(ipLimits{open: 10, rate: 10})
	connect := func(from uint32, now event.Time) {
		var ip [4]byte
		binary.BigEndian.PutUint32(ip[:], from)
		if _, ok := s.admit(remoteHost{ip: netip.AddrFrom4(ip)}, now); ok {
			s.release(netip.AddrFrom4(ip))
		}
	}
	for i := range uint32(2 * maxTrackedIPs) {
		connect(10<<24+i, 0)
	}
	if len(s.byAddr) != maxTrackedIPs || len(s.open) != 0 {
		t.Errorf("got %d addresses and %d with connections, want a full table and 0",
			len(s.byAddr), len(s.open))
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
		if got := sourceOf(canonicalIP(&net.TCPAddr{IP: net.ParseIP(text)})); got.String() != want {
			t.Errorf("%s counts as %s, want %s", text, got, want)
		}
	}
}

func TestIPLimiter_Overrides(t *testing.T) {
	addr := netip.MustParseAddr
	s := limiterWith(ipLimits{open: 1, leastForOwn: 2, overrides: map[netip.Addr]int{
		addr("10.0.0.1"): 3, addr("10.0.0.2"): 0, addr("2001:db8::1"): 4, addr("10.0.0.9"): 0,
	}})
	for from, want := range map[remoteHost]int{
		{ip: addr("10.0.0.1")}: 3, {ip: addr("10.0.0.2")}: 0, {ip: addr("10.0.0.3")}: 1,
		{ip: addr("2001:db8::1")}: 4, {ip: addr("2001:db8::2")}: 1, {ip: addr("10.0.0.9"), isOwn: true}: 2,
	} {
		if got := admitAll(s, from, 10); got != want {
			t.Errorf("%+v: admitted %d, want %d", from, got, want)
		}
	}
}

func limiterWith(limits ipLimits) *ipLimiter {
	s := newIPLimiter()
	s.setLimits(limits)
	return s
}

// admitAll opens n connections at one instant, and returns how many were admitted.
func admitAll(s *ipLimiter, from remoteHost, n int) (admitted int) {
	for range n {
		if _, ok := s.admit(from, 0); ok {
			admitted++
		}
	}
	return admitted
}

// remote is a net.Conn that has only its addresses.
type remote struct {
	net.Conn
	ip string
}

func (r remote) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(r.ip), Port: 1} }
func (remote) LocalAddr() net.Addr    { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 2} }

// Apache Kafka 4.4.0 has no default limit on the rate, and NAT gives thousands of clients one address.
func TestIPLimiter_AdmitsReconnectingClientsAndYieldsToQuota(t *testing.T) {
	t.Parallel()
	s := startServer(t, t.TempDir())
	admitted := func(ip string, n int) int { return admitAll(s.ipLimits, s.remoteHostOf(remote{ip: ip}), n) }
	if got := admitted("192.0.2.1", 10_000); got != 10_000 {
		t.Errorf("%d of 10,000 clients could reconnect at once", got)
	}
	if got := admitted("192.0.2.1", 10_000); got == 10_000 {
		t.Error("the default does not limit the rate")
	}
	must(0, admin.AlterQuota(t.Context(), dialClient(t, s), admin.Quota{
		Entity: admin.QuotaEntity{"ip": new("192.0.2.1")}, Values: map[string]float64{event.QuotaConnections: 5000},
	}))
	for deadline := time.Now().Add(20 * time.Second); admitted("192.0.2.1", 20_000) != 20_000; {
		if time.Now().After(deadline) {
			t.Fatal("the quota does not replace the default")
		}
		time.Sleep(10 * time.Millisecond)
	}
	if got := admitted("192.0.2.2", 20_000); got == 20_000 {
		t.Error("the quota has lifted the limit of another address")
	}
}
