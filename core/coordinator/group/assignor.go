package group

import (
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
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
	for _, topic := range topics {
		next := int32(0)
		for i, member := range topic.subscribers {
			// Rounding up gives the extra partitions to the first subscribers.
			subscribersLeft := int32(len(topic.subscribers) - i)
			count := (topic.partitions - next + subscribersLeft - 1) / subscribersLeft
			for range count {
				result[member] = append(result[member], event.TP{Topic: topic.id, Partition: next})
				next++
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
		for len(t.candidates) > 0 {
			member := t.candidates[0]
			if len(result[member]) <= t.floor {
				return member
			}
			t.candidates = t.candidates[1:]
		}

		t.candidates = t.subscribers
		t.floor = math.MaxInt
		for _, member := range t.subscribers {
			t.floor = min(t.floor, len(result[member]))
		}
	}
}

// assignUniform starts from the previous assignment and moves partitions until no member could pass one to a member
// with at least two fewer. If all subscriptions are equal, it moves as few as possible.
func assignUniform(topics []subscribedTopic, previous []partitions) []partitions {
	all := make([]*uniformTopic, len(topics))
	byID := make(map[event.UUID]*uniformTopic, len(topics))
	for i, topic := range topics {
		all[i] = &uniformTopic{subscribedTopic: topic, taken: make([]bool, topic.partitions)}
		byID[topic.id] = all[i]
	}

	// Each member keeps those of its partitions that still exist and to which it still subscribes.
	result := make([]partitions, len(previous))
	for member := range previous {
		for _, tp := range previous[member] {
			topic := byID[tp.Topic]
			if topic != nil && topic.allows(member, tp.Partition) && !topic.taken[tp.Partition] {
				topic.taken[tp.Partition] = true
				result[member] = append(result[member], tp)
			}
		}
	}

	// The other partitions go to the least loaded subscribers. Topics with few subscribers leave the least choice, so
	// they go first.
	slices.SortStableFunc(all, func(a, b *uniformTopic) int { return len(a.subscribers) - len(b.subscribers) })
	for _, topic := range all {
		for partition := range topic.partitions {
			if !topic.taken[partition] {
				member := topic.leastLoaded(result)
				result[member] = append(result[member], event.TP{Topic: topic.id, Partition: partition})
			}
		}
	}

	// This loop terminates, because each move lowers the sum of the squared loads.
	for {
		moved := balance(result, byID)
		if !moved {
			return sortEach(result)
		}
		for _, topic := range all {
			topic.candidates = nil
		}
	}
}

// allows reports whether the topic has the partition, and the member subscribes to the topic.
func (t *subscribedTopic) allows(member int, partition int32) bool {
	_, subscribed := slices.BinarySearch(t.subscribers, member)
	return subscribed && partition >= 0 && partition < t.partitions
}

// balance considers each partition once, always taking from a most loaded member. It reports whether any moved.
func balance(result []partitions, topics map[event.UUID]*uniformTopic) (moved bool) {
	byLoad := map[int][]int{}           // members by their number of partitions
	untried := make([]int, len(result)) // result[member][:untried[member]] has not been considered yet
	highest := 0
	for member, assigned := range result {
		load := len(assigned)
		byLoad[load] = append(byLoad[load], member)
		untried[member] = load
		highest = max(highest, load)
	}

	for load := highest; load >= 2; load-- {
		for _, from := range byLoad[load] {
			for len(result[from]) == load && untried[from] > 0 {
				untried[from]--
				tp := result[from][untried[from]]
				to := topics[tp.Topic].leastLoaded(result)
				if len(result[to]) > load-2 {
					continue
				}

				result[from][untried[from]] = result[from][load-1]
				result[from] = result[from][:load-1]
				result[to] = append(result[to], tp)
				byLoad[load-1] = append(byLoad[load-1], from)
				moved = true
			}
		}
		delete(byLoad, load)
	}
	return moved
}

// checkTargets checks the result of an assignor (G-12).
func checkTargets(groupID string, topics []subscribedTopic, targets []partitions) {
	subscribed := 0
	for _, topic := range topics {
		subscribed += int(topic.partitions)
	}
	assigned := 0
	for _, target := range targets {
		assigned += len(target)
	}
	if assigned != subscribed {
		invariant.Violated("G-12: group %q subscribes to %d partitions, but its targets have %d",
			groupID, subscribed, assigned)
	}

	if invariant.Expensive {
		byID := map[event.UUID]*subscribedTopic{}
		for i := range topics {
			byID[topics[i].id] = &topics[i]
		}
		seen := map[event.TP]bool{}
		for member, target := range targets {
			for _, tp := range target {
				topic := byID[tp.Topic]
				if seen[tp] || topic == nil || !topic.allows(member, tp.Partition) {
					invariant.Violated("G-12: group %q assigns %s twice, or to a non-subscriber", groupID, tp)
				}
				seen[tp] = true
			}
		}
	}
}
