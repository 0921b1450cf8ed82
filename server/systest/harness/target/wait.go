package target

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/process"
)

// Must ends the test if err is not nil.
var Must = process.Must

// Value returns v, and panics if err is not nil. It is Must for a call that has a result, because Go cannot pass the
// test together with the results of a call.
func Value[V any](v V, err error) V {
	if err != nil {
		panic(err)
	}
	return v
}

// Within ends the test unless do succeeds. The context of do is done after timeout.
func Within(t testing.TB, timeout time.Duration, do func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	Must(t, do(ctx))
}

// Eventually calls check until it returns nil. After timeout, it ends the test with the last error.
func Eventually(t testing.TB, timeout time.Duration, check func() error) {
	t.Helper()
	if err := Retry(context.Background(), timeout, check); err != nil {
		t.Fatalf("after %s: %v", timeout, err)
	}
}

// Until is Eventually for a condition. what completes the sentence "still waiting for".
func Until(t testing.TB, timeout time.Duration, what string, holds func() bool) {
	t.Helper()
	Eventually(t, timeout, func() error { return Expect(holds(), "still waiting for %s", what) })
}

// Retry is Eventually for goroutines that may not end the test. It also gives up when ctx is done, and
// returns the last error of check. The pause between calls grows from 10 ms to 500 ms, because many checks
// start a process.
func Retry(ctx context.Context, timeout time.Duration, check func() error) error {
	begun := time.Now()
	for {
		err := check()
		waited := time.Since(begun)
		if err == nil || waited > timeout {
			return err
		}
		if !Sleep(ctx, min(10*time.Millisecond+waited/5, 500*time.Millisecond)) {
			return fmt.Errorf("%w: %w", ctx.Err(), err)
		}
	}
}

// Expect returns nil if holds is true, and otherwise an error with the formatted text. It turns a condition into the
// result of a check for Eventually.
func Expect(holds bool, format string, args ...any) error {
	if holds {
		return nil
	}
	return fmt.Errorf(format, args...)
}

// Deadline returns a context that is done after timeout, or when the test ends.
func Deadline(t testing.TB, timeout time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	t.Cleanup(cancel)
	return ctx
}

// Sleep waits for d or until ctx is done, and reports whether ctx is still active.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}
