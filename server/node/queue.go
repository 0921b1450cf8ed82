package node

import (
	"sync"

	"github.com/highwater-log/highwater/core/event"
)

// queue passes events from many goroutines to one loop. The loop takes whole batches by swapping slices and is woken
// once per batch. The in-flight limits of connections and disk bound its size.
//
// Disk completions are queued separately, so that acknowledgements and follow-up writes do not wait for new requests.
type queue struct {
	mu     sync.Mutex
	done   []event.Event // disk completions
	events []event.Event // all other events
	wake   chan struct{}
}

func newQueue() *queue { return &queue{wake: make(chan struct{}, 1)} }

// push appends events and wakes the loop if needed. Either all of the events or none must be disk completions.
func (q *queue) push(events ...event.Event) {
	if q.put(events...) {
		q.wakeLoop()
	}
}

// put is push without the wake-up. If it returns true, the caller must wake the loop or run the turn inline.
func (q *queue) put(events ...event.Event) (needsWake bool) {
	q.mu.Lock()
	first := len(q.events)+len(q.done) == 0
	if len(events) > 0 && events[0].Kind == event.KindIODone {
		q.done = append(q.done, events...)
	} else {
		q.events = append(q.events, events...)
	}
	q.mu.Unlock()
	return first // otherwise an earlier caller is responsible for the wake-up
}

func (q *queue) wakeLoop() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

func (q *queue) hasEvents() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.events)+len(q.done) > 0
}

// take removes and returns all events except completions. It reuses spare as the new buffer.
func (q *queue) take(spare []event.Event) []event.Event { return q.swap(&q.events, spare) }

// takeCompletions is like take, for disk completions.
func (q *queue) takeCompletions(spare []event.Event) []event.Event { return q.swap(&q.done, spare) }

func (q *queue) swap(lane *[]event.Event, spare []event.Event) []event.Event {
	clear(spare) // drop references to payloads
	q.mu.Lock()
	defer q.mu.Unlock()
	events := *lane
	*lane = spare[:0]
	return events
}
