package http

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/http/health"
)

const maxConnections = 64

func serve(t *testing.T) *Server {
	t.Helper()
	s, err := Listen("127.0.0.1:0", maxConnections)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	s.Serve(Endpoints{
		Metrics: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "numbers") }),
		Live:    func() []health.Check { return nil },
		Ready:   func() []health.Check { return []health.Check{health.Failed("broker", "still starting")} },
		InSync:  func() []health.Check { return nil },
	}, slog.New(slog.DiscardHandler))
	return s
}

func TestEndpoints(t *testing.T) {
	s := serve(t)
	for _, c := range []struct {
		method, path string
		code         int
		want         string
	}{
		{"GET", "/metrics", 200, "numbers"},
		{"HEAD", "/metrics", 200, ""},
		{"GET", "/livez", 200, "alive"},
		{"GET", "/readyz", 503, "still starting"},
		{"GET", "/syncz", 200, "in sync"},
		{"POST", "/metrics", 405, ""},
		{"GET", "/", 404, ""},
		{"GET", "/debug/pprof/", 404, ""},
	} {
		r, err := http.NewRequestWithContext(t.Context(), c.method, "http://"+s.Address()+c.path, nil)
		if err != nil {
			t.Fatal(err)
		}
		got, err := new(http.Client).Do(r)
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(got.Body)
		_ = got.Body.Close() // already read
		if err != nil || got.StatusCode != c.code || !strings.Contains(string(text), c.want) {
			t.Errorf("%s %s: %d %q %v", c.method, c.path, got.StatusCode, text, err)
		}
	}
}

// HT-1: header size is limited, and idle connections are closed.
func TestServer_BoundsItsClients(t *testing.T) {
	testsize.Require(t, testsize.CI, "waits for the timeouts of the server")
	s := serve(t)
	dial := func() net.Conn {
		c, err := net.Dial("tcp", s.Address())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	responds := func(c net.Conn, within time.Duration) bool {
		_, _ = fmt.Fprint(c, "GET /livez HTTP/1.0\r\n\r\n")
		_ = c.SetReadDeadline(time.Now().Add(within))
		text, _ := io.ReadAll(c)
		return strings.Contains(string(text), "200 OK")
	}
	var idle []net.Conn
	for range maxConnections {
		idle = append(idle, dial())
	}
	start := time.Now()
	_ = idle[0].SetReadDeadline(time.Now().Add(2 * headerTimeout))
	if _, err := io.ReadAll(idle[0]); err != nil {
		t.Errorf("idle connection is still open after %s: %v", time.Since(start), err)
	}
	if !responds(dial(), 2*headerTimeout) {
		t.Error("idle connections did not release their slots")
	}
	long := dial()
	_, _ = fmt.Fprintf(long, "GET /livez HTTP/1.1\r\nHost: h\r\nLong: %s\r\n\r\n",
		strings.Repeat("x", 4*maxHeaderBytes))
	_ = long.SetReadDeadline(time.Now().Add(headerTimeout))
	if text, _ := io.ReadAll(long); !strings.Contains(string(text), "431") {
		t.Errorf("oversized header: got %q, want status 431", text)
	}
}

func TestServer_IdleConnectionsDoNotLockOutNewOnes(t *testing.T) {
	s := serve(t)
	for i := range 2 * maxConnections {
		c, err := net.Dial("tcp", s.Address())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		_ = c.SetDeadline(time.Now().Add(idleTimeout / 2))
		_, _ = fmt.Fprint(c, "GET /livez HTTP/1.1\r\nHost: h\r\n\r\n")
		if status, err := bufio.NewReader(c).ReadString('\n'); !strings.Contains(status, "200 OK") {
			t.Fatalf("connection %d: %q, %v", i, status, err)
		}
	}
}

func TestLogPanics(t *testing.T) {
	var logged strings.Builder
	defer func() {
		if recover() == nil || !strings.Contains(logged.String(), "level=ERROR") {
			t.Errorf("the request must be aborted and logged; the log has %q", &logged)
		}
	}()
	logPanics(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic("bug") }),
		slog.New(slog.NewTextHandler(&logged, nil))).ServeHTTP(nil, httptest.NewRequest("GET", "/", nil))
}

// HT-2. The server has no timeouts here, so only eviction can free a slot.
func TestLimitListener_FloodDisplacesItself(t *testing.T) {
	for _, flood := range []string{"", "GET /li", "GET /stall HTTP/1.1\r\nHost: h\r\n\r\n"} {
		s, err := Listen("127.0.0.1:0", maxConnections)
		if err != nil {
			t.Fatal(err)
		}
		protected, finish := make(chan struct{}), make(chan struct{})
		s.server = http.Server{ConnState: s.limiter.trackState, ConnContext: withConn}
		s.server.Handler = http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/protected" {
				defer Protect(r.Context())()
				close(protected)
			}
			if r.URL.Path != "/livez" {
				<-finish
			}
		})
		go func() { _ = s.server.Serve(s.listener) }()
		t.Cleanup(func() { _ = s.server.Close() })
		send := func(text string) *bufio.Reader {
			c, err := net.Dial("tcp", s.Address())
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = c.Close() })
			_ = c.SetDeadline(time.Now().Add(time.Minute))
			_, _ = fmt.Fprint(c, text)
			return bufio.NewReader(c)
		}
		expectOK := func(name string, r *bufio.Reader) {
			if status, err := r.ReadString('\n'); !strings.Contains(status, "200 OK") {
				t.Errorf("%s under a flood of %q: %q, %v", name, flood, status, err)
			}
		}
		kept := send("GET /protected HTTP/1.0\r\n\r\n")
		<-protected
		for range 2 * maxConnections {
			send(flood)
		}
		expectOK("probe", send("GET /livez HTTP/1.0\r\n\r\n"))
		s.limiter.mu.Lock()
		if s.limiter.open > maxConnections {
			t.Errorf("%d connections are open", s.limiter.open)
		}
		s.limiter.mu.Unlock()
		close(finish)
		expectOK("protected request", kept)
	}
}
