package shard

import "slices"

// maxRecent is the number of events that a Recent keeps.
const maxRecent = 1024

// Recent counts events and keeps the latest ones. A copy may be read on another goroutine while the original grows.
type Recent[T any] struct {
	Total  int // events since startup
	Latest []T // oldest first; must not be modified
}

func (r *Recent[T]) add(x T) {
	if len(r.Latest) == maxRecent {
		r.Latest = slices.Clone(r.Latest[maxRecent/2:]) // copies still use the old array
	}
	r.Total++
	r.Latest = append(r.Latest, x)
}

// Since returns the kept events that were added after Total was n.
func (r Recent[T]) Since(n int) []T { return r.Latest[max(len(r.Latest)-(r.Total-n), 0):] }
