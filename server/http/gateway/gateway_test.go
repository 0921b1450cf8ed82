package gateway

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// openBroker accepts every caller. server/systest/web tests the gateway with real brokers.
type openBroker struct {
	Broker
	expires time.Time
}

func (openBroker) Ready() <-chan struct{} {
	ready := make(chan struct{})
	close(ready)
	return ready
}

func (b openBroker) AuthenticateHTTP(*http.Request) (Login, error) {
	return Login{Principal: "User:a", Expires: b.expires}, nil
}

func TestGateway_BoundsRequestsInProgress(t *testing.T) {
	g := New(openBroker{}, Options{Requests: 8, Bytes: 100})
	admitted, last := 0, 0
	send := func(path, body string) {
		w := httptest.NewRecorder()
		g.ServeHTTP(w, httptest.NewRequest("POST", "http://localhost"+path, strings.NewReader(body)))
		last = max(last, w.Code)
	}
	nest := func(_ http.ResponseWriter, r *Request) error {
		body, err := r.ReadBody()
		if err == nil && admitted < 100 {
			admitted++
			send(r.URL.Path, string(body))
		}
		return err
	}
	g.Handle("/short", nest)
	g.HandleLong("/long", time.Hour, nest)
	for _, c := range []struct {
		path        string
		bytes, want int
	}{{"/long", 0, 6}, {"/short", 500, 1}, {"/short", 30, 3}, {"/short", 0, 8}, {"/long", 0, 6}} {
		admitted, last = 0, 0
		send(c.path, strings.Repeat("x", c.bytes))
		if admitted != c.want || last != http.StatusServiceUnavailable {
			t.Errorf("%+v: admitted %d requests, and then responded %d", c, admitted, last)
		}
	}
}

func TestGateway_EndsStreamWhenTokenExpires(t *testing.T) {
	g := New(openBroker{expires: time.Now().Add(time.Minute)}, Options{Requests: 8})
	var deadline time.Time
	g.HandleLong("/", time.Hour, func(_ http.ResponseWriter, r *Request) error {
		deadline, _ = r.Context().Deadline()
		return nil
	})
	g.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "http://localhost/", nil))
	if left := time.Until(deadline); deadline.IsZero() || left > 2*time.Minute {
		t.Errorf("the stream may last for %s", left)
	}
}

func TestReadBody_ReservesMemoryAsDataArrives(t *testing.T) {
	g := New(openBroker{}, Options{Bytes: 1 << 30})
	for _, declared := range []int64{-1, MaxBodyBytes} {
		for _, size := range []int{1, 32 << 10, 300_000, 4_200_000, MaxBodyBytes, MaxBodyBytes + 1} {
			sent := strings.Repeat("abc", size/3+1)[:size]
			r := &Request{
				Request: httptest.NewRequest("POST", "/", strings.NewReader(sent)), gateway: g,
				writer: httptest.NewRecorder(),
			}
			r.ContentLength = declared
			body, err := r.ReadBody()
			reserved := int(g.bufferedBytes.used())
			if (err != nil) != (size > MaxBodyBytes) || err == nil && string(body) != sent ||
				reserved < max(size, cap(body)) || reserved > max(32<<10, 8*size) {
				t.Errorf("%d of %d bytes: read %d, reserved %d, error %v", size, declared, len(body), reserved, err)
			}
			r.release()
		}
	}
}

func TestReadJSON_ChargesForDecodedValues(t *testing.T) {
	g := New(openBroker{}, Options{Bytes: 100_000})
	read := func() error {
		body := strings.NewReader("[" + strings.Repeat("{},", 1000) + "{}]")
		r := &Request{Request: httptest.NewRequest("POST", "/", body), gateway: g, writer: httptest.NewRecorder()}
		return r.ReadJSON(new(any))
	}
	if sole, second := read(), read(); sole != nil || second == nil {
		t.Errorf("got %v and %v, want only the second request refused", sole, second)
	}
}

func TestWriteError_ReachesClientThatSendsFirst(t *testing.T) {
	server := httptest.NewServer(New(openBroker{}, Options{}))
	defer server.Close()
	c, err := net.Dial("tcp", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	body := make([]byte, 4*MaxBodyBytes)
	_, err = fmt.Fprintf(c, "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
	if status, _ := bufio.NewReader(c).ReadString('\n'); err != nil || !strings.Contains(status, "404") {
		t.Errorf("got %q, %v", status, err)
	}
}

func TestWriteError_LetsEventSourceReconnect(t *testing.T) {
	for _, c := range []struct {
		lastID string
		err    error
		status int
	}{{"7", ErrStarting, 200}, {"", ErrStarting, 503}, {"7", ErrUnauthenticated, 401}} {
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil)
		r.Header = http.Header{"Accept": {EventStream}, "Last-Event-Id": {c.lastID}}
		WriteError(w, r, c.err)
		if w.Code != c.status ||
			strings.HasPrefix(w.Body.String(), "retry: 1000\nevent: error\n") != (c.status == 200) {
			t.Errorf("%+v: got %d %s", c, w.Code, w.Body)
		}
	}
}
