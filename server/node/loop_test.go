package node

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/server/metrics"
)

// fakeMachine records its events and passes them to step.
type fakeMachine struct {
	seen     []event.Event
	deadline event.Time
	step     func(ev *event.Event, out *event.Buf)
}

func (s *fakeMachine) NextDeadline() event.Time { return s.deadline }
func (s *fakeMachine) Ready() bool              { return true }
func (s *fakeMachine) Step(ev *event.Event, out *event.Buf) {
	s.seen = append(s.seen, *ev)
	s.step(ev, out)
}

// fakeDisk records submitted effects, and a zero effect for each Flush.
type fakeDisk []event.Effect

func (s *fakeDisk) Submit(e *event.Effect) { *s = append(*s, *e) }
func (s *fakeDisk) Flush()                 { *s = append(*s, event.Effect{}) }

func newLoop(m stateMachine, d disk) *loop {
	q := newQueue()
	l := &loop{
		machine: m, disk: d, clients: newConnGroup(func([]*event.Buffer) {}), queue: q, trace: &trace{},
		clock: newClock(), state: newRunState(1), stats: loopStats{counters: &metrics.Worker{}},
	}
	l.loops = []*loop{l}
	return l
}

// haltingMachine halts at the event that matches isLast and emits a sync for every other event.
func haltingMachine(isLast func(ev *event.Event) bool) *fakeMachine {
	s := &fakeMachine{deadline: event.Never}
	s.step = func(ev *event.Event, out *event.Buf) {
		if isLast(ev) {
			out.Halt(event.HaltClean, "test finished")
			return
		}
		out.SyncFs(event.NewIOID(event.MetadataManager, uint64(len(s.seen))))
	}
	return s
}

// SH-2: the events of a turn share one clock reading. Only the last has More unset, and each turn flushes the disk
// once.
func TestLoop_TurnSharesClockAndMarksLastEvent(t *testing.T) {
	m := haltingMachine(func(ev *event.Event) bool { return ev.Kind == event.KindStop })
	var d fakeDisk
	l := newLoop(m, &d)
	for range 2*maxTurnEvents + 10 {
		l.queue.push(event.Event{Kind: event.KindConnClosed})
	}
	l.queue.push(event.Event{Kind: event.KindStop})
	l.run()
	if l.state.reason().Code != event.HaltClean {
		t.Fatalf("halt reason = %v, want a clean halt", l.state.reason())
	}
	turns, now := 0, event.Time(-1)
	for i, ev := range m.seen {
		if ev.Now < now {
			t.Fatalf("event %d: the clock went back", i)
		}
		if i > 0 && m.seen[i-1].More && ev.Now != now {
			t.Fatalf("event %d: the clock moved inside a turn", i)
		}
		now = ev.Now
		if !ev.More {
			turns++
		}
	}
	// One turn for Start, two full turns and a partial one.
	if turns != 4 || len(m.seen) != 2*maxTurnEvents+12 {
		t.Errorf("got %d events in %d turns, want all events in 4", len(m.seen), turns)
	}
	effects, flushes := 0, 0
	for _, e := range d {
		if e.Op == event.OpNone {
			flushes++
		} else {
			effects++
		}
	}
	if effects != len(m.seen)-1 {
		t.Errorf("%d effects reached the disk, want %d", effects, len(m.seen)-1)
	}
	if flushes != turns || d[len(d)-1].Op != event.OpNone {
		t.Errorf("got %d flushes and last operation %s, want a flush at the end of each turn", flushes, d[len(d)-1].Op)
	}
	select {
	case <-l.state.ready:
	default:
		t.Error("readiness was not reported")
	}
}

func TestLoop_TicksWhenADeadlinePasses(t *testing.T) {
	m := haltingMachine(func(ev *event.Event) bool {
		return ev.Kind == event.KindTick && ev.Now >= 30*event.Millisecond
	})
	m.deadline = 30 * event.Millisecond
	begun := time.Now() // before the loop's clock starts, so the elapsed time is not underestimated
	l := newLoop(m, &fakeDisk{})
	l.run()
	if took := time.Since(begun); took < 30*time.Millisecond {
		t.Errorf("tick after %s, want at least 30ms", took)
	}
	last := m.seen[len(m.seen)-1]
	if last.More || last.Wall == 0 {
		t.Errorf("last event = %s, want Wall set and More unset", &last)
	}
}

func TestLoop_RejectsMessageToOwnWorker(t *testing.T) {
	m := &fakeMachine{deadline: event.Never, step: func(_ *event.Event, out *event.Buf) {
		out.SendMachine(event.Shard0, event.RequestID{}, &event.ShardUnwatch{})
	}}
	l := newLoop(m, &fakeDisk{})
	defer func() {
		v, ok := recover().(invariant.Violation)
		if !ok || !strings.Contains(v.Text, "SH-1") {
			t.Fatalf("recovered %v, want an SH-1 violation", v)
		}
		var text bytes.Buffer
		l.trace.dump(&text)
		for _, want := range []string{"start", "send to=shard-0", "ShardUnwatch"} {
			if !strings.Contains(text.String(), want) {
				t.Errorf("the trace does not show %q:\n%s", want, text.String())
			}
		}
	}()
	l.run()
}

func TestTrace_KeepsTheLastLinesAndNoPayload(t *testing.T) {
	var tr trace
	payload := bytes.Repeat([]byte("secret"), 10)
	for i := range 3 * traceLines {
		tr.addEvent(&event.Event{
			Kind: event.KindIODone, IO: event.NewIOID(event.MetadataManager, uint64(i)), Data: payload,
		})
	}
	var text bytes.Buffer
	tr.dump(&text)
	lines := strings.Split(strings.TrimSpace(text.String()), "\n")
	if len(lines) != traceLines+1 {
		t.Fatalf("got %d lines, want a header and a full trace", len(lines))
	}
	if !strings.Contains(lines[1], "metadata#1024 ") || !strings.Contains(lines[traceLines], "metadata#1535 ") {
		t.Errorf("trace runs from %q to %q, want operations 1024 to 1535", lines[1], lines[traceLines])
	}
	if strings.Contains(text.String(), "secret") || !strings.Contains(lines[1], "bytes=60") {
		t.Errorf("got line %q, want the payload size but not its content", lines[1])
	}
	for i := range tr.details {
		if tr.details[i].event.Data != nil {
			t.Fatal("the trace retains a payload")
		}
	}
}

func TestTrace_DoesNotAllocate(t *testing.T) {
	var tr trace
	ev := event.Event{Kind: event.KindIODone, Data: make([]byte, 10)}
	ef := event.Effect{Op: event.OpWriteFile, Data: make([]byte, 10)}
	if n := testing.AllocsPerRun(100, func() { tr.addEvent(&ev); tr.addEffect(&ef) }); n != 0 {
		t.Errorf("got %.0f allocations, want 0", n)
	}
}
