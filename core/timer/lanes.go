package timer

import (
	"slices"
	"sort"

	"github.com/highwater-log/highwater/core/event"
)

// maxLanes limits the distinct durations that get their own queue.
const maxLanes = 8

// Lanes holds request timeouts, which are numerous, rarely fire and use few distinct durations. Each duration has a
// FIFO queue (a lane), in which arrival order is deadline order. Completed values are skipped when they reach the
// front, so neither insertion nor cancellation needs a lookup. The zero value is ready to use once Pending is set.
//
//	wait 30s  [ done ][ done ][ 12.1s ][ done ][ 12.2s ] <- Set
//	wait  1s  [  3.4s ][  3.5s ]                          Next = 3.4s
//	overflow  a Heap, for durations beyond the first eight
type Lanes[T any] struct {
	Pending  func(T) bool // reports whether a value is still waiting
	lanes    []lane[T]
	overflow Heap
	keyed    map[uint64]T // values in overflow
	key      uint64
}

type lane[T any] struct {
	wait event.Time
	list []laneItem[T]
	head int
}

type laneItem[T any] struct {
	at    event.Time
	value T
}

// Set schedules value for the deadline at, which should be about now + wait. event.Never schedules nothing. If the
// returned key is not 0, the caller must pass it to Cancel when value stops waiting.
func (l *Lanes[T]) Set(value T, wait, at event.Time) (key uint64) {
	if at == event.Never {
		return 0
	}
	for i := range l.lanes {
		if l.lanes[i].wait == wait {
			l.dropCompleted(&l.lanes[i])
			l.lanes[i].add(at, value)
			return 0
		}
	}
	if len(l.lanes) < maxLanes {
		l.lanes = append(l.lanes, lane[T]{wait: wait})
		l.lanes[len(l.lanes)-1].add(at, value)
		return 0
	}
	if l.keyed == nil {
		l.keyed = make(map[uint64]T)
	}
	l.key++
	l.keyed[l.key] = value
	l.overflow.Set(l.key, at)
	return l.key
}

// Cancel removes the value for a key returned by Set. Key 0 is ignored.
func (l *Lanes[T]) Cancel(key uint64) {
	if key != 0 {
		delete(l.keyed, key)
		l.overflow.Cancel(key)
	}
}

// dropCompleted removes the completed values of a full lane. Otherwise one request with a long timeout would keep
// every later request in memory. It leaves the lane at most half full, so the amortized cost is constant.
func (l *Lanes[T]) dropCompleted(x *lane[T]) {
	if len(x.list) < cap(x.list) {
		return
	}
	x.list, x.head = slices.Delete(x.list, 0, x.head), 0
	x.list = slices.DeleteFunc(x.list, func(item laneItem[T]) bool { return !l.Pending(item.value) })
	x.list = slices.Grow(x.list, len(x.list))
}

// add inserts value after those with the same or an earlier deadline.
func (l *lane[T]) add(at event.Time, value T) {
	if l.head > 64 && l.head > len(l.list)/2 {
		n := copy(l.list, l.list[l.head:])
		clear(l.list[n:])
		l.list, l.head = l.list[:n], 0
	}
	l.list = append(l.list, laneItem[T]{at, value})
	n := len(l.list) - 1
	if n == l.head || l.list[n-1].at <= at {
		return
	}
	// The deadline came from another worker's slightly older clock reading, so only a few items have to move.
	waiting := l.list[l.head:n]
	i := l.head + sort.Search(len(waiting), func(i int) bool { return waiting[i].at > at })
	copy(l.list[i+1:], l.list[i:n])
	l.list[i] = laneItem[T]{at, value}
}

// first drops completed values from the front of lane i and returns its earliest deadline, or event.Never.
func (l *Lanes[T]) first(i int) event.Time {
	x := &l.lanes[i]
	for x.head < len(x.list) {
		if l.Pending(x.list[x.head].value) {
			return x.list[x.head].at
		}
		x.list[x.head] = laneItem[T]{}
		x.head++
	}
	x.list, x.head = x.list[:0], 0
	return event.Never
}

// Next returns the earliest deadline of a pending value, or event.Never.
func (l *Lanes[T]) Next() event.Time {
	next := l.overflow.Next()
	for i := range l.lanes {
		next = min(next, l.first(i))
	}
	return next
}

// Pop removes and returns a value that is due at now, ordered by deadline and then lane.
func (l *Lanes[T]) Pop(now event.Time) (value T, ok bool) {
	best, at := -1, event.Never
	for i := range l.lanes {
		if first := l.first(i); first < at {
			best, at = i, first
		}
	}
	if l.overflow.Next() < at {
		key, due := l.overflow.Pop(now)
		value = l.keyed[key]
		delete(l.keyed, key)
		return value, due
	}
	if best < 0 || at > now {
		return value, false
	}
	x := &l.lanes[best]
	value = x.list[x.head].value
	x.list[x.head] = laneItem[T]{}
	x.head++
	return value, true
}
