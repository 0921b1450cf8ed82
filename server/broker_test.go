package server_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server"
	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/internal/embedded"
)

var must = embedded.Must

func wantError(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("got error %v, want %v", got, want)
	}
}

// checkLeaks fails the test if it ends with more goroutines or descriptors than it began with, or has changed the
// collector's settings. It turns the collector off, because that would close forgotten files.
func checkLeaks(t *testing.T) {
	descriptors := func() int {
		open, err := os.ReadDir("/proc/self/fd")
		must(t, err)
		return len(open)
	}
	must(t, listen(t).Close()) // The runtime opens its poller at the first use.
	goroutines, files := runtime.NumGoroutine(), descriptors()
	percent, limit := debug.SetGCPercent(-1), debug.SetMemoryLimit(-1)
	t.Cleanup(func() {
		for began := time.Now(); runtime.NumGoroutine() > goroutines || descriptors() > files; {
			if time.Since(began) > 20*time.Second {
				t.Errorf("leaked %d goroutines and %d files", runtime.NumGoroutine()-goroutines, descriptors()-files)
				pprof.Lookup("goroutine").WriteTo(t.Output(), 1)
				break
			}
			time.Sleep(10 * time.Millisecond)
		}
		if debug.SetGCPercent(percent) != -1 || debug.SetMemoryLimit(-1) != limit {
			t.Error("the settings of the garbage collector have changed")
		}
	})
}

func listen(t *testing.T) net.Listener {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	return l
}

// cluster returns the configurations of three voters. They use a loopback address of this process's own, where no other
// test can take their ports.
func cluster(t *testing.T) (configs []server.Config) {
	pid := os.Getpid()
	host := net.IPv4(127, byte(128+pid>>16), byte(pid>>8), byte(pid))
	voters := fmt.Sprintf("1@%[1]s:9191,2@%[1]s:9192,3@%[1]s:9193", host)
	for _, id := range []string{"1", "2", "3"} {
		configs = append(configs, embedded.Config(t, map[string]string{
			"node.id": id, "controller.quorum.voters": voters, "num.shards": "2",
			"listeners": host.String() + ":0", "http.listener": host.String() + ":0",
		}))
	}
	return configs
}

func createOrders(t *testing.T, b *server.Broker, replicas int16, configs map[string]*string) {
	t.Helper()
	_, err := kadm.NewClient(embedded.Client(t, b)).CreateTopic(embedded.Context(t), 1, replicas, configs, "orders")
	must(t, err)
}

func produce(t *testing.T, b *server.Broker, value string) error {
	record := &kgo.Record{Topic: "orders", Value: []byte(value)}
	return embedded.Client(t, b).ProduceSync(embedded.Context(t), record).FirstErr()
}

func wantValues(t *testing.T, b *server.Broker, want ...string) {
	t.Helper()
	cl := embedded.Client(t, b, kgo.ConsumeTopics("orders"))
	defer cl.Close()
	for _, value := range want {
		fetches := cl.PollRecords(embedded.Context(t), 1)
		must(t, fetches.Err())
		if got := string(fetches.Records()[0].Value); got != value {
			t.Errorf("read %q, want %q", got, value)
		}
	}
}

func TestStart_AgainWithTheSameDirectoryAndPorts(t *testing.T) {
	checkLeaks(t)
	c := embedded.Config(t, nil)
	b := embedded.Start(t, c)
	createOrders(t, b, 1, nil)
	must(t, produce(t, b, "a"))
	must(t, b.Stop(embedded.Context(t)))
	must(t, b.Stop(embedded.Context(t)))
	for _, err := range []error{b.WaitReady(t.Context()), b.CheckLive(), b.CheckReady(), b.Reload()} {
		wantError(t, err, server.ErrStopped)
	}

	c.Properties["listeners"] = b.Addresses()[0]
	c.Properties["http.listener"] = strings.TrimPrefix(b.Info().HTTPURL, "http://")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	b, err := server.Start(ctx, c)
	must(t, err)
	cancel() // The broker outlives the context of Start.
	must(t, b.WaitReady(embedded.Context(t)))
	must(t, produce(t, b, "b"))
	if err := b.Stop(ctx); err != nil { // The clean shutdown may win the race.
		wantError(t, err, context.Canceled)
	}
	<-b.Done()
	wantValues(t, embedded.Start(t, c), "a", "b")
}

func TestStart_FailsWithoutLeaks(t *testing.T) {
	checkLeaks(t)
	taken := listen(t)
	defer taken.Close()
	c := embedded.Config(t, nil)
	b := embedded.Start(t, c)
	_, err := server.Start(t.Context(), c)
	wantError(t, err, server.ErrDirectoryInUse)
	must(t, b.Stop(embedded.Context(t)))
	for _, x := range []struct {
		key, value string
		want       error
	}{
		{"num.partitons", "1", server.ErrInvalidConfig},
		{"memory.max.bytes", "1000000", server.ErrInvalidConfig},
		{"remote.storage.url", "s3://b/p", server.ErrInvalidConfig},
		{"cordoned.log.dirs", "/elsewhere", server.ErrInvalidConfig},
		{"listeners", taken.Addr().String(), syscall.EADDRINUSE},
		{"http.listener", taken.Addr().String(), syscall.EADDRINUSE},
		{"node.id", "2", server.ErrStorage},
	} {
		bad := embedded.Config(t, c.Properties)
		bad.Properties[x.key] = x.value
		_, err := server.Start(t.Context(), bad)
		wantError(t, err, x.want)
	}
	embedded.Start(t, c)
}

func TestStart_ZeroConfig(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HIGHWATER_NODE_ID", "this is not read")
	b, err := server.Start(t.Context(), server.Config{})
	if errors.Is(err, syscall.EADDRINUSE) {
		t.Skip("needs the default port:", err)
	}
	must(t, err)
	must(t, errors.Join(b.WaitReady(embedded.Context(t)), b.Stop(embedded.Context(t))))
}

func TestStart_ServesHTTPAndValidatesSchemas(t *testing.T) {
	checkLeaks(t)
	b := embedded.Start(t, embedded.Config(t, nil))
	embedded.HTTP(t, b, "/metrics", "", 200, "highwater_")
	embedded.HTTP(t, b, "/console/", "", 200, "<title>")
	embedded.HTTP(t, b, "/subjects/orders-value/versions", `{"schema":"\"int\""}`, 200, `"id":1`)
	createOrders(t, b, 1, map[string]*string{"confluent.value.schema.validation": new("true")})
	wantError(t, produce(t, b, "no schema"), kerr.InvalidRecord)
	must(t, produce(t, b, "\x00\x00\x00\x00\x01\x02"))
}

// awaitLine is a log output that calls found for each line that contains text.
type awaitLine struct {
	text  string
	found func()
}

func (a awaitLine) Write(line []byte) (int, error) {
	if strings.Contains(string(line), a.text) {
		a.found()
	}
	return len(line), nil
}

func TestCluster_FailsOverAndRebuildsADamagedMember(t *testing.T) {
	checkLeaks(t)
	configs := cluster(t)
	first := embedded.Launch(t, configs[0])
	soon, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	wantError(t, first.WaitReady(soon), context.DeadlineExceeded) // It has no quorum.
	must(t, first.CheckLive())
	second, third := embedded.Launch(t, configs[1]), embedded.Launch(t, configs[2])
	for _, b := range []*server.Broker{first, second, third} {
		must(t, b.WaitReady(embedded.Context(t)))
	}
	createOrders(t, first, 3, nil)
	must(t, produce(t, first, "a"))
	must(t, first.Stop(embedded.Context(t)))
	must(t, produce(t, second, "b"))

	c := configs[0]
	must(t, os.RemoveAll(filepath.Join(c.Properties["log.dirs"], "shard-1", "journal")))
	rebuilt, found := context.WithCancel(embedded.Context(t))
	defer found()
	c.Logger, c.LogOutput = nil, awaitLine{"deleted the damaged store of a rebuilt shard", found}
	first = embedded.Launch(t, c)
	before := fmt.Sprint(first.Addresses(), first.Info())
	<-rebuilt.Done()
	wantError(t, rebuilt.Err(), context.Canceled)
	if after := fmt.Sprint(first.Addresses(), first.Info()); after != before {
		t.Errorf("the restart changed %s to %s", before, after)
	}
	wantValues(t, first, "a", "b")
}

func TestHTTP_MutualTLSAndReload(t *testing.T) {
	checkLeaks(t)
	expires, dir := time.Now().Add(time.Hour), t.TempDir()
	ca, _ := certs.NewAuthority(expires)
	keystore, _ := ca.Issue("broker", 1, expires)
	os.WriteFile(dir+"/ca", ca.PEM(), 0o600)
	os.WriteFile(dir+"/keystore", keystore, 0o600)
	b := embedded.Start(t, embedded.Config(t, map[string]string{
		"http.listener": "https://127.0.0.1:0", "listener.name.http.ssl.client.auth": "required",
		"ssl.keystore.location": dir + "/keystore", "ssl.truststore.location": dir + "/ca",
	}))
	must(t, b.Reload())
	os.WriteFile(dir+"/keystore", []byte("damaged"), 0o600)
	if b.Reload() == nil {
		t.Error("Reload accepted a damaged keystore")
	}
	served := func(scheme string, own ...tls.Certificate) bool {
		trust := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: own}
		trust.RootCAs.AppendCertsFromPEM(ca.PEM())
		client := &http.Client{Transport: &http.Transport{TLSClientConfig: trust, DisableKeepAlives: true}}
		resp, err := client.Head(scheme + strings.TrimPrefix(b.Info().HTTPURL, "https") + "/livez")
		return err == nil && resp.StatusCode == http.StatusOK
	}
	if pair, _ := tls.X509KeyPair(keystore, keystore); !served("https", pair) || served("https") || served("http") {
		t.Error("only HTTPS with a client certificate must be served")
	}
}
