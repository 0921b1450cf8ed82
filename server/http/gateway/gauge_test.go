package gateway

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/fair"
)

func TestGauge_PrincipalLeavesRoom(t *testing.T) {
	var reported fair.Shortage
	g := newGauge(&Options{
		Share: func() fair.Share { return 75 }, Shortage: func(_ string, s fair.Shortage) { reported = s },
	}, 16, "requests")
	for _, principal := range []string{"a", "b"} {
		for i := 0; i < 100 && g.acquire(principal, 0, 1) == nil; i++ {
		}
	}
	if g.held("a") != 12 || g.held("b") != 3 || reported.Principal != "b" {
		t.Errorf("the principals hold %d and %d, want 12 and 3; reported %+v", g.held("a"), g.held("b"), reported)
	}
}

func TestGateway_SlowBodyGivesUpItsSlot(t *testing.T) {
	g := New(openBroker{}, Options{Requests: 1, Bytes: 1 << 20})
	g.Handle("/", func(_ http.ResponseWriter, r *Request) error {
		_, err := r.ReadBody()
		return err
	})
	server := httptest.NewServer(g)
	defer server.Close()
	stalled, err := net.Dial("tcp", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer stalled.Close()
	_, _ = fmt.Fprint(stalled, "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 10\r\n\r\n{")
	for g.bufferedBytes.used() == 0 {
		time.Sleep(time.Millisecond)
	}
	for _, c := range []struct {
		age  time.Duration
		want int
	}{{-time.Hour, http.StatusServiceUnavailable}, {slowBody, http.StatusOK}} {
		g.uploads.mu.Lock()
		g.uploads.list[0].since = time.Now().Add(-c.age)
		g.uploads.mu.Unlock()
		w := httptest.NewRecorder()
		g.ServeHTTP(w, httptest.NewRequest("GET", "http://localhost/", nil))
		if w.Code != c.want {
			t.Errorf("beside a body that began %s ago: status %d, want %d", c.age, w.Code, c.want)
		}
	}
}
