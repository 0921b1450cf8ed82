package timer

import (
	"iter"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// ID identifies a timer in a Table. The owner numbers its timers from 0.
type ID uint8

// Table holds the deadlines of one owner, one per id. The zero value has none set.
type Table struct {
	at   []event.Time
	next event.Time // the minimum of at, which is read far more often than a timer is set
}

// Set sets or replaces the deadline of timer id.
func (t *Table) Set(id ID, at event.Time) {
	for len(t.at) <= int(id) {
		t.at = append(t.at, event.Never)
	}
	t.at[id] = at
	t.next = slices.Min(t.at)
}

// SetEarlier is like Set, but keeps an existing earlier deadline.
func (t *Table) SetEarlier(id ID, at event.Time) { t.Set(id, min(at, t.At(id))) }

// Clear disarms the timer id.
func (t *Table) Clear(id ID) {
	if int(id) < len(t.at) {
		t.Set(id, event.Never)
	}
}

// At returns the deadline of timer id, or event.Never.
func (t *Table) At(id ID) event.Time {
	if int(id) >= len(t.at) {
		return event.Never
	}
	return t.at[id]
}

// Next returns the earliest deadline, or event.Never.
func (t *Table) Next() event.Time {
	if len(t.at) == 0 {
		return event.Never
	}
	return t.next
}

// Due yields the timers that are due at now, ordered by deadline and then ID. Each is cleared first, so the loop body
// may rearm it. A timer rearmed at or before the current position in that order waits for the next call, so the loop
// always terminates.
func (t *Table) Due(now event.Time) iter.Seq[ID] {
	return func(yield func(ID) bool) {
		first := true
		var last event.Time
		var lastID int
		for {
			id := -1
			for i, at := range t.at {
				done := !first && (at < last || at == last && i <= lastID)
				if at > now || at == event.Never || done || id >= 0 && t.at[id] <= at {
					continue
				}
				id = i
			}
			if id < 0 {
				return
			}
			first, last, lastID = false, t.at[id], id
			t.Clear(ID(id))
			if !yield(ID(id)) {
				return
			}
		}
	}
}
