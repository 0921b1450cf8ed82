// Package process gives a command its clock, goroutines, random numbers and process ID
// (docs/internals/design/simulator.md#structure). They are those of the operating system, unless the context carries a
// Runtime, as it does in the simulator.
//
//	command --Now, WithTimeout, Go, Wait--> Runtime of the context, if any
//	                                    \-> time, sync, crypto/rand, os
//
// A Runtime runs one goroutine at a time, so code that it runs must wait only through this package. It may use a mutex
// that it does not hold while it waits, and must not let the order of a map decide what it sends.
//
// It does not send requests; see admin.Client.
package process

import (
	"context"
	"crypto/rand"
	"errors"
	"os"
	"sync"
	"syscall"
	"time"
)

// Runtime replaces the operating system and Go's scheduler.
type Runtime interface {
	Now() time.Time
	// WithTimeout is context.WithTimeout on the clock of Now.
	WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc)
	// Go starts f concurrently.
	Go(f func())
	// Await returns once ready has returned true, and does not call it again. ready must not wait.
	Await(ready func() bool)
	// Random fills p with random bytes.
	Random(p []byte)
	Self() Identity
	// HasExited reports whether a process that Self could see is known to have ended.
	HasExited(pid int) bool
}

type runtimeKey struct{}

// With returns a context in which the functions of this package use r.
func With(ctx context.Context, r Runtime) context.Context {
	return context.WithValue(ctx, runtimeKey{}, r)
}

// runtimeOf returns nil for the operating system.
func runtimeOf(ctx context.Context) Runtime {
	r, _ := ctx.Value(runtimeKey{}).(Runtime)
	return r
}

// Now returns the current time.
func Now(ctx context.Context) time.Time {
	if r := runtimeOf(ctx); r != nil {
		return r.Now()
	}
	return time.Now()
}

// Since returns the time that has passed since t.
func Since(ctx context.Context, t time.Time) time.Duration { return Now(ctx).Sub(t) }

// WithTimeout is like context.WithTimeout.
func WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	if r := runtimeOf(ctx); r != nil {
		return r.WithTimeout(ctx, d)
	}
	return context.WithTimeout(ctx, d)
}

// Go starts f concurrently. ctx does not end it.
func Go(ctx context.Context, f func()) {
	if r := runtimeOf(ctx); r != nil {
		r.Go(f)
		return
	}
	go f()
}

// Group is like sync.WaitGroup.
type Group struct {
	runtime Runtime
	running int // with a runtime
	real    sync.WaitGroup
}

// NewGroup returns an empty group. ctx does not end its functions.
func NewGroup(ctx context.Context) *Group { return &Group{runtime: runtimeOf(ctx)} }

// Go starts f concurrently.
func (g *Group) Go(f func()) {
	if g.runtime == nil {
		g.real.Go(f)
		return
	}
	g.running++
	g.runtime.Go(func() {
		f()
		g.running--
	})
}

// Wait waits until all functions of the group have returned.
func (g *Group) Wait() {
	if g.runtime == nil {
		g.real.Wait()
		return
	}
	g.runtime.Await(func() bool { return g.running == 0 })
}

// Wait receives from ch, even if ctx is done.
func Wait[T any](ctx context.Context, ch <-chan T) T {
	v, _ := Receive(context.WithoutCancel(ctx), ch) // Only the end of the context is an error.
	return v
}

// Receive receives from ch, or returns the error of ctx. With a Runtime, ch must be buffered or closed.
func Receive[T any](ctx context.Context, ch <-chan T) (v T, err error) {
	if r := runtimeOf(ctx); r != nil {
		err = await(ctx, r, func() bool {
			select {
			case v = <-ch:
				return true
			default:
				return false
			}
		})
		return v, err
	}
	select {
	case v = <-ch:
		return v, nil
	case <-ctx.Done():
		return v, ctx.Err()
	}
}

// Send sends v on a buffered channel, or returns the error of ctx.
func Send[T any](ctx context.Context, ch chan<- T, v T) error {
	if r := runtimeOf(ctx); r != nil {
		return await(ctx, r, func() bool {
			select {
			case ch <- v:
				return true
			default:
				return false
			}
		})
	}
	select {
	case ch <- v:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Semaphore is the part of semaphore.Weighted that takes from it.
type Semaphore interface {
	Acquire(ctx context.Context, n int64) error
	TryAcquire(n int64) bool
}

// Acquire takes n from s, or returns the error of ctx.
func Acquire(ctx context.Context, s Semaphore, n int64) error {
	if r := runtimeOf(ctx); r != nil {
		return await(ctx, r, func() bool { return s.TryAcquire(n) })
	}
	return s.Acquire(ctx, n)
}

// await waits until try succeeds or ctx is done. Unlike a select statement, it does not choose at random.
func await(ctx context.Context, r Runtime, try func() bool) (err error) {
	r.Await(func() bool {
		err = ctx.Err()
		return err != nil || try()
	})
	return err
}

// Random returns n bytes that other processes cannot predict.
func Random(ctx context.Context, n int) []byte {
	p := make([]byte, n)
	if r := runtimeOf(ctx); r != nil {
		r.Random(p)
		return p
	}
	_, _ = rand.Read(p) // It never fails.
	return p
}

// Identity identifies a process. A field is empty if it is unknown.
type Identity struct {
	Host string `json:"host"`
	PID  int    `json:"pid"`
	// Namespace identifies the PID namespace on Linux. Containers may share a host name, but not see each other.
	Namespace string `json:"namespace,omitempty"`
}

// Self returns the identity of this process.
func Self(ctx context.Context) Identity {
	if r := runtimeOf(ctx); r != nil {
		return r.Self()
	}
	host, _ := os.Hostname()                         // Without it, HasExited is always false.
	namespace, _ := os.Readlink("/proc/self/ns/pid") // Other systems have no namespaces.
	return Identity{Host: host, PID: os.Getpid(), Namespace: namespace}
}

// HasExited reports whether another process is known to have ended, which needs it to be on the same host.
func HasExited(ctx context.Context, other Identity) bool {
	self := Self(ctx)
	if other.Host != self.Host || other.Host == "" || other.Namespace != self.Namespace || other.PID <= 0 {
		return false
	}
	if r := runtimeOf(ctx); r != nil {
		return r.HasExited(other.PID)
	}
	return errors.Is(syscall.Kill(other.PID, 0), syscall.ESRCH)
}
