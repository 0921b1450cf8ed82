package wait

import (
	"cmp"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/timer"
)

// Condition is met when all offsets of TP below Offset are committed.
type Condition struct {
	TP     event.TP
	Offset int64
}

// Resolved is a condition that was met or failed. Index is its position in the arguments to Park. Last means that it
// was the request's final condition, and the request has been removed.
type Resolved[T any] struct {
	RequestID event.RequestID
	Payload   T
	Index     int
	Last      bool
}

// Removed is a request removed by Take, Expire or Drop. Unmet holds the indexes of its unresolved conditions,
// ascending.
type Removed[T any] struct {
	RequestID event.RequestID
	Payload   T
	Unmet     []int
}

// Purgatory holds the parked requests of one state machine, each with a payload of type T. The zero value is empty.
// Returned slices are valid until the next Reach, Fail, Expire or Drop; calling Park while iterating over one is
// safe.
type Purgatory[T any] struct {
	conns     map[event.ConnID]*connWaiters[T]
	count     int
	spare     []*waiter[T]          // free list
	bySeq     map[uint64]*waiter[T] // waiters with a deadline or a condition
	queues    map[event.TP]*queue
	deadlines timer.Heap // by seq
	seq       uint64     // next waiter.seq; defines the parking order

	// Scratch buffers for Reach, Expire and Drop.
	due     []queueEntry
	met     []Resolved[T]
	removed []Removed[T]
	dropped []*waiter[T]
}

// connWaiters holds one connection's requests, sorted by request ID. There are few, and they mostly complete in
// order.
type connWaiters[T any] struct{ waiters []*waiter[T] }

// waiter is one parked request.
type waiter[T any] struct {
	seq        uint64
	requestID  event.RequestID
	payload    T
	conditions []Condition
	resolved   []bool // parallel to conditions
	open       int    // unresolved conditions
}

// Len returns the number of parked requests.
func (r *Purgatory[T]) Len() int { return r.count }

// NextDeadline returns the earliest deadline of a parked request, or event.Never.
func (r *Purgatory[T]) NextDeadline() event.Time { return r.deadlines.Next() }

// Park holds request t until its conditions are resolved, its deadline (event.Never for none) passes, or Take or Drop
// removes it. Only later Reach calls count, so the caller must omit conditions that already hold. t must not already
// be parked.
func (r *Purgatory[T]) Park(t event.RequestID, deadline event.Time, payload T, conditions ...Condition) {
	if r.conns == nil {
		r.conns = make(map[event.ConnID]*connWaiters[T])
		r.bySeq = make(map[uint64]*waiter[T])
		r.queues = make(map[event.TP]*queue)
	}
	b := r.conns[t.Conn]
	if b == nil {
		b = new(connWaiters[T])
		r.conns[t.Conn] = b
	}
	at, found := b.find(t)
	if found {
		invariant.Violated("W-1: request %v is parked twice", t)
	}
	w := r.allocWaiter()
	w.seq, w.requestID, w.payload = r.seq, t, payload
	w.conditions, w.resolved, w.open = slices.Clone(conditions), make([]bool, len(conditions)), len(conditions)
	r.seq++
	r.count++
	b.waiters = slices.Insert(b.waiters, at, w)
	if deadline == event.Never && len(conditions) == 0 {
		return
	}
	r.bySeq[w.seq] = w
	r.deadlines.Set(w.seq, deadline)
	for i, n := range conditions {
		q := r.queues[n.TP]
		if q == nil {
			q = new(queue)
			r.queues[n.TP] = q
		}
		q.add(queueEntry{offset: n.Offset, seq: w.seq, index: i})
	}
}

// allocWaiter returns a zeroed waiter, from the free list if possible.
func (r *Purgatory[T]) allocWaiter() *waiter[T] {
	n := len(r.spare)
	if n == 0 {
		return new(waiter[T])
	}
	w := r.spare[n-1]
	r.spare = r.spare[:n-1]
	return w
}

// Parked reports whether request t is parked.
func (r *Purgatory[T]) Parked(t event.RequestID) bool {
	return r.find(t) != nil
}

// Payload returns the payload of request t, if it is parked.
func (r *Purgatory[T]) Payload(t event.RequestID) (payload T, ok bool) {
	if w := r.find(t); w != nil {
		return w.payload, true
	}
	return payload, false
}

// Waiting reports whether any request waits for the partition.
func (r *Purgatory[T]) Waiting(tp event.TP) bool { return r.queues[tp] != nil }

// Reach records that tp is committed up to offset, and returns the conditions that this meets.
func (r *Purgatory[T]) Reach(tp event.TP, offset int64) []Resolved[T] {
	clear(r.met)
	r.met = r.met[:0]
	q := r.queues[tp]
	if q == nil {
		return nil
	}
	r.due = q.take(r.due[:0], offset)
	if len(q.entries) == 0 {
		delete(r.queues, tp)
	}
	slices.SortFunc(r.due, byParking)
	for _, p := range r.due {
		w := r.bySeq[p.seq]
		w.resolved[p.index] = true
		w.open--
		r.met = append(r.met, Resolved[T]{
			RequestID: w.requestID, Payload: w.payload, Index: p.index, Last: w.open == 0,
		})
		if w.open == 0 {
			r.remove(w)
		}
	}
	return r.met
}

// Fail resolves every condition on tp regardless of offset, for example after a leader change or storage failure.
func (r *Purgatory[T]) Fail(tp event.TP) []Resolved[T] { return r.Reach(tp, math.MaxInt64) }

// Take removes and returns request t, if it is parked.
func (r *Purgatory[T]) Take(t event.RequestID) (Removed[T], bool) {
	w := r.find(t)
	if w == nil {
		return Removed[T]{}, false
	}
	removed := w.toRemoved()
	r.remove(w)
	return removed, true
}

// Expire removes and returns the requests that are due at now, ordered by deadline and then parking order.
func (r *Purgatory[T]) Expire(now event.Time) []Removed[T] {
	r.resetRemoved()
	for seq, ok := r.deadlines.Pop(now); ok; seq, ok = r.deadlines.Pop(now) {
		w := r.bySeq[seq]
		r.removed = append(r.removed, w.toRemoved())
		r.remove(w)
	}
	return r.removed
}

// Drop removes the requests of a closed connection, and returns them so that the caller can free their resources.
func (r *Purgatory[T]) Drop(conn event.ConnID) []Removed[T] {
	r.resetRemoved()
	b := r.conns[conn]
	if b == nil {
		return nil
	}
	r.dropped = append(r.dropped[:0], b.waiters...)
	slices.SortFunc(r.dropped, func(a, b *waiter[T]) int { return cmp.Compare(a.seq, b.seq) })
	for _, w := range r.dropped {
		r.removed = append(r.removed, w.toRemoved())
		r.remove(w)
	}
	clear(r.dropped)
	delete(r.conns, conn)
	return r.removed
}

// find returns the waiter for request t, or nil.
func (r *Purgatory[T]) find(t event.RequestID) *waiter[T] {
	b := r.conns[t.Conn]
	if b == nil {
		return nil
	}
	if at, found := b.find(t); found {
		return b.waiters[at]
	}
	return nil
}

// find returns the index or insertion point of request t, and whether it is present.
func (b *connWaiters[T]) find(t event.RequestID) (int, bool) {
	if n := len(b.waiters); n == 0 || b.waiters[n-1].requestID.Seq < t.Seq {
		return n, false
	}
	if b.waiters[0].requestID.Seq == t.Seq {
		return 0, true
	}
	return slices.BinarySearchFunc(b.waiters, t, func(w *waiter[T], t event.RequestID) int {
		return cmp.Compare(w.requestID.Seq, t.Seq)
	})
}

// remove deletes a waiter from every index and recycles it.
func (r *Purgatory[T]) remove(w *waiter[T]) {
	b := r.conns[w.requestID.Conn]
	at, found := 0, false
	if b != nil {
		at, found = b.find(w.requestID)
	}
	if !found || b.waiters[at] != w {
		invariant.Violated("W-1: removing request %v, which is not parked", w.requestID)
	}
	b.waiters = slices.Delete(b.waiters, at, at+1)
	r.count--
	if r.bySeq[w.seq] == w {
		delete(r.bySeq, w.seq)
		r.deadlines.Cancel(w.seq)
	}
	r.dequeue(w)
	*w = waiter[T]{}
	r.spare = append(r.spare, w)
}

// dequeue removes a waiter's unresolved conditions from the partition queues.
func (r *Purgatory[T]) dequeue(w *waiter[T]) {
	for i, n := range w.conditions {
		if w.resolved[i] {
			continue
		}
		q := r.queues[n.TP]
		q.remove(queueEntry{offset: n.Offset, seq: w.seq, index: i})
		if len(q.entries) == 0 {
			delete(r.queues, n.TP)
		}
	}
}

// resetRemoved clears the buffer that Expire and Drop return.
func (r *Purgatory[T]) resetRemoved() {
	clear(r.removed)
	r.removed = r.removed[:0]
}

func (w *waiter[T]) toRemoved() Removed[T] {
	l := Removed[T]{RequestID: w.requestID, Payload: w.payload}
	for i, resolved := range w.resolved {
		if !resolved {
			l.Unmet = append(l.Unmet, i)
		}
	}
	return l
}
