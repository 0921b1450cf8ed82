// Package actor lets simulated clients be sequential code. A Coroutine suspends such code while the simulation runs,
// and a RoundTrip sends one Kafka request and collects its response.
package actor

import (
	"errors"
	"iter"
)

// Coroutine is a function that runs only within calls of Resume, so that a simulation stays deterministic.
type Coroutine struct {
	next  func() (struct{}, bool)
	stop  func()
	yield func(struct{}) bool
}

// errExit unwinds the stack of a coroutine.
var errExit = errors.New("the coroutine has been stopped")

// New returns a coroutine that runs body from the first call of Resume. If body panics, the coroutine ends, and calls
// onPanic with the value from the deferred function that has recovered it.
func New(body func(), onPanic func(recovered any)) *Coroutine {
	c := &Coroutine{}
	c.next, c.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if p := recover(); p != nil && p != any(errExit) {
				onPanic(p)
			}
		}()
		c.yield = yield
		body()
	})
	return c
}

// Resume runs the coroutine until it yields or ends. It reports whether it has yielded.
func (c *Coroutine) Resume() (running bool) {
	_, running = c.next()
	return running
}

// Yield suspends the coroutine until the next Resume. Only its body may call it.
func (c *Coroutine) Yield() {
	if !c.yield(struct{}{}) {
		Exit()
	}
}

// Stop ends a suspended coroutine, whose deferred calls run. The owner must call it unless the coroutine has ended.
func (c *Coroutine) Stop() { c.stop() }

// Exit ends the calling coroutine, whose deferred calls run.
func Exit() { panic(errExit) }
