package operator

import (
	"context"
	"slices"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/server/admin/process"
	"github.com/highwater-log/highwater/sim/actor"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
)

// proc is a simulated process, and the process.Runtime of its goroutines.
type proc struct {
	operator  *Operator
	pid       int
	ctx       context.Context
	interrupt context.CancelFunc
	rand      *fault.Seq
	command   *Command // what it records
	conns     []*conn
	blocked   []int32 // the nodes of the plan's cluster that it cannot connect to
	exited    bool

	// mishap, unless it is nil, is called when stepsLeft reaches 0.
	mishap    func()
	stepsLeft int
}

// task is a goroutine of a process. Only one runs at a time.
type task struct {
	proc  *proc
	ready func() bool
	*actor.Coroutine
	ended bool
}

// spawn starts a process that ends when main returns.
func (o *Operator) spawn(main func(*proc)) *proc {
	p := &proc{operator: o, pid: len(o.procs) + 1, command: &Command{}}
	p.rand = fault.NewRand(o.plan.Header.Seed, fault.StreamWorkload, 107<<32|uint64(p.pid)).Seq()
	p.ctx, p.interrupt = context.WithCancel(process.With(context.Background(), p))
	o.procs = append(o.procs, p)
	p.Go(func() {
		main(p)
		p.exit()
	})
	return p
}

func (p *proc) exit() {
	p.exited, p.command.Ended = true, p.operator.now
	for _, c := range p.conns {
		c.Close()
	}
	p.conns = nil
}

// step is called before and after each request that a process sends. Once the process has exited, its goroutines
// unwind, and their deferred calls can no longer wait or do I/O.
func (p *proc) step() {
	p.stepsLeft--
	if p.mishap != nil && p.stepsLeft == 0 && !p.exited {
		p.command.Disturbed = true
		p.mishap()
	}
	if p.exited {
		actor.Exit()
	}
}

// Go implements process.Runtime.
func (p *proc) Go(f func()) {
	o := p.operator
	onPanic := func(r any) { o.source.Fail(property.Panic, cluster.DescribePanic(r)) }
	o.tasks = append(o.tasks, &task{proc: p, ready: func() bool { return true }, Coroutine: actor.New(f, onPanic)})
}

// Await implements process.Runtime.
func (p *proc) Await(ready func() bool) {
	if p.exited {
		actor.Exit()
	}
	if ready() {
		return
	}
	t := p.operator.current
	t.ready = ready
	t.Yield()
}

// runTasks resumes tasks until all wait.
func (o *Operator) runTasks() {
	for progress := true; progress; {
		progress = false
		for i := 0; i < len(o.tasks); i++ {
			switch t := o.tasks[i]; {
			case t.proc.exited:
				t.Stop()
				t.ended = true
			case t.ready():
				o.current = t
				running := t.Resume()
				t.ended, progress = !running, true
			}
		}
		o.tasks = slices.DeleteFunc(o.tasks, func(t *task) bool { return t.ended })
	}
}

// Now implements process.Runtime.
func (p *proc) Now() time.Time { return p.operator.wall(p.operator.now) }

// timer is a context with a deadline on the simulated clock.
type timer struct {
	context.Context
	proc   *proc
	at     event.Time
	cancel context.CancelCauseFunc
}

// Deadline implements context.Context.
func (t *timer) Deadline() (time.Time, bool) {
	own := t.proc.operator.wall(t.at)
	if outer, ok := t.Context.Deadline(); ok && outer.Before(own) {
		return outer, true
	}
	return own, true
}

// Err implements context.Context.
func (t *timer) Err() error {
	if t.Context.Err() == nil {
		return nil
	}
	return context.Cause(t.Context)
}

// WithTimeout implements process.Runtime.
func (p *proc) WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	t := &timer{proc: p, at: p.operator.now + max(event.Time(d), event.Microsecond)}
	t.Context, t.cancel = context.WithCancelCause(ctx)
	p.operator.timers = append(p.operator.timers, t)
	return t, func() { t.cancel(nil) }
}

// expireTimers ends the contexts whose time has come.
func (o *Operator) expireTimers() {
	for _, t := range o.timers {
		if t.at <= o.now {
			t.cancel(context.DeadlineExceeded)
		}
	}
}

// nextTimer drops the timers that have ended, and returns the earliest time of the others.
func (o *Operator) nextTimer() event.Time {
	o.timers = slices.DeleteFunc(o.timers, func(t *timer) bool { return t.proc.exited || t.Context.Err() != nil })
	next := event.Never
	for _, t := range o.timers {
		next = min(next, t.at)
	}
	return next
}

// Random implements process.Runtime.
func (p *proc) Random(b []byte) {
	for i := range b {
		b[i] = byte(p.rand.Next())
	}
}

// Self implements process.Runtime.
func (p *proc) Self() process.Identity { return process.Identity{Host: "operator", PID: p.pid} }

// HasExited implements process.Runtime.
func (p *proc) HasExited(pid int) bool { return p.operator.procs[pid-1].exited }
