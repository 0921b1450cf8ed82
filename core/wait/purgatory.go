package wait

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/timer"
)

// Removed is a request removed by Take, Expire or Drop.
type Removed[T any] struct {
	RequestID event.RequestID
	Payload   T
}

// Purgatory holds the parked requests of one state machine, each with a payload of type T. The zero value is empty.
// Returned slices are valid until the next Expire or Drop; calling Park while iterating over one is safe.
type Purgatory[T any] struct {
	conns     map[event.ConnID]*connWaiters[T]
	count     int
	spare     []*waiter[T]          // free list
	bySeq     map[uint64]*waiter[T] // waiters with a deadline
	deadlines timer.Heap            // by seq
	seq       uint64                // next waiter.seq; defines the parking order

	// Scratch buffers for Expire and Drop.
	removed []Removed[T]
	dropped []*waiter[T]
}

// connWaiters holds one connection's requests, sorted by request ID. There are few, and they mostly complete in
// order.
type connWaiters[T any] struct{ waiters []*waiter[T] }

// waiter is one parked request.
type waiter[T any] struct {
	seq       uint64
	requestID event.RequestID
	payload   T
}

// Len returns the number of parked requests.
func (r *Purgatory[T]) Len() int { return r.count }

// NextDeadline returns the earliest deadline of a parked request, or event.Never.
func (r *Purgatory[T]) NextDeadline() event.Time { return r.deadlines.Next() }

// Park holds request t until its deadline (event.Never for none) passes, or Take or Drop removes it. t must not already
// be parked.
func (r *Purgatory[T]) Park(t event.RequestID, deadline event.Time, payload T) {
	if r.conns == nil {
		r.conns = make(map[event.ConnID]*connWaiters[T])
		r.bySeq = make(map[uint64]*waiter[T])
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
	r.seq++
	r.count++
	b.waiters = slices.Insert(b.waiters, at, w)
	if deadline == event.Never {
		return
	}
	r.bySeq[w.seq] = w
	r.deadlines.Set(w.seq, deadline)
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

// Payload returns the payload of request t, if it is parked.
func (r *Purgatory[T]) Payload(t event.RequestID) (payload T, ok bool) {
	if w := r.find(t); w != nil {
		return w.payload, true
	}
	return payload, false
}

// Take removes and returns request t, if it is parked.
func (r *Purgatory[T]) Take(t event.RequestID) (Removed[T], bool) {
	w := r.find(t)
	if w == nil {
		return Removed[T]{}, false
	}
	removed := Removed[T]{w.requestID, w.payload}
	r.remove(w)
	return removed, true
}

// Expire removes and returns the requests that are due at now, ordered by deadline and then parking order.
func (r *Purgatory[T]) Expire(now event.Time) []Removed[T] {
	r.resetRemoved()
	for seq, ok := r.deadlines.Pop(now); ok; seq, ok = r.deadlines.Pop(now) {
		w := r.bySeq[seq]
		r.removed = append(r.removed, Removed[T]{w.requestID, w.payload})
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
		r.removed = append(r.removed, Removed[T]{w.requestID, w.payload})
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
	*w = waiter[T]{}
	r.spare = append(r.spare, w)
}

// resetRemoved clears the buffer that Expire and Drop return.
func (r *Purgatory[T]) resetRemoved() {
	clear(r.removed)
	r.removed = r.removed[:0]
}
