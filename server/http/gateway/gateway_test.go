package gateway

import (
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

func (b openBroker) AuthenticateHTTP(*http.Request) (string, time.Time, error) {
	return "User:a", b.expires, nil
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
		if send(c.path, strings.Repeat("x", c.bytes)); admitted != c.want || last != http.StatusServiceUnavailable {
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
		for _, size := range []int{1, 32 << 10, 300_000, MaxBodyBytes, MaxBodyBytes + 1} {
			sent := strings.Repeat("abc", size/3+1)[:size]
			r := &Request{
				Request: httptest.NewRequest("POST", "/", strings.NewReader(sent)), gateway: g,
				writer: httptest.NewRecorder(),
			}
			r.ContentLength = declared
			body, err := r.ReadBody()
			reserved := int(g.bufferedBytes.Load())
			if (err != nil) != (size > MaxBodyBytes) || err == nil && string(body) != sent ||
				reserved < size || reserved > max(32<<10, 8*size) {
				t.Errorf("%d of %d bytes: read %d, reserved %d, error %v", size, declared, len(body), reserved, err)
			}
			r.release()
		}
	}
}
