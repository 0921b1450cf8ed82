package loop

import "github.com/highwater-log/highwater/core/event"

// waiter is an effect waiting for a slot.
type waiter struct {
	effect event.Effect
	handle Handle
	data   []byte // write source or read destination
}

// queue is a FIFO queue. It is unbounded, because the core limits its in-flight I/O.
type queue struct {
	waiters []waiter // waiters[first:] is pending
	first   int
}

func (q *queue) empty() bool { return q.first == len(q.waiters) }

func (q *queue) push(w waiter) {
	if q.first > len(q.waiters)/2 {
		left := copy(q.waiters, q.waiters[q.first:]) // amortized O(1): moves fewer entries than were popped
		clear(q.waiters[left:])
		q.waiters, q.first = q.waiters[:left], 0
	}
	q.waiters = append(q.waiters, w)
}

func (q *queue) pop() waiter {
	w := q.waiters[q.first]
	q.waiters[q.first] = waiter{} // drop the reference to data
	q.first++
	return w
}
