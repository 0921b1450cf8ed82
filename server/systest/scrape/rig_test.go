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

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/twmb/franz-go/pkg/kgo"
)

// patience is how long a number may take until it is what it must be.
const patience = 10 * time.Second

// rig is a broker that is scraped.
type rig struct {
	*process.Broker
	http string
}

func newRig(t *testing.T, args ...string) *rig {
	t.Helper()
	http := process.FreeAddress(t)
	return &rig{process.New(t, highwater, filepath.Join(t.TempDir(), "data"), append(args, "--http", http)...), http}
}

// get asks for a page: code 0 where nobody answers.
func (r *rig) get(t *testing.T, path string) (code int, text string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+r.http+path, nil)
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

// numbers are the values of a scrape, by the name with its labels.
type numbers map[string]float64

func (r *rig) scrape(t *testing.T) numbers {
	t.Helper()
	code, text := r.get(t, "/metrics")
	if code != http.StatusOK {
		t.Fatalf("/metrics: %d %s", code, text)
	}
	n := make(numbers)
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
func (n numbers) sum(name string) (all float64) {
	for series, v := range n {
		if metric, _, _ := strings.Cut(series, "{"); metric == name {
			all += v
		}
	}
	return all
}

// until scrapes until ok says so.
func (r *rig) until(t *testing.T, what string, ok func(numbers) bool) numbers {
	t.Helper()
	for begun := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		if n := r.scrape(t); ok(n) {
			return n
		}
		if time.Since(begun) > patience {
			t.Fatalf("it never comes to this: %s", what)
		}
	}
}

// books are what a client has done on its sockets.
type books struct{ written, read, produces, connections atomic.Int64 }

// dial is a dialer for a client that keeps these books.
func (b *books) dial(ctx context.Context, network, address string) (net.Conn, error) {
	c, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	b.connections.Add(1)
	return &counted{c, b}, nil
}

func (b *books) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if key == 0 && err == nil {
		b.produces.Add(1)
	}
}

// counted is a socket whose every byte is in the books: a client leaves while a fetch waits, and the answer may be on its way.
type counted struct {
	net.Conn
	books *books
}

func (c *counted) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.books.read.Add(int64(n))
	return n, err
}

func (c *counted) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.books.written.Add(int64(n))
	return n, err
}

// Close says that no more comes, and reads what the broker still sends until it has closed too. The client, which reads no more, may move
// the deadline meanwhile.
func (c *counted) Close() error {
	err := c.Conn.(*net.TCPConn).CloseWrite()
	for begun := time.Now(); time.Since(begun) < patience; {
		_ = c.SetReadDeadline(begun.Add(patience)) // a closed socket says so when it is read
		if _, err := io.Copy(io.Discard, c); !errors.Is(err, os.ErrDeadlineExceeded) {
			break
		}
	}
	return errors.Join(err, c.Conn.Close())
}
