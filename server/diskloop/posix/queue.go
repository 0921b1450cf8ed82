package posix

import (
	"slices"
	"sync"

	"github.com/highwater-log/highwater/core/event"
)

// effectQueue is a FIFO queue served by a pool of goroutines. It is unbounded, because the core limits its in-flight
// I/O.
type effectQueue struct {
	mu     sync.Mutex
	work   sync.Cond
	queue  []event.Effect // queue[first:] is pending
	first  int
	closed bool
}

func newEffectQueue() *effectQueue {
	l := &effectQueue{}
	l.work.L = &l.mu
	return l
}

func (q *effectQueue) push(e *event.Effect) {
	q.mu.Lock()
	if q.first > len(q.queue)/2 {
		left := copy(q.queue, q.queue[q.first:]) // amortized O(1): moves fewer entries than were popped
		clear(q.queue[left:])
		q.queue, q.first = q.queue[:left], 0
	}
	q.queue = append(q.queue, *e)
	q.mu.Unlock()
	q.work.Signal()
}

// pop blocks for the next effect. It returns false when the queue is closed and empty.
func (q *effectQueue) pop() (event.Effect, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.first == len(q.queue) {
		if q.closed {
			return event.Effect{}, false
		}
		q.work.Wait()
	}
	e := q.queue[q.first]
	q.queue[q.first] = event.Effect{} // drop the reference to Data
	q.first++
	return e, true
}

// popAll blocks until effects are queued and returns them all. It returns nil when the queue is closed and empty.
func (q *effectQueue) popAll() []event.Effect {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.first == len(q.queue) {
		if q.closed {
			return nil
		}
		q.work.Wait()
	}
	all := slices.Clone(q.queue[q.first:])
	clear(q.queue)
	q.queue, q.first = q.queue[:0], 0
	return all
}

func (q *effectQueue) close() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	q.work.Broadcast()
}
