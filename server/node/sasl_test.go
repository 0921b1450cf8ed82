package node

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/config"
)

const testPassword = "correct-horse"

func asUser(user, password string) kgo.Opt {
	return kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism())
}

func saslSettings(t *testing.T, more ...string) []string {
	return append([]string{
		"num.shards=2", "listeners=SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512",
		"connection.failed.authentication.delay.ms=0",
		"sasl.bootstrap.password.file=" + writeTemp(t, []byte(testPassword+"\n")),
	}, more...)
}

func TestSASL_RestartKeepsUsersAndDoesNotRecreateTheFirst(t *testing.T) {
	t.Parallel()
	ctx, data := testContext(t), t.TempDir()
	s := startServer(t, data, saslSettings(t)...)
	must(0, admin.SetPassword(ctx, dialClient(t, s, asUser("admin", testPassword)), "bob", "other", 4096))
	must(0, admin.DeleteUser(ctx, dialClient(t, s, asUser("bob", "other")), "admin"))
	stopServer(t, s)
	s = startServer(t, data, saslSettings(t)...)
	must(0, dialClient(t, s, asUser("bob", "other")).Ping(ctx))
	if err := dialClient(t, s, asUser("admin", testPassword)).Ping(ctx); !errors.Is(err,
		kerr.SaslAuthenticationFailed) {
		t.Errorf("deleted user: %v", err)
	}
}

func TestSASL_RefusesAndLogsWithoutSecrets(t *testing.T) {
	t.Parallel()
	settings := saslSettings(t, "log.dirs="+t.TempDir(), "journal.bytes=64MiB",
		"listeners=SASL_PLAINTEXT://127.0.0.1:0,BRIEF://127.0.0.1:0,OPEN://:0",
		"listener.security.protocol.map=BRIEF:SASL_PLAINTEXT,OPEN:PLAINTEXT", "advertised.listeners=OPEN://h:1",
		"listener.name.brief.connections.max.reauth.ms=1")
	log := must(os.Create(writeTemp(t, nil)))
	defer log.Close()
	s := must(Start(must(config.Load("", nil, parseSettings(settings))), Options{
		Log:   slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug})),
		Fatal: func(p any, _ func(io.Writer)) { panic(p) },
	}))
	defer stopServer(t, s)
	dial := func(listener int) net.Conn { return must(net.Dial("tcp", s.Addresses()[listener])) }
	login := func(socket net.Conn, password string, want int16) net.Conn {
		roundTrip[*kmsg.SASLHandshakeResponse](t, socket, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
		req := &kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: []byte("\x00admin\x00" + password)}
		if got := roundTrip[*kmsg.SASLAuthenticateResponse](t, socket, req).ErrorCode; got != want {
			t.Errorf("login got error %d, want %d", got, want)
		}
		return socket
	}
	metadata, wrong := frameOf(&kmsg.MetadataRequest{}), testPassword+"x"
	expired := login(dial(1), testPassword, 0) // the broker may still be starting
	time.Sleep(2 * time.Millisecond)
	for i, socket := range []net.Conn{
		dial(0), expired, login(dial(0), wrong, 58), login(login(dial(0), testPassword, 0), wrong, 58),
	} {
		if responds(t, socket, metadata) {
			t.Errorf("connection %d was served", i)
		}
	}
	socket := dial(0)
	if !responds(t, socket, frameOf(&kmsg.ApiVersionsRequest{})) || responds(t, socket, []byte{0, 1, 0, 1}) {
		t.Error("ApiVersions must be served, and must not raise the size limit")
	}
	if !responds(t, login(login(dial(0), testPassword, 0), testPassword, 0), metadata) {
		t.Error("a reauthenticated connection was closed")
	}
	login(dial(2), testPassword, 34)
	configs := roundTrip[*kmsg.DescribeConfigsResponse](t, dial(2), &kmsg.DescribeConfigsRequest{
		Version: 1, Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: 4, ResourceName: "1"}},
	})
	stopServer(t, s)
	s.DumpTrace(log)
	log.Write(configs.AppendTo(nil))
	output := string(must(os.ReadFile(log.Name())))
	for text, want := range map[string]int{
		testPassword: 0, "accepts unauthenticated": 1, "wrong password for user": 2, "expired without": 1,
		"Metadata request before authentication": 1, "65537 exceeds": 1, "BRIEF://127.0.0.1:0": 1,
	} {
		if got := strings.Count(output, text); got < want || want == 0 && got > 0 {
			t.Errorf("%q appears %d times, want %d, in:\n%s", text, got, want, output)
		}
	}
}

// The authority and every certificate are replaced in place, while one producer keeps its connections and another
// makes new ones for each record. Neither may retry.
func TestTLS_CertificatesRotateUnderLoad(t *testing.T) {
	testsize.Require(t, testsize.CI, "rotates certificates for seconds")
	t.Parallel()
	ctx, old, next, voter := testContext(t), newCA(), newCA(), freeAddress(t)
	var servers []*Server
	for i, peer := range []string{voter, "127.0.0.1:0", "127.0.0.1:0"} {
		servers = append(servers, startServer(t, t.TempDir(), saslSettings(t, old.settings(t, event.NodeID(i+1),
			"controller.quorum.voters=1@"+voter, "listeners=SASL_SSL://127.0.0.1:0,CONTROLLER://"+peer)...)...))
	}
	trust := old.client(nil)
	trust.RootCAs.AppendCertsFromPEM(next.PEM())
	connect := func(more ...kgo.Opt) *kgo.Client {
		return dialClient(t, servers[2], append(more, kgo.DialTLSConfig(trust), asUser("admin", testPassword),
			kgo.DisableIdempotentWrite(), kgo.RecordRetries(0), kgo.RequestRetries(0), kgo.ProducerLinger(0),
			kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	}
	await := func(what string, done func() bool) {
		for ; !done(); time.Sleep(10 * time.Millisecond) {
			if ctx.Err() != nil || t.Failed() {
				t.Fatalf("gave up waiting for %s", what)
			}
		}
	}
	lasting := connect()
	must(kadm.NewClient(lasting).CreateTopic(ctx, 3, 3, nil, "t"))
	for _, s := range servers {
		await("the topic", func() bool { return s.loops[0].image.Load().TopicNamed("t") != nil })
	}

	var acked [2]atomic.Int32
	var stop atomic.Bool
	var load sync.WaitGroup
	defer load.Wait()
	defer stop.Store(true)
	value := bytes.Repeat([]byte("0123456789"), 2000)
	produce := func(cl *kgo.Client, n *atomic.Int32) {
		if err := cl.ProduceSync(ctx, &kgo.Record{Topic: "t", Partition: n.Load() % 3, Value: value}).FirstErr(); err !=
			nil {
			t.Errorf("write failed: %v", err)
		}
		n.Add(1)
	}
	load.Go(func() {
		for !stop.Load() {
			produce(lasting, &acked[0])
		}
	})
	load.Go(func() {
		for !stop.Load() {
			cl := connect()
			produce(cl, &acked[1])
			cl.Close()
		}
	})

	// accepts reports whether a broker's certificate is from server, and it accepts a broker's from client.
	accepts := func(s *Server, server, client testCA) bool {
		socket, err := tls.Dial("tcp", s.peerListener.Addr().String(),
			server.client(must(client.Issue("b", 9, tomorrow))))
		if err != nil {
			return false
		}
		defer socket.Close()
		return responds(t, socket, frameOf(&kmsg.ApiVersionsRequest{}))
	}
	step := func(name string, file func(*Server) (string, []byte), done func(*Server) bool) {
		for _, s := range servers {
			path, content := file(s)
			must(0, errors.Join(os.WriteFile(path+".new", content, 0o600), os.Rename(path+".new", path)))
		}
		for _, s := range servers {
			await(name, func() bool { return done(s) })
		}
		a, b := acked[0].Load(), acked[1].Load()
		await("writes", func() bool { return acked[0].Load() > a+3 && acked[1].Load() > b+3 })
	}
	step("both authorities", func(s *Server) (string, []byte) {
		return s.peerListener.security.Truststore, append(old.PEM(), next.PEM()...)
	}, func(s *Server) bool { return accepts(s, old, next) })
	step("new certificates", func(s *Server) (string, []byte) {
		return s.peerListener.security.Keystore, must(next.Issue("b", event.NodeID(s.config.NodeID), tomorrow))
	}, func(s *Server) bool {
		socket, err := tls.Dial("tcp", s.Addresses()[0], next.client(nil))
		return err == nil && socket.Close() == nil && accepts(s, next, old)
	})
	step("only the new authority", func(s *Server) (string, []byte) {
		return s.peerListener.security.Truststore, next.PEM()
	}, func(s *Server) bool { return !accepts(s, next, old) })
	if !responds(t, must(servers[1].peers.Dial(ctx, 1, voter)), frameOf(&kmsg.ApiVersionsRequest{})) {
		t.Error("brokers cannot connect with the new certificates")
	}
	stop.Store(true)
	load.Wait()

	consumer, got, want := connect(kgo.ConsumeTopics("t")), int32(0), acked[0].Load()+acked[1].Load()
	await(fmt.Sprint(want, " records"), func() bool {
		for _, r := range consumer.PollFetches(ctx).Records() {
			got++
			if !bytes.Equal(r.Value, value) {
				t.Fatalf("record %d differs", got)
			}
		}
		return got == want
	})
	t.Logf("%d writes, %d of them on new connections", want, acked[1].Load())
}
