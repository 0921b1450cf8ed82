package group

import (
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
)

func TestAssignRange_CoPartitions(t *testing.T) {
	var got [][]int32
	for _, ps := range assignRange([]subscribedTopic{
		{event.UUID{1}, 7, []int{0, 1, 2}}, {event.UUID{2}, 7, []int{0, 1, 2}}, {event.UUID{3}, 1, []int{1, 3}},
	}, 4) {
		got = append(got, numbers(ps))
	}
	if want := "[[0 1 2 0 1 2] [3 4 3 4 0] [5 6 5 6] []]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

// Each partition goes to one subscriber, and no single move improves the balance. With equal subscriptions, no
// balanced assignment keeps more partitions in place.
func TestAssignUniform_IsCompleteBalancedAndSticky(t *testing.T) {
	for seed := range uint64(2000) {
		rng, equal := rand.New(seed), seed%2 == 0
		previous, topics, total := make([]partitions, 1+rng.IntN(7)), make([]subscribedTopic, 1+rng.IntN(4)), 0
		for i := range topics {
			topics[i] = subscribedTopic{id: event.UUID{byte(i)}, partitions: int32(1 + rng.IntN(12))}
			for m := range previous {
				if equal || m == i%len(previous) || rng.Chance(1, 2) {
					topics[i].subscribers = append(topics[i].subscribers, m)
				}
			}
			for p := range topics[i].partitions {
				total++
				if m := rng.IntN(1 + rng.IntN(len(previous)+2)); m < len(previous) {
					previous[m] = append(previous[m], event.TP{Topic: topics[i].id, Partition: p})
				}
			}
		}
		result := assignUniform(topics, previous)
		if all := slices.Concat(result...); len(all) != total || len(newPartitions(all)) != total {
			t.Fatalf("seed %d: %v does not cover %d partitions once", seed, result, total)
		}
		moved, excess, over := 0, 0, 0
		for m, ps := range result {
			for _, tp := range ps {
				subscribers := topics[tp.Topic[0]].subscribers
				if !slices.Contains(subscribers, m) ||
					slices.ContainsFunc(subscribers, func(x int) bool { return len(result[x]) <= len(ps)-2 }) {
					t.Fatalf("seed %d: member %d should not have %v", seed, m, tp)
				}
			}
			moved += len(previous[m].without(ps.has))
			if n := len(previous[m]) - total/len(result); n > 0 {
				excess, over = excess+n, over+1
			}
		}
		if least := excess - min(over, total%len(result)); equal && moved != least {
			t.Fatalf("seed %d: moved %d partitions, want %d", seed, moved, least)
		}
	}
}

func BenchmarkAssignUniform_1000Members50000Partitions(b *testing.B) {
	var topics []subscribedTopic
	everyMember := make([]int, 1000)
	for m := range everyMember {
		everyMember[m] = m
	}
	for i := range byte(100) {
		topics = append(topics, subscribedTopic{event.UUID{i}, 500, everyMember})
	}
	previous := assignRange(topics, len(everyMember)) // half of the members have nothing
	for b.Loop() {
		assignUniform(topics, previous)
	}
}
