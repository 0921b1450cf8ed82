package scrape

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// timeout limits the wait for a metric to reach its expected value.
const timeout = 10 * time.Second

// harness is a broker with its HTTP endpoint enabled.
type harness struct {
	*process.Broker
	http string
}

func newHarness(t *testing.T, args ...string) *harness {
	t.Helper()
	http := process.FreeAddress(t)
	return &harness{process.New(t, highwater, filepath.Join(t.TempDir(), "data"), append(args, "--http", http)...),
		http}
}

// get requests path. code is 0 if the request fails.
func (h *harness) get(t *testing.T, path string) (code int, text string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+h.http+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	got, err := new(http.Client).Do(req)
	if err != nil {
		return 0, err.Error()
	}
	body, err := io.ReadAll(got.Body)
	if err := errors.Join(err, got.Body.Close()); err != nil {
		return 0, err.Error()
	}
	return got.StatusCode, string(body)
}

// samples maps each series, including its labels, to its value.
type samples map[string]float64

func (h *harness) scrape(t *testing.T) samples {
	t.Helper()
	code, text := h.get(t, "/metrics")
	if code != http.StatusOK {
		t.Fatalf("/metrics: %d %s", code, text)
	}
	n := make(samples)
	for line := range strings.Lines(text) {
		name, value, ok := strings.Cut(strings.TrimSpace(line), " ")
		if !ok || strings.HasPrefix(line, "#") {
			continue
		}
		v, err := strconv.ParseFloat(value, 64)
		if err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		n[name] = v
	}
	return n
}

// sum adds up every series of a metric.
func (n samples) sum(name string) (all float64) {
	for series, v := range n {
		if metric, _, _ := strings.Cut(series, "{"); metric == name {
			all += v
		}
	}
	return all
}

// scrapeUntil scrapes until ok returns true.
func (h *harness) scrapeUntil(t *testing.T, what string, ok func(samples) bool) samples {
	t.Helper()
	var n samples
	target.Eventually(t, timeout, func() error {
		n = h.scrape(t)
		return target.Expect(ok(n), "still waiting until %s", what)
	})
	return n
}

// clientStats counts a client's network activity.
type clientStats struct{ written, read, produces, connections atomic.Int64 }

// dial opens a connection whose traffic is counted in b.
func (b *clientStats) dial(ctx context.Context, network, address string) (net.Conn, error) {
	c, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	b.connections.Add(1)
	return &countingConn{c, b}, nil
}

func (b *clientStats) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if key == 0 && err == nil {
		b.produces.Add(1)
	}
}

// countingConn counts every byte, including those of responses that are still in flight when the client closes it.
type countingConn struct {
	net.Conn
	stats *clientStats
}

func (c *countingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.stats.read.Add(int64(n))
	return n, err
}

func (c *countingConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.stats.written.Add(int64(n))
	return n, err
}

// Close half-closes the connection and drains it until the broker closes too. It retries on timeouts, because the
// client may change the deadline concurrently.
func (c *countingConn) Close() error {
	err := c.Conn.(*net.TCPConn).CloseWrite()
	for begun := time.Now(); time.Since(begun) < timeout; {
		_ = c.SetReadDeadline(begun.Add(timeout)) // the read reports a closed socket
		if _, err := io.Copy(io.Discard, c); !errors.Is(err, os.ErrDeadlineExceeded) {
			break
		}
	}
	return errors.Join(err, c.Conn.Close())
}
