package node

import (
	"slices"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
)

// A completion overtakes a backlog of requests and gets its own turn.
func TestLoop_CompletionsGoFirst(t *testing.T) {
	l := newLoop(nil, &fakeDisk{})
	m := haltingMachine(func(ev *event.Event) bool { return ev.Kind == event.KindStop })
	step := m.step
	m.step = func(ev *event.Event, out *event.Buf) {
		if len(m.seen) == 3 { // Start and two events: in the middle of the first batch
			l.queue.push(event.Event{Kind: event.KindIODone})
		}
		step(ev, out)
	}
	l.machine = m
	for range 2 * maxTurnEvents {
		l.queue.push(event.Event{Kind: event.KindConnClosed})
	}
	l.queue.push(event.Event{Kind: event.KindStop})
	l.run()
	at := 1 + maxTurnEvents
	if ev := m.seen[at]; ev.Kind != event.KindIODone || ev.More || m.seen[at-1].More {
		t.Errorf("event %d is %s (More %t, previous More %t), want a completion alone in its turn",
			at, ev.Kind, ev.More, m.seen[at-1].More)
	}
	if n := len(m.seen); n != 2*maxTurnEvents+3 || m.seen[n-1].Kind != event.KindStop {
		t.Errorf("got %d events ending in %s, want all events, ending in Stop", n, m.seen[n-1].Kind)
	}
}

// Only the first event in an empty queue wakes the loop, whether or not it is a completion.
func TestQueue_WakesOncePerBatch(t *testing.T) {
	q := newQueue()
	woken := func() bool {
		select {
		case <-q.wake:
			return true
		default:
			return false
		}
	}
	q.push(event.Event{Kind: event.KindIODone})
	q.push(event.Event{Kind: event.KindRequest})
	if !woken() || woken() || !q.hasEvents() {
		t.Error("want exactly one wake-up for two queued events")
	}
	if got := q.takeCompletions(nil); len(got) != 1 || got[0].Kind != event.KindIODone {
		t.Errorf("got %v, want one completion", got)
	}
	q.push(event.Event{Kind: event.KindIODone})
	if woken() {
		t.Error("push to a non-empty queue woke the loop")
	}
	if got := q.take(nil); len(got) != 1 || got[0].Kind != event.KindRequest || len(q.takeCompletions(nil)) != 1 ||
		q.hasEvents() {
		t.Errorf("got %v, want one request", got)
	}
	q.push()
	q.push(event.Event{Kind: event.KindRequest})
	if !woken() {
		t.Error("push to an empty queue did not wake the loop")
	}
}

// A request and the completion of a write overtake a backlog of slow reads, which all complete, in their order.
func TestLoop_ReadsYieldToOtherEvents(t *testing.T) {
	const reads, write = 20, event.IOID(100)
	l := newLoop(nil, &fakeDisk{})
	m := haltingMachine(func(ev *event.Event) bool { return ev.IO == reads })
	step := m.step
	m.step = func(ev *event.Event, out *event.Buf) {
		if ev.IO == 1 {
			l.queue.push(event.Event{Kind: event.KindConnClosed})
			l.queue.push(event.Event{Kind: event.KindIODone, IO: write})
		}
		if len(ev.Data) > 0 {
			l.clock.start = l.clock.start.Add(-time.Hour) // Each read takes an hour.
		}
		step(ev, out)
	}
	l.machine = m
	for io := range event.IOID(reads) {
		l.queue.push(event.Event{Kind: event.KindIODone, IO: io + 1, Data: []byte{0}})
	}
	l.run()

	var order []event.IOID
	for i, ev := range m.seen {
		switch {
		case len(ev.Data) > 0:
			order = append(order, ev.IO)
		case ev.Kind == event.KindTick || ev.Kind == event.KindStart:
		case len(order) > 2 || m.seen[i-1].More:
			t.Errorf("%s followed %d reads (previous More %t), want at most 2, and a new turn",
				ev.Kind, len(order), m.seen[i-1].More)
		}
	}
	if len(order) != reads || !slices.IsSorted(order) {
		t.Errorf("got the reads %v, want 1 to %d", order, reads)
	}
}

// Reads complete although other events never cease.
func TestLoop_ReadsAreNotStarved(t *testing.T) {
	const limit = 100
	l := newLoop(nil, &fakeDisk{})
	requests := 0
	m := haltingMachine(func(ev *event.Event) bool { return len(ev.Data) > 0 || requests == limit })
	step := m.step
	m.step = func(ev *event.Event, out *event.Buf) {
		requests++
		l.queue.push(event.Event{Kind: event.KindConnClosed})
		step(ev, out)
	}
	l.machine = m
	l.queue.push(event.Event{Kind: event.KindIODone, Data: []byte{0}})
	l.run()
	if requests >= limit {
		t.Errorf("the read had not completed after %d other events, want it after the first few", requests)
	}
}
