package node

import (
	"slices"
	"sync"

	"github.com/highwater-log/highwater/core/event"
)

// queue passes events from many goroutines to one loop. The loop takes whole batches by swapping slices and is woken
// once per batch. The in-flight limits of connections and disk bound its size.
//
// Disk completions are queued separately, so that acknowledgements and follow-up writes do not wait for new requests.
// So are the completions of reads, whose bytes the state machine takes long to copy and verify.
type queue struct {
	mu     sync.Mutex
	reads  []event.Event // disk completions with bytes that were read
	done   []event.Event // other disk completions
	events []event.Event // all other events
	wake   chan struct{}
}

func newQueue() *queue { return &queue{wake: make(chan struct{}, 1)} }

// push appends events and wakes the loop if needed. A disk completion must be the only event.
func (q *queue) push(events ...event.Event) {
	if q.put(events...) {
		notify(q.wake)
	}
}

// put is push without the wake-up. If it returns true, the caller must wake the loop or run the turn inline.
func (q *queue) put(events ...event.Event) (needsWake bool) {
	q.mu.Lock()
	first := q.len() == 0
	switch {
	case len(events) == 0 || events[0].Kind != event.KindIODone:
		q.events = append(q.events, events...)
	case len(events[0].Data) > 0:
		q.reads = append(q.reads, events...)
	default:
		q.done = append(q.done, events...)
	}
	q.mu.Unlock()
	return first // otherwise an earlier caller is responsible for the wake-up
}

// notify wakes the receiver of c, unless a wake-up is already pending. It does not block.
func notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (q *queue) hasEvents() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.len() > 0
}

// len returns the number of queued events. The caller holds mu.
func (q *queue) len() int { return len(q.events) + len(q.done) + len(q.reads) }

// take removes and returns all events except completions. It reuses spare as the new buffer.
func (q *queue) take(spare []event.Event) []event.Event { return q.swap(&q.events, spare) }

// takeCompletions is like take, for disk completions other than reads.
func (q *queue) takeCompletions(spare []event.Event) []event.Event { return q.swap(&q.done, spare) }

// takeReads is like take, for the completions of reads.
func (q *queue) takeReads(spare []event.Event) []event.Event { return q.swap(&q.reads, spare) }

// putBackReads returns what the loop's owner has taken but not processed to the front of the queue.
func (q *queue) putBackReads(reads []event.Event) {
	if len(reads) == 0 {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.reads = slices.Insert(q.reads, 0, reads...)
}

func (q *queue) swap(lane *[]event.Event, spare []event.Event) []event.Event {
	clear(spare) // drop references to payloads
	q.mu.Lock()
	defer q.mu.Unlock()
	events := *lane
	*lane = spare[:0]
	return events
}
