package disks

import (
	"maps"
	"testing"
)

func TestPlan(t *testing.T) {
	replicas := func(n int, fixed bool) (list []Replica) {
		for i := range n {
			list = append(list, Replica{Topic: "t", Partition: int32(i), Bytes: 1 << 30, Fixed: fixed})
		}
		return list
	}
	for name, c := range map[string]struct {
		shards []Shard
		want   map[string]int // moves by target
	}{
		"even": {[]Shard{{"/a/0", false, replicas(3, false)}, {"/b/1", false, replicas(2, false)}}, nil},
		"an added disk gets half, in two shards": {
			[]Shard{{"/a/0", false, replicas(8, false)}, {Path: "/b/1"}, {Path: "/b/2"}},
			map[string]int{"/b/1": 2, "/b/2": 2},
		},
		"a cordoned disk is emptied": {
			[]Shard{{"/a/0", true, replicas(2, false)}, {"/b/1", false, replicas(9, false)}, {"/c/2", true, nil}},
			map[string]int{"/b/1": 2},
		},
		"only copies stay": {[]Shard{{"/a/0", false, replicas(8, true)}, {Path: "/b/1"}}, nil},
		"all are cordoned": {[]Shard{{"/a/0", true, replicas(8, false)}}, nil},
	} {
		got := map[string]int{}
		for _, m := range Plan(1, c.shards) {
			got[m.To]++
		}
		if !maps.Equal(got, c.want) {
			t.Errorf("%s: got moves to %v, want %v", name, got, c.want)
		}
	}
}
