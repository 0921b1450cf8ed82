package fault

import "testing"

func TestDrawReplication_FitsClusterSize(t *testing.T) {
	replicas, least, topics := map[int16]int{}, map[int32]int{}, 0
	for seed := range uint64(400) {
		h := generate(seed, "replicas").Header
		for _, topic := range h.Topics {
			if h.NodeCount() == 1 {
				if topic.Replicas != 0 || topic.MinInsync != 0 {
					t.Fatalf("seed %d: got topic %+v on a single broker, want no replication", seed, topic)
				}
				continue
			}
			if topic.Replicas < 1 || int(topic.Replicas) > min(5, h.NodeCount()) || topic.MinInsync < 1 ||
				topic.MinInsync > int32(topic.Replicas) {
				t.Fatalf("seed %d: invalid replication settings for %d nodes: %+v", seed, h.NodeCount(), topic)
			}
			topics++
			replicas[topic.Replicas]++
			least[topic.MinInsync]++
		}
		if h := generate(seed, "quorum").Header; h.Replicated() {
			t.Fatalf("seed %d: profile quorum has replicated topics, want none", seed)
		}
	}
	if replicas[3] < topics/2 || least[2] < topics/2 || replicas[1] == 0 || replicas[5] == 0 || least[1] == 0 ||
		least[3] == 0 {
		t.Fatalf("%d topics: got replication factors %v and min ISR %v, want mostly 3 and 2 plus the extremes",
			topics, replicas, least)
	}
}

func TestPlan_LowestMinInsync(t *testing.T) {
	p := &Plan{Header: Header{Topics: []Topic{
		{Name: "one"}, {Name: "two", Replicas: 3, MinInsync: 2}, {Name: "weak", Replicas: 3, MinInsync: 1},
		{Name: "lowered", Replicas: 3, MinInsync: 3},
		{Name: "beyond", Replicas: 2, MinInsync: 3}, {Name: "reset", Replicas: 3, MinInsync: 2},
	}}, Ops: []Op{
		{Do: "alter-config", Topic: 3, Key: "min.insync.replicas", Value: "2"}, {
			Do: "alter-config", Topic: 3, Key: "segment.bytes", Value: "1",
		},
		{Do: "alter-config", Topic: 1, Key: "min.insync.replicas", Value: "3"}, {
			Do: "alter-config", Topic: 5, Key: "min.insync.replicas",
		},
	}}
	for topic, want := range map[string]int{
		"one": 1, "two": 2, "weak": 1, "lowered": 2, "beyond": 3, "reset": 1, "unknown": 1,
	} {
		if got := p.LowestMinInsync(topic); got != want {
			t.Errorf("%s: got %d, want %d", topic, got, want)
		}
	}
}

// A role trigger follows the role as it moves between nodes.
func TestScheduler_MatchesCurrentRole(t *testing.T) {
	w := NewScheduler([]Fault{{ID: 1, Do: DoKill, On: Trigger{Role: RoleLeader, Topic: 1, Point: AtEvent, Nth: 2}}})
	leader := 2
	w.HasRole = func(node int, on *Trigger) bool { return on.Role == RoleLeader && on.Topic == 1 && node == leader }
	for _, step := range []struct {
		node, leader int
		fires        bool
	}{{0, 2, false}, {2, 2, false}, {2, 0, false}, {0, 0, true}, {0, 0, false}} {
		leader = step.leader
		if f := w.Observe(&Occurrence{Node: step.node, Point: AtEvent}); (f != nil) != step.fires {
			t.Fatalf("%+v: %v", step, f)
		}
	}
}
