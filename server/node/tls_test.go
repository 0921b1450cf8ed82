package node

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/server/certs"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func writeTemp(t *testing.T, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func testContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

type testCA struct{ *certs.Authority }

var tomorrow = time.Now().Add(24 * time.Hour)

func newCA() testCA { return testCA{must(certs.NewAuthority(tomorrow))} }

// settings returns the TLS settings of a broker, followed by more.
func (ca testCA) settings(t *testing.T, node event.NodeID, more ...string) []string {
	return append([]string{
		fmt.Sprintf("node.id=%d", node), "num.shards=1", "listener.security.protocol.map=CONTROLLER:SSL",
		"ssl.keystore.location=" + writeTemp(t, must(ca.Issue("broker", node, tomorrow))),
		"ssl.truststore.location=" + writeTemp(t, ca.PEM()),
	}, more...)
}

// client returns a configuration that trusts ca and presents keystore, unless that is nil.
func (ca testCA) client(keystore []byte) *tls.Config {
	c := &tls.Config{RootCAs: x509.NewCertPool()}
	c.RootCAs.AppendCertsFromPEM(ca.PEM())
	if keystore != nil {
		pair := must(tls.X509KeyPair(keystore, keystore))
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	return c
}

// responds reports whether the broker responds to frame, rather than closing the connection.
func responds(t *testing.T, socket net.Conn, frame []byte) bool {
	t.Helper()
	socket.SetDeadline(time.Now().Add(20 * time.Second))
	socket.Write(frame)
	var err error
	if len(frame) >= 6 && kafka.KeyOf(frame[4:]) == kafka.KeyHello {
		_, err = io.ReadFull(socket, api.EncodeHelloResponse(brokerOne))
	}
	if err == nil {
		_, err = readFrame(socket, 1<<20)
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatal("the broker neither responded nor closed the connection")
	}
	return err == nil
}

func frameOf(req kmsg.Request) []byte { return new(kmsg.RequestFormatter).AppendRequest(nil, req, 1) }

// roundTrip sends req, which must be in a version without tagged fields, and returns the response.
func roundTrip[R kmsg.Response](t *testing.T, socket net.Conn, req kmsg.Request) R {
	t.Helper()
	socket.SetDeadline(time.Now().Add(20 * time.Second))
	socket.Write(frameOf(req))
	resp := req.ResponseKind()
	frame, err := readFrame(socket, 1<<20)
	if err == nil {
		frame = frame[4:]
		if req.IsFlexible() && req.Key() != kmsg.ApiVersions.Int16() {
			frame = frame[1:] // no tagged fields
		}
		err = resp.ReadFrom(frame)
	}
	if err != nil {
		t.Fatalf("%T: %v", req, err)
	}
	return resp.(R)
}

// replyEmpty is a step for a fakeWorker.
func replyEmpty(ev *event.Event, out *event.Buf) {
	switch ev.Body.(type) {
	case *event.Metadata:
		out.Reply(ev.RequestID, &event.MetadataReply{})
	case *event.BrokerHeartbeat:
		out.Reply(ev.RequestID, &event.BrokerHeartbeatReply{})
	}
}

func TestListeners_AdvertiseTheirOwnAddresses(t *testing.T) {
	t.Parallel()
	s := startServer(t, t.TempDir(), "num.shards=1", "offsets.topic.num.partitions=1",
		"listeners=INSIDE://127.0.0.1:0,outside://127.0.0.1:0,127.0.0.1:0,127.0.0.1:0,127.0.0.1:0",
		"advertised.listeners=OUTSIDE://out:2,a:3,INSIDE://in:1,b:4",
		"listener.security.protocol.map=INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT")
	for i, want := range []string{"in:1", "out:2", "a:3", "b:4", "a:3"} {
		socket := must(net.Dial("tcp", s.Addresses()[i]))
		defer socket.Close()
		b := roundTrip[*kmsg.MetadataResponse](t, socket, &kmsg.MetadataRequest{}).Brokers[0]
		c := roundTrip[*kmsg.FindCoordinatorResponse](t, socket, &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
		if got := fmt.Sprintf("%s:%d %s:%d", b.Host, b.Port, c.Host, c.Port); got != want+" "+want {
			t.Errorf("listener %d: broker and coordinator are %s, want %s", i, got, want)
		}
	}
}

func TestTLS_IdentifiesClientsAndBrokers(t *testing.T) {
	t.Parallel()
	ca, peer := newCA(), freeAddress(t)
	s := startTestNode(t, 1, peer, replyEmpty, ca.settings(t, 1, "listeners=SSL://127.0.0.1:0",
		"ssl.client.auth=required", "ssl.principal.mapping.rules=RULE:CN=(A.*)/$1_x/L")...)
	client, metadata := s.Addresses()[0], frameOf(&kmsg.MetadataRequest{})
	heartbeat := api.NewPeerRequest(event.RequestID{}, &event.BrokerHeartbeat{Broker: 2}).Frame(1)
	greeted := append(api.EncodeHello(event.Hello{To: brokerOne}), heartbeat...)
	bob := event.Identity{Listener: event.PeerListener, Principal: "User:bob", Host: "10.0.0.1"}
	delegated := append(api.EncodeHello(event.Hello{Client: &bob, To: brokerOne}), metadata...)
	alice, two := must(ca.Issue("Alice", event.NoNode, tomorrow)), must(ca.Issue("A", 2, tomorrow))
	expired, foreign := must(ca.Issue("A", 2, time.Now().Add(-time.Hour))), must(newCA().Issue("A", 2, tomorrow))
	for _, tc := range []struct {
		name, address   string
		keystore, frame []byte
		want            *event.Identity // nil if the request must be refused
	}{
		{"client", client, alice, metadata, &event.Identity{
			Listener: "SSL", Principal: "User:alice_x", Host: "127.0.0.1",
		}},
		{"client without a certificate", client, nil, metadata, nil},
		{"expired client", client, expired, metadata, nil},
		{"foreign client", client, foreign, metadata, nil},
		{"unmapped subject", client, must(ca.Issue("Eve", event.NoNode, tomorrow)), metadata, nil},
		{"inter-broker API on a client listener", client, two, heartbeat, nil},
		{"delegation on a client listener", client, two, delegated, nil},
		{"broker", peer, two, greeted, &event.Identity{}},
		{"delegation", peer, two, delegated, &bob},
		{"broker without a certificate", peer, nil, greeted, nil},
		{"expired broker", peer, expired, greeted, nil},
		{"foreign broker", peer, foreign, greeted, nil},
		{"another node ID", peer, must(ca.Issue("A", 3, tomorrow)), greeted, nil},
		{"client as a broker", peer, alice, greeted, nil},
		{"delegation by a client", peer, alice, delegated, nil},
	} {
		socket := must(tls.Dial("tcp", tc.address, ca.client(tc.keystore)))
		defer socket.Close()
		if got := responds(t, socket, tc.frame); got != (tc.want != nil) || !got && len(s.received) > 0 {
			t.Fatalf("%s: responded %t, and the core got %d requests", tc.name, got, len(s.received))
		}
		if tc.want == nil {
			continue
		}
		var got event.Identity
		if ev := <-s.received; ev.Client != nil {
			got = *ev.Client
		}
		if got != *tc.want {
			t.Errorf("%s: identity %+v, want %+v", tc.name, got, *tc.want)
		}
	}
	if responds(t, must(net.Dial("tcp", peer)), greeted) {
		t.Error("the inter-broker listener served a plaintext request")
	}
	if _, err := s.peers.Dial(t.Context(), 2, peer); err == nil {
		t.Error("a connection to broker 2 accepted the certificate of broker 1")
	}
}

func TestTLS_StalledHandshakeIsClosed(t *testing.T) {
	t.Parallel()
	peer := freeAddress(t)
	s := startTestNode(t, 1, peer, nil, newCA().settings(t, 1, "connections.first.request.ms=50",
		"listeners=SSL://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0")...)
	for _, address := range append(s.Addresses(), peer) {
		if responds(t, must(net.Dial("tcp", address)), []byte{22, 3, 1}) {
			t.Errorf("%s responded", address)
		}
	}
}

func TestHandshakeSet_ClosesTheOldest(t *testing.T) {
	var set handshakeSet
	var all []net.Conn
	for range extraPeerConns + 1 {
		socket, _ := net.Pipe()
		set.add(socket, extraPeerConns)
		all = append(all, socket)
	}
	if !slices.Equal(set.sockets, all[1:]) || !errors.Is(all[0].SetDeadline(tomorrow), io.ErrClosedPipe) {
		t.Errorf("the set holds %d sockets, or the oldest is open", len(set.sockets))
	}
}

func TestDialInternal_ReachesEveryBrokerWithoutCredentials(t *testing.T) {
	t.Parallel()
	ctx, ca := testContext(t), newCA()
	common := []string{"controller.quorum.voters=1@" + freeAddress(t), "ssl.client.auth=required"}
	startServer(t, t.TempDir(), ca.settings(t, 1, append(common, "listeners=SSL://127.0.0.1:0")...)...)
	s := startServer(t, t.TempDir(),
		ca.settings(t, 2, append(common, "listeners=SSL://127.0.0.1:0,CONTROLLER://127.0.0.1:0")...)...)
	admin := kadm.NewClient(dialClient(t, s, kgo.SeedBrokers(InternalSeed), kgo.Dialer(s.DialInternal)))
	must(admin.CreateTopic(ctx, 1, 2, nil, "t"))
	configs := must(admin.DescribeBrokerConfigs(ctx, 1, 2)) // each broker describes only itself
	if len(configs) != 2 || configs[0].Err != nil || configs[1].Err != nil {
		t.Errorf("got %+v", configs)
	}
}
