package flow

import (
	"cmp"
	"slices"
)

// Queue serves the values of each key in order, and gives the keys equal shares of bytes. It is self-clocked fair
// queueing (Golestani, 1994), so a key that sends little hardly waits. A value is served in one or more parts, and
// NextBytes returns the size of the next. The zero value is an empty queue.
type Queue[K comparable, V interface{ NextBytes() int64 }] struct {
	turns  []*keyQueue[K, V]     // by ascending finish
	byKey  map[K]*keyQueue[K, V] // lookups only
	served int64                 // the highest finish that has been served
	values int
}

type keyQueue[K comparable, V any] struct {
	key    K
	values []V
	finish int64 // Queue.served when the next part began to wait, plus its bytes
}

// Outcome is the result of an attempt to serve the next part of a value.
type Outcome uint8

// Outcomes.
const (
	Done     Outcome = iota // The value leaves the queue.
	Advanced                // The value has another part.
	Skipped                 // The part must wait, and other keys may overtake it.
	Blocked                 // The part must wait, and is served before any other.
	Stopped                 // The part has not been tried, and no later one is.
)

// Len returns the number of values.
func (q *Queue[K, V]) Len() int { return q.values }

// Has reports whether a value of key waits.
func (q *Queue[K, V]) Has(key K) bool { return q.values > 0 && q.byKey[key] != nil }

// Push adds v behind the other values of key.
func (q *Queue[K, V]) Push(key K, v V) {
	q.values++
	if k := q.byKey[key]; k != nil {
		k.values = append(k.values, v)
		return
	}
	if q.byKey == nil {
		q.byKey = map[K]*keyQueue[K, V]{}
	}
	k := &keyQueue[K, V]{key: key, values: []V{v}}
	q.byKey[key] = k
	q.schedule(k)
}

// schedule gives k, which has no turn, the turn for its next part.
func (q *Queue[K, V]) schedule(k *keyQueue[K, V]) {
	if len(k.values) == 0 {
		delete(q.byKey, k.key)
		return
	}
	k.finish = q.served + k.values[0].NextBytes()
	i, _ := slices.BinarySearchFunc(q.turns, k.finish+1, func(other *keyQueue[K, V], finish int64) int {
		return cmp.Compare(other.finish, finish)
	})
	q.turns = slices.Insert(q.turns, i, k)
}

// Serve calls serve for the first value of each key in turn, until one is Blocked or Stopped, or all are Skipped. serve
// must not use the queue.
func (q *Queue[K, V]) Serve(serve func(v V) Outcome) {
	for i := 0; i < len(q.turns); {
		k := q.turns[i]
		outcome := serve(k.values[0])
		if outcome == Stopped {
			return
		}
		if outcome == Skipped {
			i++
			continue
		}
		q.served = max(q.served, k.finish)
		if outcome == Blocked {
			k.finish = 0
			copy(q.turns[1:], q.turns[:i])
			q.turns[0] = k
			return
		}
		if outcome == Done {
			k.values = slices.Delete(k.values, 0, 1)
			q.values--
		}
		q.turns = slices.Delete(q.turns, i, i+1)
		q.schedule(k)
	}
}

// Remove removes and returns the first value of key that matches, if there is one.
func (q *Queue[K, V]) Remove(key K, match func(v V) bool) (v V, ok bool) {
	k := q.byKey[key]
	if k == nil {
		return v, false
	}
	i := slices.IndexFunc(k.values, match)
	if i < 0 {
		return v, false
	}
	v = k.values[i]
	k.values = slices.Delete(k.values, i, i+1)
	q.values--
	if i == 0 {
		q.turns = slices.DeleteFunc(q.turns, func(other *keyQueue[K, V]) bool { return other == k })
		q.schedule(k)
	}
	return v, true
}
