package world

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
	emptyTicks   int // turns in a row that have had no effect and have left a deadline due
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
	seed := n.w.plan.Header.Seed
	c := &worker{n: n, index: index, machine: machine, tickDueAt: event.Never, turnDelay: defaultTurnDelay}
	if workers > 1 {
		c.pipes = make([]pipe, workers)
		c.messageRand = fault.NewRand(seed, fault.StreamMessage, rand.Mix2(randKey, uint64(index)))
		if draw := c.messageRand.At(0); draw%4 == 0 && !n.w.isBenchmark() { // simulate a thread starved of CPU
			c.turnDelay *= event.Time(1 + draw>>8%50)
		}
	}
	if index > 0 {
		randKey = rand.Mix2(randKey, uint64(index))
	}
	c.turnTime = fault.NewRand(seed, fault.StreamTurn, randKey)
	return c
}

// push adds an event to the inbox and schedules a turn.
func (c *worker) push(ev event.Event) {
	if !c.n.up {
		return
	}
	c.inbox = append(c.inbox, ev)
	if ev.Kind == event.KindIODone || ev.Client != nil {
		c.busyAt = c.n.w.now
	}
	if !c.turnDue {
		c.turnDue = true
		c.turns++
		wait := event.Time(c.turnTime.At(c.turns) % uint64(c.turnDelay))
		c.schedule(dueTurn, max(c.n.w.now, c.freeAt)+wait, uint64(c.index))
	}
}

func (c *worker) schedule(k kind, at event.Time, b uint64) {
	c.n.w.schedule(item{at: at, kind: k, a: uint64(c.n.incarnation), b: b, node: c.n})
}

// runTurn applies up to Header.Turn events from the inbox, all with the same clock reading.
func (c *worker) runTurn() {
	n := c.n
	if n.w.now < c.freeAt { // The previous turn has scheduled this one before its last step.
		c.schedule(dueTurn, c.freeAt, uint64(c.index))
		return
	}
	c.turnDue = false
	count := min(len(c.inbox)-c.head, max(1, n.w.plan.Header.Turn))
	for i := range count {
		c.event = c.inbox[c.head]
		c.inbox[c.head] = event.Event{}
		c.head++
		c.event.More = i+1 < count
		if !c.apply(&c.event) {
			return
		}
		n.w.event++
	}
	if c.head == len(c.inbox) {
		c.inbox, c.head = c.inbox[:0], 0
	} else if !c.turnDue {
		c.turnDue = true
		c.schedule(dueTurn, max(n.w.now, c.freeAt)+event.Microsecond, uint64(c.index))
	}
	c.scheduleTick()
}

// scheduleTick schedules a tick for the state machine's next deadline. Timers fire up to 1 ms late. An early tick
// exposes work that is due but missing from the deadline (complete-deadline).
func (c *worker) scheduleTick() {
	d := c.machine.NextDeadline()
	c.deadline = d
	if d == event.Never {
		return
	}
	n := c.n
	c.checkBusyLoop()
	c.turns++
	late := event.Time(c.turnTime.At(c.turns) % uint64(event.Millisecond))
	at := max(n.w.now+event.Microsecond, n.clock.worldTime(d)) + late
	if early := at - late - 2*c.turnDelay; n.w.plan.Header.EarlyTicks && late%16 == 0 && early > n.w.now {
		at = early
	}
	if n.w.servesApplications() && at > c.busyAt+idleAfter {
		at = n.idleTickAt(at)
	}
	if at < c.tickDueAt {
		c.tickDueAt = at
		c.schedule(dueTick, at, uint64(c.index))
	}
}

func (c *worker) onTick(at event.Time) {
	if at != c.tickDueAt {
		return
	}
	c.tickDueAt = event.Never
	if c.n.w.servesApplications() && c.n.now() < c.deadline {
		c.scheduleTick() // the deadline has moved, and only a planned run has a use for early ticks
		return
	}
	c.push(event.Event{Kind: event.KindTick})
}

// sendMessage sends a message to another worker, in FIFO order. It reports whether the process is still running.
func (c *worker) sendMessage(e *event.Effect) bool {
	n := c.n
	to := broker.WorkerOf(e.Machine)
	here := fault.Occurrence{Point: fault.AtMessage, Op: e.Op}
	if n.faultPoint(here) {
		return false
	}
	c.messagesSent++
	p := &c.pipes[to]
	p.last = max(p.last+1, n.w.now+event.Time(c.messageRand.At(c.messagesSent)%uint64(n.w.plan.Header.MessageDelay+1)))
	p.inFlight = append(p.inFlight, event.Event{
		Kind: event.KindMessage, To: e.Machine, From: e.From, RequestID: e.RequestID, Body: e.Body,
	})
	c.schedule(dueMessage, p.last, uint64(c.index)<<8|uint64(to))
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

// failEarlyTick reports work that only an unrelated event would have triggered.
func (c *worker) failEarlyTick(ev *event.Event, e *event.Effect) {
	c.n.w.Failf(property.CompleteDeadline,
		"broker %d, worker %d: a tick %d us before the deadline caused %s (%T, %s), expected no effect", c.n.id,
		c.index, (c.deadline-ev.Now)/event.Microsecond, e.Op, e.Body, e.File.Path())
}

// maxEmptyTicks is far more turns than any work needs that a worker divides among turns without an effect.
const maxEmptyTicks = 200

// checkBusyLoop reports a deadline that stays due although its ticks do nothing. The server would spin on it.
func (c *worker) checkBusyLoop() {
	if c.deadline > c.n.now() {
		c.emptyTicks = 0
		return
	}
	c.emptyTicks++
	if c.emptyTicks == maxEmptyTicks {
		c.n.w.Failf(property.BusyLoop, "broker %d, worker %d: a deadline is still due after %d turns without an effect",
			c.n.id, c.index, maxEmptyTicks)
	}
}
