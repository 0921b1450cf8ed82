package admin

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestRetry(t *testing.T) {
	for _, c := range []struct {
		name    string
		timeout time.Duration
		last    int // the attempt that does not ask for another
		want    string
	}{
		{"pauses double up to the limit", time.Hour, 5, "[0s 1s 3s 6s 9s]"},
		{"the context ends during a pause", 2 * time.Second, 5, "[0s 1s]"},
		{"the context has ended", 0, 5, "[0s]"},
		{"the first attempt is final", time.Hour, 1, "[0s]"},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
			defer cancel()
			var times []time.Duration
			var last error
			start := time.Now()
			err := Retry(ctx, Backoff{First: time.Second, Max: 3 * time.Second}, func() (bool, error) {
				times = append(times, time.Since(start))
				last = errors.New("failed")
				return len(times) < c.last, last
			})
			if fmt.Sprint(times) != c.want || !errors.Is(err, last) {
				t.Errorf("%s: attempts at %v returned %v, want %s and the last error", c.name, times, err, c.want)
			}
		})
	}
}
