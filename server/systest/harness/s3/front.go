package s3

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"
	"time"
)

// Front is an HTTP proxy that throttles requests in bursts, as Amazon S3 does.
type Front struct {
	Endpoint string
	// Refused and Unsigned count requests. Uploaded is the size of the bodies that it has passed on.
	Refused, Unsigned, Uploaded atomic.Int64
}

// NewFront returns a proxy for s that responds with 503 SlowDown for the time burst, which may be 0, in every period.
// The first burst begins with the first request.
func (s *Server) NewFront(t testing.TB, burst, period time.Duration) *Front {
	t.Helper()
	f := &Front{}
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.Address})
	proxy.ErrorLog = log.New(io.Discard, "", 0)
	var began atomic.Pointer[time.Time]
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		began.CompareAndSwap(nil, new(time.Now()))
		if r.Header.Get("Authorization") == "" {
			f.Unsigned.Add(1)
		}
		if time.Since(*began.Load())%period >= burst {
			f.Uploaded.Add(max(r.ContentLength, 0))
			proxy.ServeHTTP(w, r)
			return
		}
		f.Refused.Add(1)
		w.WriteHeader(http.StatusServiceUnavailable)
		// The client may have gone.
		_, _ = io.WriteString(w, "<Error><Code>SlowDown</Code><Message>Reduce the request rate.</Message></Error>")
	}))
	t.Cleanup(server.Close)
	f.Endpoint = server.URL
	return f
}
