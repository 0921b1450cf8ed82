package workload

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/actor"
	"github.com/highwater-log/highwater/sim/fault"
)

// script is a role whose operations are sequential code, which blocks for responses and delays. They run on a
// coroutine, and the simulator waits while it runs, so a run stays deterministic.
//
// A response resumes the coroutine at once. Every other wait ends in a step: a call of pump at which the default broker
// is connected, notBefore has passed, and the metadata is fresh if the script uses it. Each operation begins in a step.
type script struct {
	metadata
	c            *Client
	operation    func()      // runs the next operation
	hasMore      func() bool // if set, reports whether operations follow the planned ones
	usesMetadata bool
	clientID     string // of its requests, if not the client's name

	now       Moment
	notBefore event.Time
	active    bool // an operation has begun, or must begin regardless of the plan
	inFlight  bool // the operation waits for a response
	inStep    bool // the operation has not attempted a request since its last step

	brokers map[destination]int // the results of lookups; never iterated
	topicID [16]byte            // from the last lookup of a leader

	coroutine *actor.Coroutine // nil until the first operation
}

func newScript(c *Client, operation func()) *script {
	return &script{c: c, operation: operation, brokers: map[destination]int{}}
}

// newTask returns a script whose only operation is task, for a client without planned operations.
func newTask(c *Client, task func(*script)) *script {
	s := newScript(c, nil)
	s.operation = func() { task(s) }
	s.active = true
	return s
}

func (s *script) done(c *Client) bool {
	return !s.active && c.next == len(c.ops) && (s.hasMore == nil || !s.hasMore())
}

func (s *script) deadline(c *Client) event.Time {
	switch {
	case s.inFlight:
		return event.Never
	case s.usesMetadata && s.needsRefresh(c):
		return max(s.notBefore, s.metadata.deadline())
	case s.active:
		return max(s.notBefore, s.retryAt)
	}
	return max(s.notBefore, s.retryAt, c.pauseUntil)
}

func (s *script) pump(c *Client, m Moment) {
	if s.inFlight || s.done(c) || m.Now < s.notBefore || s.usesMetadata && !s.ensureFresh(c, m) {
		return
	}
	if s.active || m.Now >= c.pauseUntil {
		s.inStep = true
		s.resume(m)
	}
}

// resume runs the coroutine until it waits again.
func (s *script) resume(m Moment) {
	if s.coroutine == nil {
		s.coroutine = actor.New(s.loop, func(p any) { s.c.OnPanic(p) })
		s.c.stops = append(s.c.stops, s.coroutine.Stop)
	}
	s.now = m
	s.coroutine.Resume()
}

func (s *script) loop() {
	for {
		s.active = true
		s.operation()
		s.active = false
		s.wait()
	}
}

// wait blocks until the request in flight ends or, without one, until the next step.
func (s *script) wait() { s.coroutine.Yield() }

// awaitStep waits for the next step, unless the current one is still unused.
func (s *script) awaitStep() {
	if !s.inStep {
		s.wait()
	}
}

// awaitEvent waits for the client's next event, or until limit.
func (s *script) awaitEvent(limit event.Time) {
	s.retryAt = limit
	s.wait()
	s.retryAt = 0
}

// repeatUntil calls try once in each step until it returns true. Unlike do, it lets each attempt build its own request
// and its own entry in the history.
func (s *script) repeatUntil(try func() bool) {
	for !try() {
		s.wait()
	}
}

// backOff delays the next step by the client's retry backoff.
func (s *script) backOff() { s.notBefore = s.c.retryTime(s.now) }

// takeOp returns the next planned operation, and starts the pause of the one after it.
func (s *script) takeOp() *fault.Op {
	op := &s.c.ops[s.c.next]
	s.c.advance(s.now)
	return op
}
