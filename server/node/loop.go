package node

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/net/peer"
	"github.com/highwater-log/highwater/server/objectstore"
)

// maxTurnEvents limits the events in one turn. The group commit starts when the turn ends, so a long turn delays its
// first requests.
const maxTurnEvents = 128

// minReadTurn is how long the loop may process completed reads before it looks for other events. A replay completes
// dozens of reads at once, and a write waits for such a turn at each of its steps.
const minReadTurn = 250 * event.Microsecond

// stateMachine is what a loop drives, normally a broker worker.
type stateMachine interface {
	Step(ev *event.Event, out *event.Buf)
	NextDeadline() event.Time
	Ready() bool
}

// disk executes disk effects and queues their completions. It may defer submitted effects until Flush, at the end of
// the turn, so that one system call starts them all.
type disk interface {
	Submit(e *event.Effect)
	Flush()
}

// requestSender sends requests to other brokers without blocking.
type requestSender interface {
	Send(e *event.Effect)
}

// releaser takes back buffers that the state machine has finished with.
type releaser interface {
	Release(b *event.Buffer)
}

// loop is one worker's event loop. ownerMu guards its fields, except queue, timer and the shared objects, which
// synchronize themselves. The loop goroutine holds ownerMu unless it is asleep, when an inline turn may take it.
type loop struct {
	ownerMu      sync.Mutex
	worker       int
	machine      stateMachine
	disk         disk
	buffers      releaser
	clients      *connGroup // this worker's connections
	queue        *queue
	loops        []*loop // all loops, indexed by worker
	brokers      requestSender
	objects      *objectstore.Executor
	responsePool peer.Memory // buffers of responses from other brokers
	trace        *trace
	clock        clock
	state        *runState
	timer        *time.Timer
	stats        loopStats
	writes       writeTracker
	audit        auditLog
	onPanic      func()                         // deferred by the goroutines of tasks
	afterStep    func()                         // runs before the effects of a step; may be nil
	currentImage func() *metadata.Image         // may be nil
	image        atomic.Pointer[metadata.Image] // as of the last turn, for other goroutines
	revocations  *revocations                   // nil except in worker 0
	clockDoubt   func() event.ClockDoubt        // may be nil
	behindMs     atomic.Int64                   // of clockDoubt, likewise for other goroutines

	done    []event.Event // disk completions being processed
	reads   []event.Event // completed reads being processed
	taken   []event.Event // other events being processed
	wakeAt  event.Time    // when the timer fires
	inline  inlineTurn
	out     event.Buf
	outbox  [][]event.Event // this turn's messages, by destination worker
	isReady bool
}

// run drives the state machine until the broker halts. It returns with ownerMu held, so that no inline turn can step
// a halted worker.
func (l *loop) run() {
	l.timer = time.NewTimer(time.Hour)
	defer l.timer.Stop()
	l.ownerMu.Lock()
	l.outbox = make([][]event.Event, len(l.loops))
	l.turn([]event.Event{{Kind: event.KindStart}})
	for !l.state.isHalted() {
		l.waitForWork()
		l.inline.ranLast = false
		if !l.drainQueue() {
			l.turn(nil) // a deadline passed, or stats are due
		}
	}
}

// drainQueue processes the queued events and reports whether there were any.
func (l *loop) drainQueue() bool {
	began, _ := l.clock.read()
	any := l.drainCompletions()
	l.taken = l.queue.take(l.taken)
	for turn := range slices.Chunk(l.taken, maxTurnEvents) {
		l.turn(turn)
		l.drainCompletions()
	}
	anyReads := l.processReads(began)
	return any || anyReads || len(l.taken) > 0
}

// processReads runs one turn of completed reads, and reports whether there were any. They get as much time as the other
// events have taken since began, so that neither can starve the other.
func (l *loop) processReads(began event.Time) bool {
	l.reads = l.queue.takeReads(l.reads)
	if len(l.reads) == 0 {
		return false
	}
	now, _ := l.clock.read()
	stepped := l.turnUntil(l.reads, now+max(now-began, minReadTurn))
	l.queue.putBackReads(l.reads[stepped:])
	return true
}

// drainCompletions processes queued disk completions in their own turn, ahead of queued requests, and reports whether
// there were any.
func (l *loop) drainCompletions() bool {
	l.done = l.queue.takeCompletions(l.done)
	if len(l.done) > 0 {
		l.turn(l.done)
	}
	return len(l.done) > 0
}

// waitForWork blocks until events are queued, a deadline passes or the broker halts. It releases ownerMu while
// asleep.
func (l *loop) waitForWork() {
	for !l.queue.hasEvents() {
		if !l.armTimer() {
			return
		}
		l.ownerMu.Unlock()
		woken := l.sleep()
		l.ownerMu.Lock()
		if !woken {
			return
		}
	}
}

// nextDeadline returns when the loop must turn even without events.
func (l *loop) nextDeadline() event.Time {
	return min(l.machine.NextDeadline(), l.stats.nextDeadline())
}

// armTimer sets the timer to the next deadline. It returns false if the deadline has already passed.
func (l *loop) armTimer() bool {
	l.wakeAt = l.nextDeadline()
	now, _ := l.clock.read()
	if l.wakeAt <= now {
		return false
	}
	l.timer.Reset(time.Duration(l.wakeAt - now))
	return true
}

// sleep blocks until the timer fires, the broker halts or the queue wakes the loop. It returns true in the last case.
func (l *loop) sleep() (woken bool) {
	select {
	case <-l.queue.wake:
		return true
	case <-l.timer.C:
	case <-l.state.halt:
	}
	return false
}

// turn steps the state machine through events, followed by a Tick if one is due.
func (l *loop) turn(events []event.Event) { l.turnUntil(events, event.Never) }

// turnUntil is like turn, but the first event that begins after deadline is the last. It returns how many events it has
// consumed.
func (l *loop) turnUntil(events []event.Event, deadline event.Time) int {
	if l.state.isHalted() {
		return len(events)
	}
	now, wall := l.clock.read()
	tick := l.machine.NextDeadline() <= now
	for i := 0; i < len(events); i++ {
		if l.hasPassed(deadline) {
			events = events[:i+1]
		}
		ev := &events[i]
		ev.Now, ev.Wall, ev.More = now, wall, tick || i+1 < len(events)
		if ev.Kind == event.KindIODone {
			l.writes.complete(ev.IO, now, l.stats.counters)
		}
		l.step(ev)
		if ev.Kind == event.KindResponse && ev.Data != nil {
			l.responsePool.Give(ev.Data)
		}
	}
	if tick {
		l.step(&event.Event{Kind: event.KindTick, Now: now, Wall: wall})
	}
	l.disk.Flush()
	l.writes.markStarted(l.clock)
	l.publishImage()
	l.flushOutbox()
	l.flushReplies()
	if !l.isReady && l.machine.Ready() {
		l.isReady, l.stats.current.Ready = true, true
		l.stats.publish(now) // stats must be visible before readiness is
		l.state.markReady()
	}
	l.stats.recordTurn(now, len(events))
	return len(events)
}

func (l *loop) hasPassed(deadline event.Time) bool {
	if deadline == event.Never {
		return false
	}
	now, _ := l.clock.read()
	return now >= deadline
}

// publishImage shares the worker's image and clock. It precedes the turn's messages and replies, so that a changed
// password is in effect on this broker before the change is acknowledged.
func (l *loop) publishImage() {
	if l.currentImage != nil && l.currentImage() != l.image.Load() {
		if l.revocations != nil {
			l.revocations.apply(l.currentImage())
		}
		l.image.Store(l.currentImage())
	}
	if l.clockDoubt != nil {
		l.behindMs.Store(l.clockDoubt().BehindMs)
	}
}

// flushOutbox delivers this turn's messages to other workers. Batching costs one lock and at most one wake-up per
// destination.
func (l *loop) flushOutbox() {
	for to, events := range l.outbox {
		if len(events) > 0 {
			l.sendTo(l.loops[to], events)
			clear(events) // the receiver now owns the bodies
			l.outbox[to] = events[:0]
		}
	}
}

func (l *loop) step(ev *event.Event) {
	l.trace.addEvent(ev)
	l.out.Reset()
	l.machine.Step(ev, &l.out)
	if l.afterStep != nil {
		l.afterStep()
	}
	for _, entry := range l.out.Audits() {
		l.audit.write(ev.Now, entry)
	}
	effects := l.out.Effects()
	for i := range effects {
		l.trace.addEffect(&effects[i])
		l.execute(&effects[i])
	}
}

func (l *loop) execute(e *event.Effect) {
	switch e.Op {
	case event.OpReply:
		l.clients.reply(e.RequestID, e.Body)
	case event.OpSendRequest:
		l.brokers.Send(e)
	case event.OpObject:
		l.objects.Submit(e.Body.(*event.ObjectRequest))
	case event.OpRunTask:
		l.runTask(e.Body.(*event.Task))
	case event.OpCloseConn:
		l.clients.close(e.RequestID.Conn, e.Text)
	case event.OpHalt:
		l.state.haltAll(&Halted{Code: e.Halt, Text: e.Text})
	case event.OpSendMachine:
		to := broker.WorkerOf(e.Machine)
		if to == l.worker || to >= len(l.outbox) {
			invariant.Violated("SH-1: worker %d emitted a cross-worker message to %s, which is not on another worker",
				l.worker, e.Machine)
		}
		l.outbox[to] = append(l.outbox[to], event.Event{
			Kind: event.KindMessage, To: e.Machine, From: e.From, RequestID: e.RequestID, Body: e.Body,
		})
	case event.OpRelease:
		l.buffers.Release(e.Memory)
	case event.OpNone:
		invariant.Violated("SH-1: the I/O layer cannot execute effect %s", e)
	default:
		l.writes.add(e)
		l.disk.Submit(e)
	}
}
