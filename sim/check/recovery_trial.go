package check

import (
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/disk"
)

// maxTrialSteps is the number of steps after which a trial is considered stuck.
const maxTrialSteps = 100_000

// trial runs a broker on a disk copy, outside the cluster. Disk operations take no time, and timers fire only when the
// broker is otherwise idle. Messages between workers are delivered before anything else: in order for each pair of
// workers, and in random order across pairs.
type trial struct {
	disk     *disk.Disk
	cfg      broker.Config
	broker   *broker.Broker
	reshard  *broker.Reshard // runs before the broker if the shard count changed
	order    uint64          // seed for the completion order; 0 for FIFO
	now      event.Time
	wall     int64
	out      event.Buf
	messages []event.Event // in flight between workers, in send order
	// recoveredEnds has the end offset of each log when the broker became ready. It is never iterated.
	recoveredEnds map[event.TP]int64

	steps      int
	done       int // completed disk operations
	requestSeq uint64
	response   event.Body // to the latest request
	halted     string     // halt reason; "" while running
	torn       bool       // recovery discarded a batch whose direct write was torn
	violation  violation  // failed assertion in the broker or the disk
}

// newTrial returns an unstarted broker that takes ownership of d.
func newTrial(d *disk.Disk, cfg broker.Config, wall int64, order uint64) *trial {
	t := &trial{disk: d, cfg: cfg, wall: wall, order: order, now: event.Second}
	t.out.Probing = true
	b, err := broker.New(cfg)
	if err != nil {
		t.halted = err.Error()
	}
	t.broker = b
	return t
}

// runReshard runs any pending change of the shard count, up to the given number of disk operations. It reports
// whether the broker can be started.
func (t *trial) runReshard(operations int) bool {
	for t.running() {
		hard := cluster.MetadataHardState(t.disk)
		if !broker.NeedsReshard(hard, len(t.cfg.Shards)) {
			return true
		}
		m, err := broker.NewReshard(t.cfg, hard)
		if err != nil {
			t.halted = err.Error()
			return false
		}
		t.reshard = m
		for t.step(0, &event.Event{Kind: event.KindStart}); t.running() && t.reshard != nil; t.advance() {
			if t.done == operations {
				return false
			}
		}
	}
	return false
}

// start runs recovery until the broker is ready or has completed the given number of disk operations (negative for no
// limit). It reports whether the broker is ready.
func (t *trial) start(operations int) bool {
	if !t.runReshard(operations) {
		return false
	}
	for i := 0; t.running() && i < len(t.broker.Workers()); i++ {
		t.step(i, &event.Event{Kind: event.KindStart})
	}
	for t.running() && !t.broker.Ready() && t.done != operations {
		t.advance()
	}
	if !t.running() || !t.broker.Ready() {
		return false
	}
	t.recoveredEnds = t.logEnds()
	t.checkNothingAppended()
	return t.running()
}

// checkNothingAppended checks that the logs of a broker that has just become ready hold only recovered records, which
// are durable (WAL10). A coordinator starts at its worker's first image, and advance delivers those images before it
// completes another disk operation. A record that a coordinator had appended would therefore not be durable yet.
func (t *trial) checkNothingAppended() {
	for i := range t.broker.Workers() {
		for held := range t.broker.Shard(i).Replicas() {
			if flushed, end := held.Log.Flushed(), held.Log.End(); flushed < end {
				t.violation = violated(property.RepeatableRecovery,
					"%s ends at %d when the broker becomes ready, expected only the recovered records below %d",
					held.TP, end, flushed)
			}
		}
	}
}

// logEnds returns the end offset of each log.
func (t *trial) logEnds() map[event.TP]int64 {
	ends := map[event.TP]int64{}
	for i := range t.broker.Workers() {
		for held := range t.broker.Shard(i).Replicas() {
			ends[held.TP] = held.Log.End()
		}
	}
	return ends
}

func (t *trial) running() bool { return t.halted == "" && t.violation == (violation{}) }

// roundTrip sends a request and returns the response, or nil if the broker halts first.
func (t *trial) roundTrip(body event.Body) event.Body {
	t.requestSeq++
	t.response = nil
	t.step(1%len(t.broker.Workers()), &event.Event{
		Kind: event.KindRequest, RequestID: event.RequestID{Conn: 1, Seq: t.requestSeq}, Body: body,
	})
	for t.running() && t.response == nil {
		t.advance()
	}
	return t.response
}

// advance delivers one message, disk completion or timer.
func (t *trial) advance() {
	if len(t.messages) > 0 {
		t.deliver()
		return
	}
	if n := t.disk.Pending(); n > 0 {
		at := 0
		if t.order != 0 {
			at = int(rand.Mix2(t.order, uint64(t.done)) % uint64(n))
		}
		io, _ := t.disk.PendingIO(at)
		var ev event.Event
		t.disk.Complete(io, &ev)
		t.done++
		t.step(broker.WorkerOf(io.Machine()), &ev)
		return
	}
	next, at := 0, event.Never
	if t.reshard != nil {
		at = t.reshard.NextDeadline()
	} else {
		for i, c := range t.broker.Workers() {
			if d := c.NextDeadline(); d < at {
				next, at = i, d
			}
		}
	}
	if at == event.Never {
		t.halted = "broker is stuck: work is unfinished, but no I/O, message or timer is pending"
		return
	}
	t.now = max(t.now, at)
	t.step(next, &event.Event{Kind: event.KindTick})
}

// deliver delivers the oldest message of a random pair of workers.
func (t *trial) deliver() {
	at := 0
	if t.order != 0 {
		at = int(rand.Mix2(t.order, uint64(t.steps)) % uint64(len(t.messages)))
	}
	pair := func(ev *event.Event) [2]int { return [2]int{broker.WorkerOf(ev.From), broker.WorkerOf(ev.To)} }
	for i := range t.messages[:at] {
		if pair(&t.messages[i]) == pair(&t.messages[at]) {
			at = i
			break
		}
	}
	ev := t.messages[at]
	t.messages = slices.Delete(t.messages, at, at+1)
	t.step(broker.WorkerOf(ev.To), &ev)
}

// step applies one event to a worker. A panic ends only the trial and is recorded as its violation.
func (t *trial) step(worker int, ev *event.Event) {
	defer func() {
		if r := recover(); r != nil {
			t.violation = violationFromPanic(r)
		}
	}()
	t.steps++
	if t.steps > maxTrialSteps {
		t.halted = "broker did not finish within the step limit"
		return
	}
	t.now += event.Microsecond
	ev.Now, ev.Wall = t.now, t.wall
	t.out.Reset()
	if t.reshard != nil {
		t.reshard.Step(ev, &t.out)
	} else {
		t.broker.Workers()[worker].Step(ev, &t.out)
	}
	t.torn = t.torn || slices.Contains(t.out.Probes(), "store/direct-torn")
	effects := t.out.Effects()
	for i := range effects {
		t.execute(&effects[i])
	}
}

func (t *trial) execute(e *event.Effect) {
	switch e.Op {
	case event.OpReply:
		if e.RequestID.Seq == t.requestSeq {
			t.response = e.Body
		}
	case event.OpRelease: // left to the garbage collector, because responses are read later
	case event.OpHalt:
		if t.reshard != nil && e.Halt == event.HaltClean {
			t.reshard = nil
			return
		}
		t.halted = e.Halt.String() + ": " + e.Text
	case event.OpSendMachine:
		t.messages = append(t.messages, event.Event{
			Kind: event.KindMessage, To: e.Machine, From: e.From, RequestID: e.RequestID, Body: e.Body,
		})
	case event.OpRunTask:
		t.messages = append(t.messages, e.Body.(*event.Task).Run())
	case event.OpCloseConn:
		t.halted = "broker closed the connection instead of responding: " + e.Text
	default:
		t.disk.Submit(e)
	}
}

// violationFromPanic converts a recovered panic value.
func violationFromPanic(r any) violation {
	if v, ok := r.(invariant.Violation); ok {
		number, _, _ := strings.Cut(v.Text, ":")
		return violation{Property: property.Assertion(number), Text: v.Text}
	}
	return violation{Property: property.Panic, Text: cluster.DescribePanic(r)}
}
