package api

import (
	"cmp"
	"slices"
)

// duplicates finds equal items among n. again[i] is set if an equal item precedes item i, and shared[i] if any other
// item equals it. Both are nil if all items are distinct. It sorts 4-byte indexes rather than building a map, to
// bound memory for requests with many small items.
func duplicates(n int, compare func(i, j int) int) (again, shared []bool) {
	if n < 2 {
		return nil, nil
	}
	order := make([]int32, n)
	for i := range order {
		order[i] = int32(i)
	}
	slices.SortFunc(order, func(i, j int32) int {
		return cmp.Or(compare(int(i), int(j)), cmp.Compare(i, j))
	})
	for k := 1; k < n; k++ {
		before, at := order[k-1], order[k]
		if compare(int(before), int(at)) != 0 {
			continue
		}
		if again == nil {
			again, shared = make([]bool, n), make([]bool, n)
		}
		again[at], shared[before], shared[at] = true, true, true
	}
	return again, shared
}

// marked returns marks[i], or false if marks is nil.
func marked(marks []bool, i int) bool { return marks != nil && marks[i] }

// deduplicate removes repeated items in place. This prevents amplification: an item of a few bytes can produce
// kilobytes of response.
func deduplicate[T any](list []T, compare func(a, b *T) int) []T {
	again, _ := duplicates(len(list), func(i, j int) int { return compare(&list[i], &list[j]) })
	if again == nil {
		return list
	}
	n := 0
	for i := range list {
		if !again[i] {
			list[n] = list[i]
			n++
		}
	}
	return list[:n]
}
