package controller

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
	"pgregory.net/rapid"
)

// C-11: for any rack layout, each partition spans as many racks as possible, and leaders and replicas are balanced.
func TestSpread_OverRacks(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		names := rapid.SliceOfN(rapid.SampledFrom([]string{"", "a", "b", "c", "d"}), 1, 12).Draw(t, "racks")
		brokers, racks := []*metadata.Broker(nil), map[string]int{}
		for i, rack := range names {
			brokers = append(brokers, &metadata.Broker{Node: event.NodeID(i), Rack: rack})
			racks[rack]++
		}
		replicas := rapid.IntRange(1, min(5, len(names))).Draw(t, "replicas")
		c := New(Config{Rand: rand.New(rapid.Uint64().Draw(t, "seed"))})
		plan := c.placeOnActive(brokers, rapid.IntRange(1, 50).Draw(t, "partitions"), replicas)
		leads, holds := make([]int, len(names)), make([]int, len(names))
		for _, nodes := range plan {
			in := map[string]int{}
			for _, n := range nodes {
				in[names[n]]++
				holds[n]++
			}
			leads[nodes[0]]++
			if len(slices.Compact(slices.Sorted(slices.Values(nodes)))) != replicas {
				t.Fatalf("got %v, want %d distinct brokers", nodes, replicas)
			}
			if len(in) != min(replicas, len(racks)) {
				t.Fatalf("%v spans only racks %v of %v", nodes, in, racks)
			}
		}
		if slices.Max(leads)-slices.Min(leads) > 1 {
			t.Fatalf("leaders by broker: %v", leads)
		}
		// Brokers in small racks get more replicas, so compare within a rack. Round-robin placement in a single rack
		// can differ by up to the replication factor.
		limit := 2
		if len(racks) == 1 {
			limit = replicas
		}
		for i := range names {
			for j := range names {
				if names[i] == names[j] && holds[i]-holds[j] > limit {
					t.Fatalf("replicas by broker: %v, in racks %q", holds, names)
				}
			}
		}
	})
}

// With racks of equal size, replicas are balanced across all brokers.
func TestSpread_OverEqualRacks(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		racks, each := rapid.IntRange(2, 5).Draw(t, "racks"), rapid.IntRange(1, 4).Draw(t, "brokers in each")
		var brokers []*metadata.Broker
		for i := range racks * each {
			brokers = append(brokers, &metadata.Broker{Node: event.NodeID(i), Rack: string(rune('a' + i%racks))})
		}
		holds := make([]int, len(brokers))
		c := New(Config{Rand: rand.New(rapid.Uint64().Draw(t, "seed"))})
		for _, nodes := range c.placeOnActive(brokers, rapid.IntRange(1, 50).Draw(t, "partitions"),
			rapid.IntRange(1, min(5, len(brokers))).Draw(t, "replicas")) {
			for _, n := range nodes {
				holds[n]++
			}
		}
		if slices.Max(holds)-slices.Min(holds) > 2 {
			t.Fatalf("replicas by broker: %v", holds)
		}
	})
}
