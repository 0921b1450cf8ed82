package node

import (
	"testing"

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
