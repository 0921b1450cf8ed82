package group

import (
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// assignorRange is the name of the range assignor. The only other is "uniform".
const assignorRange = "range"

// subscribedTopic is an assignor's view of a topic. Members are identified by index.
type subscribedTopic struct {
	id          event.UUID
	partitions  int32
	subscribers []int // sorted; not empty
}

// assignRange gives each subscriber a contiguous range of each topic. Topics with the same subscribers and partition
// count are divided in the same way.
func assignRange(topics []subscribedTopic, members int) []partitions {
	result := make([]partitions, members)
	for _, t := range topics {
		next := int32(0)
		for i, m := range t.subscribers {
			left := int32(len(t.subscribers) - i)
			for end := next + (t.partitions-next+left-1)/left; next < end; next++ {
				result[m] = append(result[m], event.TP{Topic: t.id, Partition: next})
			}
		}
	}
	return sortEach(result)
}

func sortEach(sets []partitions) []partitions {
	for i := range sets {
		sets[i] = newPartitions(sets[i])
	}
	return sets
}

// uniformTopic is the uniform assignor's state for one topic.
type uniformTopic struct {
	subscribedTopic
	taken []bool // by partition
	// candidates are the subscribers to try next. None had fewer than floor partitions when the list was last reset.
	candidates []int
	floor      int
}

// leastLoaded returns a subscriber with the fewest partitions, in amortized constant time. After a subscriber loses
// partitions, the result is approximate until candidates is cleared.
func (t *uniformTopic) leastLoaded(result []partitions) int {
	for {
		for ; len(t.candidates) > 0; t.candidates = t.candidates[1:] {
			if len(result[t.candidates[0]]) <= t.floor {
				return t.candidates[0]
			}
		}
		t.candidates, t.floor = t.subscribers, math.MaxInt
		for _, m := range t.subscribers {
			t.floor = min(t.floor, len(result[m]))
		}
	}
}

// assignUniform starts from the previous assignment and moves partitions until no member could pass one to a member
// with at least two fewer. If all subscriptions are equal, it moves as few as possible.
func assignUniform(topics []subscribedTopic, previous []partitions) []partitions {
	all, byID := make([]*uniformTopic, len(topics)), make(map[event.UUID]*uniformTopic, len(topics))
	for i, t := range topics {
		all[i] = &uniformTopic{subscribedTopic: t, taken: make([]bool, t.partitions)}
		byID[t.id] = all[i]
	}
	result := make([]partitions, len(previous))
	for m := range previous {
		for _, tp := range previous[m] {
			t := byID[tp.Topic]
			if t == nil || uint32(tp.Partition) >= uint32(t.partitions) || t.taken[tp.Partition] {
				continue
			}
			if _, subscribed := slices.BinarySearch(t.subscribers, m); subscribed {
				t.taken[tp.Partition], result[m] = true, append(result[m], tp)
			}
		}
	}
	// Topics with few subscribers leave the least choice, so they go first.
	slices.SortStableFunc(all, func(a, b *uniformTopic) int { return len(a.subscribers) - len(b.subscribers) })
	for _, t := range all {
		for p := range t.partitions {
			if !t.taken[p] {
				m := t.leastLoaded(result)
				result[m] = append(result[m], event.TP{Topic: t.id, Partition: p})
			}
		}
	}
	for balance(result, byID) { // terminates, because each move lowers the sum of the squared loads
		for _, t := range all {
			t.candidates = nil
		}
	}
	return sortEach(result)
}

// balance considers each partition once, always taking from a most loaded member. It reports whether any moved.
func balance(result []partitions, topics map[event.UUID]*uniformTopic) (moved bool) {
	byLoad, untried, highest := map[int][]int{}, make([]int, len(result)), 0
	for m, ps := range result {
		byLoad[len(ps)], untried[m], highest = append(byLoad[len(ps)], m), len(ps), max(highest, len(ps))
	}
	for load := highest; load >= 2; load-- {
		for _, m := range byLoad[load] {
			for len(result[m]) == load && untried[m] > 0 {
				untried[m]--
				tp := result[m][untried[m]]
				if to := topics[tp.Topic].leastLoaded(result); len(result[to]) <= load-2 {
					result[m][untried[m]] = result[m][load-1]
					result[m], result[to] = result[m][:load-1], append(result[to], tp)
					byLoad[load-1], moved = append(byLoad[load-1], m), true
				}
			}
		}
		delete(byLoad, load)
	}
	return moved
}
