// Package blocking contains the effects of calls that can sleep without limit and cannot be canceled, such as a read
// from a hung file system or a write to a full pipe.
//
//	caller --Call.Do, Writer.Write--> one background goroutine --> the call
//
// The caller waits only for a limited time. A hung call occupies one goroutine and one thread, however many callers
// follow. The package does not log or report: its users ask for how long a call has been running.
package blocking

import (
	"context"
	"sync"
	"time"
)

// Call runs at most one function at a time, in the background. The zero value is ready for concurrent use.
type Call[T any] struct {
	mu      sync.Mutex
	started time.Time
	running chan struct{} // closed when the function returns; nil while none runs
	last    T
}

// Do starts f unless a function is still running. It then waits until that function returns, until it has run for
// limit, or until ctx is done. So once a function is overdue, callers no longer wait. Do returns the result of the
// latest function that has returned, or the zero value, and reports whether that is the one that it waited for.
func (c *Call[T]) Do(ctx context.Context, limit time.Duration, f func() T) (result T, finished bool) {
	running, started := c.start(f)
	select {
	case <-running:
		finished = true
	case <-time.After(limit - time.Since(started)):
	case <-ctx.Done():
	}
	return c.State().Last, finished
}

func (c *Call[T]) start(f func() T) (running chan struct{}, started time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running == nil {
		c.running, c.started = make(chan struct{}), time.Now()
		go func() {
			result := f()
			c.mu.Lock()
			defer c.mu.Unlock()
			close(c.running)
			c.last, c.running = result, nil
		}()
	}
	return c.running, c.started
}

// State describes a Call at one moment.
type State[T any] struct {
	// Last is the result of the latest function that has returned, or the zero value.
	Last T
	// Running reports whether a function is running.
	Running bool
	// Age is the time since the latest function was started. It is very large if none was.
	Age time.Duration
}

// State returns the current state without waiting.
func (c *Call[T]) State() State[T] {
	c.mu.Lock()
	defer c.mu.Unlock()
	return State[T]{Last: c.last, Running: c.running != nil, Age: time.Since(c.started)}
}
