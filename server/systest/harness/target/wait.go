package target

import (
	"context"
	"fmt"
	"testing"
	"time"
)

// Must ends the test if err is not nil.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Eventually calls check until it returns nil. After timeout, it ends the test with the last error.
func Eventually(t testing.TB, timeout time.Duration, check func() error) {
	t.Helper()
	if err := Retry(context.Background(), timeout, check); err != nil {
		t.Fatalf("after %s: %v", timeout, err)
	}
}

// Retry is Eventually for goroutines that may not end the test. It returns the last error of check, or the error of
// ctx once that is done. The pause between calls grows from 10 ms to 500 ms, because many checks start a process.
func Retry(ctx context.Context, timeout time.Duration, check func() error) error {
	begun := time.Now()
	for {
		err := check()
		waited := time.Since(begun)
		if err == nil || waited > timeout {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(min(10*time.Millisecond+waited/5, 500*time.Millisecond)):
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
