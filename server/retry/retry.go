// Package retry repeats requests to other services. Its pauses follow the clock of server/admin/process, so that the
// simulator can run its callers.
package retry

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/highwater-log/highwater/server/admin/process"
)

// Backoff gives the pauses between attempts. Each is twice as long as the one before, from First up to Max.
type Backoff struct {
	First, Max time.Duration
	Jitter     bool // shortens each pause at random, for callers that compete with each other
}

// Every returns a Backoff whose pauses all have the same length.
func Every(pause time.Duration) Backoff { return Backoff{First: pause, Max: pause} }

// Pause returns the length of the pause that follows n earlier ones. It is a valid argument of kgo.RetryBackoffFn.
func (b Backoff) Pause(n int) time.Duration {
	pause := b.First
	for ; n > 0 && pause < b.Max; n-- {
		pause *= 2
	}
	if b.Jitter {
		return rand.N(min(pause, b.Max))
	}
	return min(pause, b.Max)
}

// Do calls attempt at least once, and repeats it after a pause for as long as it returns again. The pause is at least
// what a *StatusError asks for. Do returns the error of the last attempt, also if ctx ends first, because that error
// says more than the context's.
func Do(ctx context.Context, b Backoff, attempt func() (again bool, err error)) error {
	for n := 0; ; n++ {
		again, err := attempt()
		if !again || Sleep(ctx, max(b.Pause(n), requestedPause(err))) != nil {
			return err
		}
	}
}

func requestedPause(err error) time.Duration {
	if status, ok := errors.AsType[*StatusError](err); ok {
		return status.After
	}
	return 0
}

// Sleep waits for d or until ctx is done, and returns the error of ctx.
func Sleep(ctx context.Context, d time.Duration) error {
	timer, cancel := process.WithTimeout(ctx, d)
	defer cancel()
	process.Wait(ctx, timer.Done())
	return ctx.Err()
}

// Policy repeats an operation for a limited time.
type Policy struct {
	For     time.Duration // from the start of the first attempt
	Backoff Backoff       // by default from 100 ms to 5 s
	OnRetry func(error)   // if not nil, called before each pause
}

// Do calls operation until it succeeds, its error is not transient, or the time is over. It returns the last error.
func (p Policy) Do(ctx context.Context, isTransient func(error) bool, operation func() error) error {
	giveUp := process.Now(ctx).Add(p.For)
	backoff := cmp.Or(p.Backoff, Backoff{First: 100 * time.Millisecond, Max: 5 * time.Second})
	return Do(ctx, backoff, func() (bool, error) {
		err := operation()
		again := err != nil && isTransient(err) && ctx.Err() == nil &&
			process.Now(ctx).Add(requestedPause(err)).Before(giveUp)
		if again && p.OnRetry != nil {
			p.OnRetry(err)
		}
		return again, err
	})
}
