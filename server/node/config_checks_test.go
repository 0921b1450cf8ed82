package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/config"
)

// Each of these configurations loads, but a broker cannot start with it.
func TestCheckConfig_FindsWhatStopsStart(t *testing.T) {
	kafka := t.TempDir()
	if err := os.WriteFile(filepath.Join(kafka, "meta.properties"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	links := t.TempDir()
	same, dangling := filepath.Join(links, "same"), filepath.Join(links, "dangling")
	empty, file := t.TempDir(), filepath.Join(kafka, "meta.properties")
	if err := errors.Join(os.Symlink(empty, same), os.Symlink(filepath.Join(links, "absent"), dangling)); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"log.dirs=" + empty + "," + same:                        "are the same directory",
		"log.dirs=" + dangling:                                  "does not exist",
		"log.dirs=" + file + "," + dangling:                     "not a directory",
		"log.dirs=" + empty + "," + file:                        "[]",
		"metadata.log.dir=" + file:                              "not a directory",
		"listeners=127.0.0.1:9000;http.listener=localhost:9000": "need the same port",
		"listeners=203.0.113.9:9000":                            "cannot bind",
		"http.listener=203.0.113.9:9000":                        "cannot bind",
		"num.partitions=2":                                      "[]",
		"log.dirs=" + kafka:                                     "meta.properties",
		"metadata.log.dir=" + kafka:                             "meta.properties",
		"log.dirs=" + kafka + "/meta.properties":                "not a directory",
		"remote.storage.url=gs://bucket":                        "remote.storage.url",
		"listeners=:9000,127.0.0.1:9000":                        "need the same port",
		"listeners=:9000;http.listener=:9000":                   "need the same port",
		"controller.quorum.voters=1@127.0.0.1:9092":             "need the same port",
		"listeners=SASL_PLAINTEXT://:1;sasl.enabled.mechanisms=OAUTHBEARER;" +
			"sasl.oauthbearer.expected.issuer=issuer;sasl.oauthbearer.expected.audience=kafka;" +
			"sasl.oauthbearer.jwks.endpoint.url=file:///absent": "/absent",
	} {
		settings := []config.Setting{{Key: config.LogDirs, Value: t.TempDir()}}
		for line := range strings.SplitSeq(text, ";") {
			key, value, _ := strings.Cut(line, "=")
			settings = append(settings, config.Setting{Key: key, Value: value})
		}
		c := must(config.Load("", nil, settings))
		if got := fmt.Sprint(append(CheckConfig(&c), CheckHost(t.Context(), &c)...)); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestCheckPeerCertificate(t *testing.T) {
	write := func(data []byte) string {
		path := filepath.Join(t.TempDir(), "pem")
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	later := time.Now().Add(time.Hour)
	issuer, other := must(certs.NewAuthority(later)), must(certs.NewAuthority(later))
	keystore := write(must(issuer.Issue("broker", 1, later)))
	for _, tc := range []struct {
		host    string
		trusted *certs.Authority
		want    string
	}{
		{"localhost", issuer, "<nil>"},
		{"127.0.0.1", issuer, "<nil>"},
		{"broker-1", issuer, "not broker-1"},
		{"localhost", other, "unknown authority"},
	} {
		c := must(config.Load("", nil, []config.Setting{
			{Key: config.NodeID, Value: "1"}, {Key: config.Quorum, Value: "1@" + tc.host + ":9093"},
			{Key: config.ProtocolMap, Value: "CONTROLLER:SSL"}, {Key: config.Listeners, Value: tc.host + ":9092"},
			{Key: config.Keystore, Value: keystore}, {Key: config.Truststore, Value: write(tc.trusted.PEM())},
		}))
		if got := fmt.Sprint(CheckPeerCertificate(&c)); !strings.Contains(got, tc.want) {
			t.Errorf("%s: got %s, want %s", tc.host, got, tc.want)
		}
	}
}

// The file follows github.com/khiemdoan/kafka-kraft-cluster-docker-compose. Kafka 4.4.0 replicates over the listener
// that inter.broker.listener.name names.
func TestPeerAddress_FollowsTheInterBrokerListener(t *testing.T) {
	c := must(config.Load("", nil, []config.Setting{
		{Key: config.NodeID, Value: "2"}, {Key: config.Quorum, Value: "1@controller:9093"},
		{Key: config.Listeners, Value: "EXTERNAL://:9094,INTERNAL://:9092"},
		{Key: config.Advertised, Value: "EXTERNAL://localhost:9094,INTERNAL://broker-2:9092"},
		{Key: config.ProtocolMap, Value: "INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT"},
		{Key: config.InterBrokerListener, Value: "INTERNAL"},
	}))
	s := &Server{config: c, peerListener: &listener{Listener: must(net.Listen("tcp", "127.0.0.1:0"))}}
	defer s.peerListener.Close()
	if got := s.advertisedPeerAddress(c.Advertised); got != "broker-2:9093" || len(c.Warnings) > 0 {
		t.Errorf("got %s with the warnings %v, want broker-2:9093", got, c.Warnings)
	}
}

func TestIsPublishedPort(t *testing.T) {
	for _, c := range []struct {
		listen, advertised string
		want               bool
	}{
		{":9094", "localhost:19092", true},
		{"0.0.0.0:9094", "127.0.0.1:19092", true},
		{"127.0.0.1:9094", "localhost:19092", false},
		{"10.0.0.1:9094", "localhost:9094", false},
		{":9094", "b1:19092", false},
	} {
		listen, advertised := must(config.ParseAddress(c.listen)), must(config.ParseAddress(c.advertised))
		if got := isPublishedPort(listen, advertised); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

// An address that leads to the previous pod for a while is no mistake. A loopback address gets no second try.
func TestAwaitAddress_OutlastsStaleRoutes(t *testing.T) {
	for _, c := range []struct {
		address    string
		worksAfter time.Duration
		works      bool
	}{
		{"b1:9092", time.Minute, true}, {"b1:9092", time.Hour, false},
		{"10.0.0.1:9092", time.Minute, true}, {"127.0.0.1:9092", time.Second, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			begun := time.Now()
			err := awaitAddress(t.Context(), must(config.ParseAddress(c.address)), func(context.Context, string) error {
				if time.Since(begun) < c.worksAfter {
					return os.ErrDeadlineExceeded
				}
				return nil
			})
			if (err == nil) != c.works {
				t.Errorf("%+v: got %v", c, err)
			}
		})
	}
}

func TestCheckChangedListeners(t *testing.T) {
	load := func(text string) config.Config {
		settings := []config.Setting{{Key: config.LogDirs, Value: t.TempDir()}}
		for line := range strings.SplitSeq(text, ";") {
			key, value, _ := strings.Cut(line, "=")
			settings = append(settings, config.Setting{Key: key, Value: value})
		}
		return must(config.Load("", nil, settings))
	}
	const local, foreign = "listeners=127.0.0.1:9000", "listeners=203.0.113.9:9000"
	const quorum = ";controller.quorum.voters=1@127.0.0.1:9093"
	for _, c := range []struct{ used, next, want string }{
		{local, local, "<nil>"},
		{foreign, foreign, "<nil>"},
		{local, foreign, "cannot bind"},
		{local, local + quorum, "<nil>"},
		{local + quorum, local, "<nil>"},
		{local + quorum, foreign + quorum, "cannot bind"},
	} {
		s := &Server{ctx: t.Context(), config: load(c.used)}
		if got := fmt.Sprint(s.checkChangedListeners(new(load(c.next)))); !strings.Contains(got, c.want) {
			t.Errorf("from %s to %s: got %s, want %s", c.used, c.next, got, c.want)
		}
	}
}
