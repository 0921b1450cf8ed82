package node

import (
	"crypto/tls"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
)

func TestSilentConnection_MaySpeakLater(t *testing.T) {
	t.Parallel()
	const limit = time.Second
	ca := newCA()
	s := startServer(t, t.TempDir(), ca.settings(t, 1, "connections.first.request.ms=1000",
		"listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0")...)
	at, config := s.Addresses(), ca.client(nil)
	config.ServerName = "127.0.0.1"
	sockets := map[string]net.Conn{
		"plaintext":            dialRaw(t, s),
		"before the handshake": tls.Client(must(net.Dial("tcp", at[1])), config),
		"after the handshake":  must(tls.Dial("tcp", at[1], config)),
		"before the login":     must(net.Dial("tcp", at[2])),
	}
	time.Sleep(limit + limit/4)
	for name, socket := range sockets {
		if !responds(t, socket, apiVersions(1)) {
			t.Errorf("%s: the connection was closed", name)
		}
		_ = socket.Close()
	}
}

func TestSilentConnection_OldestGivesWayAtTheLimit(t *testing.T) {
	t.Parallel()
	s := startServer(t, t.TempDir(), "max.connections=3")
	active := dialRaw(t, s)
	if !responds(t, active, apiVersions(1)) {
		t.Fatal("the first connection was closed")
	}
	oldest, younger, newest := dialRaw(t, s), dialRaw(t, s), dialRaw(t, s)
	waitClosed(t, oldest, "the oldest silent connection")
	for i, socket := range []net.Conn{active, younger, newest} {
		if !responds(t, socket, apiVersions(2)) {
			t.Errorf("connection %d was closed", i)
		}
	}
	if responds(t, dialRaw(t, s), apiVersions(1)) {
		t.Error("a connection was admitted above the limit")
	}
}

func TestMaxConnections_OfOneListener(t *testing.T) {
	t.Parallel()
	s := startServer(t, t.TempDir(), "listeners=PLAINTEXT://127.0.0.1:0,OUT://127.0.0.1:0",
		"listener.security.protocol.map=OUT:PLAINTEXT", "listener.name.out.max.connections=1")
	dialOut := func() net.Conn {
		socket := must(net.Dial("tcp", s.Addresses()[1]))
		t.Cleanup(func() { _ = socket.Close() })
		return socket
	}
	other, silent, active := dialRaw(t, s), dialOut(), dialOut()
	waitClosed(t, silent, "the listener's silent connection")
	if !responds(t, active, apiVersions(1)) || !responds(t, other, apiVersions(1)) {
		t.Fatal("a connection within the limits was closed")
	}
	if responds(t, dialOut(), apiVersions(1)) {
		t.Error("a connection was admitted above the listener's limit")
	}
	_ = active.Close()
	for deadline := time.Now().Add(time.Minute); !responds(t, dialOut(), apiVersions(1)); {
		if time.Now().After(deadline) {
			t.Fatal("the listener stays full after its connection has closed")
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func TestMaxConnections_IsDynamic(t *testing.T) {
	t.Parallel()
	s := startServer(t, t.TempDir(), "max.connections=100")
	adm := kadm.NewClient(dialClient(t, s))
	change := func(c kadm.AlterConfig, want int64) {
		must(0, must(adm.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{c}))[0].Err)
		for deadline := time.Now().Add(20 * time.Second); s.clients.limit.Load() != want; {
			if time.Now().After(deadline) {
				t.Fatalf("the limit is %d, want %d", s.clients.limit.Load(), want)
			}
			time.Sleep(10 * time.Millisecond)
		}
	}
	change(kadm.AlterConfig{Name: "max.connections", Value: new("1")}, minDynamicConnections)
	admitted := func(from string) (n int) {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
		for ; n < 100; n++ {
			socket := must(dialer.Dial("tcp", s.Addresses()[0]))
			t.Cleanup(func() { _ = socket.Close() })
			if !responds(t, socket, apiVersions(1)) {
				break
			}
		}
		return n
	}
	if n := admitted("127.0.0.2"); n == 0 || n >= 16 {
		t.Errorf("%d connections were admitted beside those of the admin client", n)
	}
	if n := admitted("127.0.0.1"); n != 16 {
		t.Errorf("%d connections from the broker's own address were admitted at the limit, want 16", n)
	}
	change(kadm.AlterConfig{Name: "max.connections", Op: kadm.DeleteConfig}, 100)
	if !responds(t, dialRaw(t, s), apiVersions(1)) {
		t.Error("no connection is admitted after the override was removed")
	}
}

func TestSilentConnection_EvictionFreesItsShareAtOnce(t *testing.T) {
	t.Parallel()
	s := startServer(t, t.TempDir())
	accepted, client := net.Pipe()
	defer client.Close()
	// The connection has no reader, like one whose reader has not noticed the eviction yet.
	c := newConnection(accepted, s, false)
	c.identity = &event.Identity{Principal: "User:silent"}
	s.admit(c)
	defer s.served.Done()
	if _, err := c.joinConnectionPool(); err != nil {
		t.Fatal(err)
	}
	s.clients.mu.Lock()
	c.silent = s.clients.silent.PushBack(c)
	s.clients.evictSilent(nil)
	s.clients.mu.Unlock()

	s.connectionShares.mu.Lock()
	defer s.connectionShares.mu.Unlock()
	if held := s.connectionShares.pool.Held(c.Principal()); held != 0 {
		t.Errorf("the principal still has %d connections", held)
	}
}

// The delay after a wrong password stands for every wait in a login, such as that for a turn to hash the password.
func TestSilentConnection_EvictionEndsAWaitingLogin(t *testing.T) {
	t.Parallel()
	s := startServer(t, t.TempDir(), saslSettings(t, "max.connections=1",
		"connection.failed.authentication.delay.ms=590000", "connections.first.request.ms=600000")...)
	waiting := dialRaw(t, s)
	// The broker reads the password at once after its response to the handshake, because both are in one write.
	requests := append(frameOf(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"}),
		frameOf(&kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: []byte("\x00admin\x00wrong")})...)
	if !responds(t, waiting, requests) {
		t.Fatal("the handshake was refused")
	}
	time.Sleep(100 * time.Millisecond)

	dialRaw(t, s)
	waitClosed(t, waiting, "the connection that was logging in")
	await(testContext(t), t, "the evicted connection no longer counts as open", func() bool {
		s.clients.mu.Lock()
		defer s.clients.mu.Unlock()
		return s.clients.open == 1
	})
}
