// Package embedded runs real brokers inside a test's process. Only tests import it.
package embedded

import (
	"context"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server"
)

// Timeout limits every wait.
const Timeout = time.Minute

// Context returns a context that ends after Timeout.
func Context(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), Timeout) // Cleanups use it too.
	t.Cleanup(cancel)
	return ctx
}

// Config returns a small broker with free ports and a new directory, unless the properties say otherwise.
func Config(t *testing.T, properties map[string]string) server.Config {
	all := server.TestProperties(t.TempDir())
	maps.Copy(all, properties)
	return server.Config{Properties: all, Logger: slog.New(slog.DiscardHandler)}
}

// Launch starts a broker that is stopped when the test ends, unless the test has stopped it.
func Launch(t *testing.T, c server.Config) *server.Broker {
	t.Helper()
	b, err := server.Start(t.Context(), c)
	Must(t, err)
	t.Cleanup(func() {
		_ = b.Stop(t.Context()) // The context has ended, so this skips the clean shutdown.
		<-b.Done()
	})
	return b
}

// Start is Launch, but waits until the broker is ready.
func Start(t *testing.T, c server.Config) *server.Broker {
	t.Helper()
	b := Launch(t, c)
	Must(t, b.WaitReady(Context(t)))
	return b
}

// Client returns a client of b that is closed when the test ends.
func Client(t *testing.T, b *server.Broker, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	opts = append(opts, kgo.SeedBrokers(b.Addresses()...), kgo.MetadataMinAge(20*time.Millisecond))
	cl, err := kgo.NewClient(opts...)
	Must(t, err)
	t.Cleanup(cl.Close)
	return cl
}

// HTTP sends a POST request to b, or a GET request if body is "". It returns the response's body, and fails the test
// unless the response has the given status and contains want.
func HTTP(t *testing.T, b *server.Broker, path, body string, status int, want string) string {
	t.Helper()
	method := http.MethodPost
	if body == "" {
		method = http.MethodGet
	}
	req, err := http.NewRequestWithContext(Context(t), method, b.Info().HTTPURL+path, strings.NewReader(body))
	Must(t, err)
	req.Header.Set("Content-Type", "application/json")
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
	Must(t, err)
	got, err := io.ReadAll(resp.Body)
	Must(t, err)
	Must(t, resp.Body.Close())
	if resp.StatusCode != status || !strings.Contains(string(got), want) {
		t.Errorf("%s %s %.200s:\ngot  %d %.500s\nwant %d %s", method, path, body, resp.StatusCode, got, status, want)
	}
	return string(got)
}

// Must ends the test if err is not nil.
func Must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
