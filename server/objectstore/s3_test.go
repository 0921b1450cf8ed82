package objectstore

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/retry"
)

func TestS3_OutageIsNotAMissingObject(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "key") // No later source of credentials is asked.
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	for body, status := range map[string]int{
		"404 page not found": 404, "<html><body>Not Found</body></html>": 404, "": 404,
		"<Error><Code>SlowDown</Code></Error>": 503,
	} {
		var failures atomic.Int32
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if failures.Add(-1) >= 0 {
				w.WriteHeader(status)
				io.WriteString(w, body)
				return
			}
			w.WriteHeader(http.StatusNotFound)
			io.WriteString(w, "<Error><Code>NoSuchKey</Code></Error>")
		}))
		t.Cleanup(server.Close)
		store, err := Open(Config{URL: "s3://bucket", Endpoint: server.URL, Region: "us-east-1"})
		if err != nil {
			t.Fatal(err)
		}
		expect := func(s Store, failing int32, want error) {
			failures.Store(failing)
			_, err := s.Get(t.Context(), "key", 0, make([]byte, 1))
			if !errors.Is(err, want) || errors.Is(err, ErrNotFound) == errors.Is(err, ErrUnavailable) {
				t.Errorf("%q, %d times: got %v, want %v", body, failing, err, want)
			}
		}
		expect(store, 0, ErrNotFound)
		expect(store, attempts, ErrUnavailable)
		expect(Patient{store, retry.Policy{For: time.Minute}}, attempts, ErrNotFound)
	}
}
