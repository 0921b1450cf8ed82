package retry

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

type roundTrip func(*http.Request) (*http.Response, error)

func (f roundTrip) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestTransport(t *testing.T) {
	const ms = time.Millisecond
	for _, test := range []struct {
		method, after  string
		status, result int
		times          []time.Duration // of the requests, of which the third succeeds
	}{
		{"GET", "", 503, 200, []time.Duration{0, 100 * ms, 300 * ms}},
		{"POST", "2", 429, 200, []time.Duration{0, 2000 * ms, 4000 * ms}},
		{"GET", "Sat, 01 Jan 2000 00:00:03 GMT", 429, 200, []time.Duration{0, 3000 * ms, 3200 * ms}},
		{"GET", "3600", 429, 429, []time.Duration{0}},
		{"POST", "", 503, 503, []time.Duration{0}},
		{"GET", "", 501, 501, []time.Duration{0}},
		{"GET", "", 404, 404, []time.Duration{0}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var times []time.Duration
			began := time.Now()
			server := roundTrip(func(r *http.Request) (*http.Response, error) {
				times = append(times, time.Since(began))
				if body, _ := io.ReadAll(r.Body); string(body) != "body" {
					t.Errorf("%+v: got the body %q", test, body)
				}
				resp := &http.Response{
					StatusCode: test.status, Header: http.Header{"Retry-After": {test.after}}, Body: http.NoBody,
				}
				if len(times) == 3 {
					resp.StatusCode = http.StatusOK
				}
				return resp, nil
			})
			req, _ := http.NewRequestWithContext(t.Context(), test.method, "http://127.0.0.1",
				strings.NewReader("body"))
			resp, err := Transport{server, Policy{For: time.Minute}}.RoundTrip(req)
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			if resp.StatusCode != test.result || !slices.Equal(times, test.times) {
				t.Errorf("%+v: got status %d after requests at %v", test, resp.StatusCode, times)
			}
		})
	}
}
