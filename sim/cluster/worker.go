package cluster

import (
	"slices"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
)

// worker simulates the thread that runs one broker worker: its inbox, its turns (event-loop iterations), its timer
// and its messages to other workers.
//
//	turn --> Step --> effects --> message --FIFO pipe, random delay--> inbox of another worker
type worker struct {
	n            *node
	index        int
	machine      stateMachine
	inbox        []event.Event
	head         int         // index of the next event in inbox
	event        event.Event // the event being applied
	turnDue      bool
	midTurn      bool       // more events of the current turn follow
	deadline     event.Time // NextDeadline after the last turn
	tickDueAt    event.Time // event.Never if no tick is scheduled
	busyAt       event.Time // of the last disk completion or request of a client
	freeAt       event.Time // when the steps so far have had their CPU time
	pausedUntil  event.Time
	turnTime     fault.Rand
	turns        uint64
	turnDelay    event.Time // maximum scheduling delay of a turn
	pipes        []pipe     // indexed by receiving worker
	messageRand  fault.Rand
	messagesSent uint64
	tasks        []*event.Task // in flight
	idle         idleSteps
	emptyTicks   int // ticks since the last effect, while a deadline has stayed due
}

// pipe carries messages from one worker to another.
type pipe struct {
	inFlight []event.Event
	last     event.Time // arrival time of the newest message
}

// defaultTurnDelay is the maximum scheduling delay of a turn, except on slow workers.
const defaultTurnDelay = 20 * event.Microsecond

// stateMachine is a broker worker, or the resharding that runs before the broker starts.
type stateMachine interface {
	Step(ev *event.Event, out *event.Buf)
	NextDeadline() event.Time
}

func newWorker(n *node, index, workers int, machine stateMachine, randKey uint64) *worker {
	seed := n.cl.cfg.Seed
	w := &worker{n: n, index: index, machine: machine, tickDueAt: event.Never, turnDelay: defaultTurnDelay}
	if workers > 1 {
		w.pipes = make([]pipe, workers)
		w.messageRand = fault.NewRand(seed, fault.StreamMessage, rand.Mix2(randKey, uint64(index)))
		if draw := w.messageRand.At(0); draw%4 == 0 && n.cl.cfg.StarvedWorkers {
			w.turnDelay *= event.Time(1 + draw>>8%50)
		}
	}
	if index > 0 {
		randKey = rand.Mix2(randKey, uint64(index))
	}
	w.turnTime = fault.NewRand(seed, fault.StreamTurn, randKey)
	return w
}

// push adds an event to the inbox and schedules a turn.
func (w *worker) push(ev event.Event) {
	if !w.n.up {
		return
	}
	w.inbox = append(w.inbox, ev)
	if ev.Kind == event.KindIODone || ev.Client != nil {
		w.busyAt = w.n.cl.now
	}
	if !w.turnDue {
		w.turnDue = true
		w.turns++
		wait := event.Time(w.turnTime.At(w.turns) % uint64(w.turnDelay))
		w.schedule(dueTurn, max(w.n.cl.now, w.freeAt)+wait, uint64(w.index))
	}
}

func (w *worker) schedule(k kind, at event.Time, b uint64) {
	w.n.cl.schedule(item{at: at, kind: k, a: uint64(w.n.incarnation), b: b, node: w.n})
}

// runTurn applies up to Config.Turn events from the inbox, all with the same clock reading.
func (w *worker) runTurn() {
	n := w.n
	if n.host != nil {
		w.freeAt = max(w.freeAt, n.host.CPU.ReadyAt())
	}
	if n.cl.now < w.freeAt { // This turn was scheduled before the latest step.
		w.schedule(dueTurn, w.freeAt, uint64(w.index))
		return
	}
	w.turnDue = false
	count := min(len(w.inbox)-w.head, max(1, n.cl.cfg.Turn))
	for i := range count {
		w.event = w.inbox[w.head]
		w.inbox[w.head] = event.Event{}
		w.head++
		w.event.More = i+1 < count
		if !w.apply(&w.event) {
			return
		}
		n.cl.event++
	}
	if w.head == len(w.inbox) {
		w.inbox, w.head = w.inbox[:0], 0
	} else if !w.turnDue {
		w.turnDue = true
		w.schedule(dueTurn, max(n.cl.now, w.freeAt)+event.Microsecond, uint64(w.index))
	}
	w.scheduleTick()
}

// scheduleTick schedules a tick for the state machine's next deadline. Timers fire up to 1 ms late. An early tick
// exposes work that is due but missing from the deadline (complete-deadline).
func (w *worker) scheduleTick() {
	d := w.machine.NextDeadline()
	w.deadline = d
	if d == event.Never {
		return
	}
	n := w.n
	w.checkBusyLoop()
	w.turns++
	late := event.Time(w.turnTime.At(w.turns) % uint64(event.Millisecond))
	at := max(n.cl.now+event.Microsecond, n.clock.simulatedTime(d)) + late
	if early := at - late - 2*w.turnDelay; n.cl.cfg.EarlyTicks && late%16 == 0 && early > n.cl.now {
		at = early
	}
	if n.cl.cfg.CoalescedTicks && at > w.busyAt+idleAfter {
		at = n.idleTickAt(at)
	}
	w.tickBy(at)
}

// followDrift brings a scheduled tick forward if the node's clock now reaches the deadline sooner.
func (w *worker) followDrift() {
	n := w.n
	if w.tickDueAt == event.Never || w.deadline == event.Never {
		return
	}
	at := max(n.cl.now+event.Microsecond, n.clock.simulatedTime(w.deadline))
	if at < w.tickDueAt {
		n.cl.Hit("world/drift-moved-a-timer")
		w.tickBy(at)
	}
}

// tickBy schedules a tick at the given simulated time, unless one is due earlier.
func (w *worker) tickBy(at event.Time) {
	if at < w.tickDueAt {
		w.tickDueAt = at
		w.schedule(dueTick, at, uint64(w.index))
	}
}

// With Config.CoalescedTicks, a worker that has been idle for idleAfter rounds its timers up to a multiple of idleGrid,
// as an operating system does to save power. Its long polls and heartbeats then share their steps, which halves the
// cost of idle time.
const (
	idleAfter = 50 * event.Millisecond
	idleGrid  = 100 * event.Millisecond
)

// idleTickAt rounds the time of a tick up. Each node has its own phase, so that elections are not tied.
func (n *node) idleTickAt(at event.Time) event.Time {
	phase := idleGrid * event.Time(n.id) / event.Time(len(n.cl.nodes))
	return (at-phase+idleGrid-1)/idleGrid*idleGrid + phase
}

func (w *worker) onTick(at event.Time) {
	if at != w.tickDueAt {
		return
	}
	w.tickDueAt = event.Never
	if w.n.cl.cfg.CoalescedTicks && w.n.now() < w.deadline {
		w.scheduleTick() // The deadline has moved.
		return
	}
	w.push(event.Event{Kind: event.KindTick})
}

// sendMessage sends a message to another worker, in FIFO order. It reports whether the process is still running.
func (w *worker) sendMessage(e *event.Effect) bool {
	n := w.n
	to := broker.WorkerOf(e.Machine)
	here := fault.Occurrence{Point: fault.AtMessage, Op: e.Op}
	if n.faultPoint(here) {
		return false
	}
	w.messagesSent++
	p := &w.pipes[to]
	p.last = max(p.last+1, n.cl.now+event.Time(w.messageRand.At(w.messagesSent)%uint64(n.cl.cfg.MessageDelay+1)))
	p.inFlight = append(p.inFlight, event.Event{
		Kind: event.KindMessage, To: e.Machine, From: e.From, RequestID: e.RequestID, Body: e.Body,
	})
	w.schedule(dueMessage, p.last, uint64(w.index)<<8|uint64(to))
	return true
}

// deliverMessage delivers the oldest message in the pipe between two workers.
func (n *node) deliverMessage(from, to uint64) {
	p := &n.workers[from].pipes[to]
	ev := p.inFlight[0]
	p.inFlight = slices.Delete(p.inFlight, 0, 1)
	if n.faultPoint(fault.Occurrence{Point: fault.AtMessage, Op: event.OpSendMachine}) {
		return
	}
	n.workers[to].push(ev)
}

// checkEarlyTick reports work that only an unrelated event would have triggered.
func (w *worker) checkEarlyTick(ev *event.Event, effects []event.Effect) {
	w.n.cl.Count(property.CompleteDeadline)
	if len(effects) == 0 {
		return
	}
	e := &effects[0]
	w.n.cl.Failf(property.CompleteDeadline,
		"broker %d, worker %d: a tick %d us before the deadline caused %s (%T, %s), expected no effect", w.n.id,
		w.index, (w.deadline-ev.Now)/event.Microsecond, e.Op, e.Body, e.File.Path())
}

// maxEmptyTicks is far more ticks than any work needs that a worker divides among ticks without an effect.
const maxEmptyTicks = 200

// checkBusyLoop reports a deadline that stays due although its ticks do nothing. The server would spin on it. Other
// events do not count, because after a pause the tick waits behind any number of them.
func (w *worker) checkBusyLoop() {
	if w.deadline > w.n.now() {
		w.emptyTicks = 0
		return
	}
	w.n.cl.Count(property.BusyLoop)
	if w.emptyTicks >= maxEmptyTicks {
		w.n.cl.Failf(property.BusyLoop,
			"broker %d, worker %d: a deadline is still due after %d ticks without an effect",
			w.n.id, w.index, maxEmptyTicks)
	}
}
