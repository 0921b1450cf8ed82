package faultgen

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

// outcome is the result of one run. The zero value is a pass.
type outcome struct {
	testCase testCase
	place    string // the call stack of the first failure
	message  string // of that failure
	log      string

	activity []ht.Activity
	fired    int        // the number of faults
	idle     []int      // the indexes of the faults of the case that did not fire
	unknown  []ht.Fault // optional faults that name something that never existed in this run
	nameErr  error      // for the first of those
	skipped  bool
	leaked   bool                                       // goroutines were left in the bubble
	reports  []func(message, output, env string) string // one for each cluster of a failed run
	// unfinished is why the run was abandoned, or nil. It is errOutOfTime, or else says what stopped virtual time.
	unfinished error
}

func (o *outcome) failed() bool { return o.place != "" }

// firedCase returns the case without the faults that did not fire, unless that is the failure.
func (o *outcome) firedCase() testCase {
	c := o.testCase
	if strings.Contains(o.message, ht.ErrNotFired.Error()) {
		return c
	}
	c.faults = nil
	for i, f := range o.testCase.faults {
		if !slices.Contains(o.idle, i) {
			c.faults = append(c.faults, f)
		}
	}
	c.faults = withoutUnusedNames(c.faults)
	return c
}

// recorder is the testing.TB of one run. It keeps failures and output from the real test, which would otherwise end
// with the first case that fails.
type recorder struct {
	testing.TB
	ctx context.Context

	mu         sync.Mutex
	log        strings.Builder
	result     outcome // without the log
	cleanups   []func()
	checkClock func() error // nil in real time
}

// run calls f and then the cleanup functions.
func (r *recorder) run(t *testing.T, f func()) {
	ctx, cancel := context.WithCancel(t.Context())
	r.TB, r.ctx = t, ctx
	r.call(f)
	cancel()
	for f := r.nextCleanup(); f != nil; f = r.nextCleanup() {
		r.call(f)
	}
}

// call runs f in a goroutine that FailNow may end.
func (r *recorder) call(f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() {
			if v := recover(); v != nil {
				r.Errorf("panic: %v", v)
				r.Logf("%s", debug.Stack())
			}
		}()
		f()
	}()
	<-done
}

func (r *recorder) nextCleanup() (f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := len(r.cleanups) - 1; n >= 0 {
		f, r.cleanups = r.cleanups[n], r.cleanups[:n]
	}
	return f
}

func (r *recorder) outcome() *outcome {
	r.mu.Lock()
	defer r.mu.Unlock()
	o := r.result
	o.log = r.log.String()
	return &o
}

func (r *recorder) update(change func(*outcome)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.result)
}

// clockError returns why virtual time has stopped, or nil. It must be called once per real second.
func (r *recorder) clockError() error {
	r.mu.Lock()
	check := r.checkClock
	r.mu.Unlock()
	if check == nil {
		return nil
	}
	return check()
}

// WatchClock is called by highwatertest.New.
func (r *recorder) WatchClock(check func() error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.checkClock == nil { // The test may start more clusters in the same bubble.
		r.checkClock = check
	}
}

// DeferReport is called by the cleanup function of highwatertest.New.
func (r *recorder) DeferReport(report func(message, output, env string) string) {
	r.update(func(o *outcome) { o.reports = append(o.reports, report) })
}

// CheckNames notes which of the suspects, and of those of the case, name something that never existed.
func (r *recorder) CheckNames(suspects []ht.Fault, check func(ht.Fault) error) {
	r.update(func(o *outcome) {
		for _, f := range slices.Concat(o.testCase.suspects, suspects) {
			if err := check(f); err != nil {
				o.unknown, o.nameErr = append(o.unknown, f), cmp.Or(o.nameErr, err)
			}
		}
	})
}

func (r *recorder) fail(message string) {
	stack := make([]uintptr, 32)
	r.failAt(fmt.Sprint(stack[:runtime.Callers(0, stack)]), message)
}

func (r *recorder) failAt(place, message string) {
	message = cmp.Or(strings.TrimSuffix(message, "\n"), "the test failed")
	r.Logf("FAIL: %s", message)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.result.place == "" {
		r.result.place, r.result.message = place, message
	}
}

// The remaining methods replace those of testing.TB.

func (r *recorder) Context() context.Context { return r.ctx }

func (r *recorder) Cleanup(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cleanups = append(r.cleanups, f)
}

func (r *recorder) Logf(format string, args ...any) {
	line := strings.TrimSuffix(fmt.Sprintf(format, args...), "\n")
	r.mu.Lock()
	defer r.mu.Unlock()
	r.log.WriteString(line + "\n")
}

func (r *recorder) Failed() bool { return r.outcome().failed() }

func (r *recorder) Skipped() bool { return r.outcome().skipped }

func (r *recorder) SkipNow() {
	r.update(func(o *outcome) { o.skipped = true })
	runtime.Goexit()
}

func (r *recorder) Log(args ...any)                   { r.Logf("%s", fmt.Sprintln(args...)) }
func (r *recorder) Fail()                             { r.fail("") }
func (r *recorder) Error(args ...any)                 { r.fail(fmt.Sprintln(args...)) }
func (r *recorder) Errorf(format string, args ...any) { r.fail(fmt.Sprintf(format, args...)) }
func (r *recorder) FailNow()                          { r.Fail(); runtime.Goexit() }
func (r *recorder) Fatal(args ...any)                 { r.Error(args...); runtime.Goexit() }
func (r *recorder) Fatalf(format string, args ...any) { r.Errorf(format, args...); runtime.Goexit() }
func (r *recorder) Skip(args ...any)                  { r.Log(args...); r.SkipNow() }
func (r *recorder) Skipf(format string, args ...any)  { r.Logf(format, args...); r.SkipNow() }
