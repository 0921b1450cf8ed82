package wait

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/invariant"
)

// queueEntry is an unresolved condition in its partition's queue.
type queueEntry struct {
	offset int64
	seq    uint64 // waiter.seq
	index  int    // index in waiter.conditions
}

func byOffset(a, b queueEntry) int { return cmp.Or(cmp.Compare(a.offset, b.offset), byParking(a, b)) }

func byParking(a, b queueEntry) int {
	return cmp.Or(cmp.Compare(a.seq, b.seq), cmp.Compare(a.index, b.index))
}

// queue holds one partition's unresolved conditions, sorted by offset. Entries are almost always added at the back
// and resolved from the front.
type queue struct{ entries []queueEntry }

func (q *queue) add(p queueEntry) {
	at, _ := slices.BinarySearchFunc(q.entries, p, byOffset)
	q.entries = slices.Insert(q.entries, at, p)
}

func (q *queue) remove(p queueEntry) {
	at, found := slices.BinarySearchFunc(q.entries, p, byOffset)
	if !found {
		invariant.Violated("W-3: condition %d of waiter %d is not in its queue", p.index, p.seq)
	}
	q.entries = slices.Delete(q.entries, at, at+1)
}

// take moves the entries at or below offset to dst.
func (q *queue) take(dst []queueEntry, offset int64) []queueEntry {
	n := 0
	for n < len(q.entries) && q.entries[n].offset <= offset {
		n++
	}
	dst = append(dst, q.entries[:n]...)
	q.entries = slices.Delete(q.entries, 0, n)
	return dst
}
