package record

import "iter"

// Batches yields the batches in pieces, each of which holds whole batches. It stops at the first that Parse rejects.
func Batches(pieces [][]byte) iter.Seq[Batch] {
	return func(yield func(Batch) bool) {
		for _, rest := range pieces {
			for len(rest) > 0 {
				b, next, err := Parse(rest)
				if err != nil || !yield(b) {
					return
				}
				rest = next
			}
		}
	}
}
