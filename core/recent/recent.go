// Package recent keeps a bounded list of the latest events of one kind, for logs and status reports.
package recent

import "slices"

// maxKept is the number of events that a List keeps.
const maxKept = 1024

// List counts events and keeps the latest ones. A copy may be read on another goroutine while the original grows.
type List[T any] struct {
	Total  int // events since startup
	Latest []T // oldest first; must not be modified
}

// Add records an event. A full list first forgets its older half.
func (r *List[T]) Add(x T) {
	if len(r.Latest) == maxKept {
		r.Latest = slices.Clone(r.Latest[maxKept/2:]) // Copies still use the old array.
	}
	r.Total++
	r.Latest = append(r.Latest, x)
}

// Since returns the kept events that were added after Total was n.
func (r List[T]) Since(n int) []T { return r.Latest[max(len(r.Latest)-(r.Total-n), 0):] }
