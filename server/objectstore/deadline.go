package objectstore

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/highwater-log/highwater/core/event"
)

// transferTime returns the time that an operation may take for size bytes.
func transferTime(size int) time.Duration { return time.Duration(size/slowestRate) * time.Second }

// listSize returns the number of bytes that a listing counts as. One without a limit may have thousands of pages.
func listSize(limit int) int {
	if limit == 0 {
		return 3600 * slowestRate
	}
	return 0
}

// deleteSize returns the number of bytes that the deletion of some objects counts as.
func deleteSize(objects int) int { return objects * slowestRate / 20 }

// deadlines limits the time that callers wait for file operations, which cannot be canceled.
type deadlines struct {
	timeout time.Duration
	overdue [event.NumObjectOps]atomic.Int32 // operations that have outlived their callers
}

// withDeadline runs an operation of d that transfers size bytes, and stops waiting for it when it is overdue or ctx is
// done. Until it returns, others of its kind fail at once, so a hung file system takes a bounded number of threads.
func withDeadline[T any](
	ctx context.Context, d *directory, op event.ObjectOp, key string, size int, run func() (T, error),
) (none T, _ error) {
	overdue := &d.deadlines.overdue[op]
	noResponse := func() error {
		return unavailableError{fmt.Errorf("%s file://%s: no response from the file system: check its mount and its "+
			"server", op, d.path(key))}
	}
	if overdue.Load() > 0 {
		return none, noResponse()
	}
	var result T
	var err error
	var ended atomic.Bool // set by the operation or by the caller, whichever ends first
	done := make(chan struct{})
	go func() {
		result, err = run()
		close(done)
		if ended.Swap(true) {
			overdue.Add(-1)
		}
	}()
	select {
	case <-done:
		return result, err
	case <-ctx.Done():
	case <-time.After(d.deadlines.timeout + transferTime(size)):
	}
	if !ended.Swap(true) {
		overdue.Add(1)
	}
	if ctx.Err() != nil {
		return none, d.explain(op.String(), key, ctx.Err())
	}
	return none, noResponse()
}
