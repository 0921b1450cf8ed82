package faultgen

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

const (
	// defaultConcurrency lets 100 cases in real time, which mostly wait, end within the default timeout of go test.
	defaultConcurrency = 50
	// startInterval separates the starts of concurrent runs, which is when they need the most CPU time.
	startInterval = 100 * time.Millisecond
	// reportTime is how long before the timeout of go test a search ends. That timeout would discard its findings.
	reportTime = 10 * time.Second
	// drainTime is the virtual time that the goroutines of closed clients get to return.
	drainTime = time.Minute
)

var errOutOfTime = errors.New("the -timeout of go test is about to expire: raise it, or lower -rapid.checks")

func (s *search) isOutOfTime() bool { return !s.deadline.IsZero() && time.Now().After(s.deadline) }

// runCases runs up to n cases until one fails, and returns their outcomes in order. If virtual time stops, the search
// changes to real time. It repeats that case, because the cause may be a deadlock of the application.
func (s *search) runCases(n int, draw func(i int) testCase) []*outcome {
	ends := func(o *outcome) bool { return o.failed() || o.unfinished != nil }
	outcomes := s.runUntil(n, draw, ends)
	last := len(outcomes) - 1
	if last < 0 || outcomes[last].unfinished == nil || outcomes[last].failed() || s.isOutOfTime() {
		return outcomes
	}
	s.concurrency = defaultConcurrency
	s.t.Logf("faultgen: %v, so the search continues in real time, with up to %d cases at once",
		outcomes[last].unfinished, s.concurrency)
	return append(outcomes[:last], s.runUntil(n-last, func(i int) testCase { return draw(last + i) }, ends)...)
}

// runUntil starts up to n cases in order, and no more once an outcome satisfies ends. It waits for those that it has
// started, and returns their outcomes.
func (s *search) runUntil(n int, draw func(i int) testCase, ends func(*outcome) bool) (outcomes []*outcome) {
	var running sync.WaitGroup
	var ended atomic.Bool
	slots := make(chan struct{}, max(1, s.concurrency))
	for i := range n {
		if i > 0 && s.concurrency > 1 && !s.isOutOfTime() {
			time.Sleep(startInterval)
		}
		slots <- struct{}{}
		if ended.Load() {
			break
		}
		c, o := draw(i), new(outcome)
		outcomes = append(outcomes, o)
		running.Go(func() {
			*o = *s.run(c)
			if ends(o) {
				ended.Store(true)
			}
			<-slots
		})
	}
	running.Wait()
	return outcomes
}

// threadOwner is held by the run that has limited the process to one thread.
var threadOwner sync.Mutex

// useOneThread makes the process run one goroutine at a time, until the caller calls restore. With more threads, the
// goroutines of a client that wake at the same instant race, for example for the next broker to ask. On one thread,
// they run in the order in which they woke, unless the runtime preempts one.
func useOneThread() (restore func()) {
	threadOwner.Lock()
	threads := runtime.GOMAXPROCS(1)
	return func() {
		runtime.GOMAXPROCS(threads)
		threadOwner.Unlock()
	}
}

// run runs one case. It abandons the run if virtual time stops or the search is out of time, because Go can neither
// end goroutines nor wake those of a bubble from outside.
func (s *search) run(c testCase) *outcome {
	c.realTime = s.concurrency > 0
	if !c.realTime {
		defer useOneThread()()
	}
	if s.isOutOfTime() {
		return &outcome{testCase: c, unfinished: errOutOfTime}
	}
	r, done := &recorder{result: outcome{testCase: c}}, make(chan struct{})
	go func() {
		defer close(done)
		if c.realTime {
			s.execute(s.t, r, c)
		} else {
			s.executeInBubble(r, c)
		}
	}()
	var err error
	for err == nil {
		select {
		case <-done:
			return r.outcome()
		case <-time.After(time.Second):
		}
		err = r.clockError()
		if s.isOutOfTime() {
			err = errOutOfTime
		}
	}
	o := r.outcome()
	o.unfinished = err
	return o
}

func (s *search) executeInBubble(r *recorder, c testCase) {
	var returned atomic.Bool
	defer func() {
		switch v := recover(); { // synctest panics if the goroutines of a bubble never end
		case v == nil:
		case returned.Load():
			r.update(func(o *outcome) { o.leaked = true })
		default:
			r.failAt("bubble", fmt.Sprint(v))
		}
	}()
	synctest.Test(s.t, func(t *testing.T) {
		s.execute(t, r, c)
		time.Sleep(drainTime)
		returned.Store(true)
	})
}

func (s *search) execute(t *testing.T, r *recorder, c testCase) {
	r.run(t, func() {
		cfg := s.cfg
		cfg.Seed = c.seed
		cluster := ht.New(r, cfg)
		cluster.Inject(c.faults...)
		r.Cleanup(func() { r.noteFaults(cluster.Faults()) }) // also if the test calls FailNow
		s.test(r, cluster)
		activity := cluster.Activity()
		r.update(func(o *outcome) { o.activity = activity })
	})
}

// noteFaults records which faults have fired. Those of the case come first, and the test may have injected more.
func (r *recorder) noteFaults(statuses []ht.FaultStatus) {
	r.update(func(o *outcome) {
		for i, f := range statuses {
			switch {
			case f.State == ht.Pending, f.State == ht.Skipped:
				if i < len(o.testCase.faults) && f.Fault == o.testCase.faults[i] {
					o.idle = append(o.idle, i)
				}
			case !strings.HasPrefix(f.Fault.String(), ht.Heal().String()):
				o.fired++
			}
		}
	})
}
