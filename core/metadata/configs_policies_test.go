package metadata

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func TestThrottledReplicas_Syntax(t *testing.T) {
	long := "0:0"
	for p := range 2000 {
		long += fmt.Sprintf(",%d:1", p)
	}
	d := findConfig(topicConfigs, LeaderThrottledReplicas)
	for text, want := range map[string]string{
		" * ": "*", "0:1, 00:1,2:03": "0:1,2:3", long: long, "*,0:1": "", "1": "", "-1:2": "", "1:2:3": "",
	} {
		if got, reason := d.Parse(text); got != want || (reason == "") != (want != "") {
			t.Errorf("%.20q: got %.20q, %s", text, got, reason)
		}
	}
}

func TestThrottleRates_AreDividedAmongBusyShards(t *testing.T) {
	s, _ := NewSettings([]event.ConfigEntry{{Key: FollowerThrottledRate, Value: "1200"}}, 0)
	for list, want := range map[string]int64{"1:2,2:3": 1200, "*": 300} {
		id := event.UUID{9}
		records := []Record{
			&TopicRecord{Name: "t", ID: id},
			&ConfigRecord{Type: event.ResourceTopic, Name: "t", Key: FollowerThrottledReplicas, Value: list},
		}
		for p := range int32(32) {
			records = append(records, &PartitionRecord{
				Topic: id, Partition: p, Leader: NoLeader, Replicas: []event.NodeID{1, 2}, ISR: []event.NodeID{1},
				Directories: make([]event.UUID, 2),
			})
		}
		e := New(id).Edit()
		for i, r := range records {
			if err := e.Apply(int64(i), 0, r); err != nil {
				t.Fatal(err)
			}
		}
		im := e.Image()
		if got := im.ThrottleRates(s, 2, 4); got != (event.ThrottleRates{Follower: want}) {
			t.Errorf("%s: got %+v, want a follower rate of %d", list, got, want)
		}
		for p := range im.Topic(id).Partitions() {
			if got := im.Throttled(im.Topic(id), p, 2); got != (list == "*" || p.Number == 1) {
				t.Errorf("%s: partition %d has Throttled=%t", list, p.Number, got)
			}
		}
	}
}

func TestSegmentJitter_StaysBelowSegmentMs(t *testing.T) {
	s, _ := NewSettings([]event.ConfigEntry{{Key: "log.roll.jitter.hours", Value: "1"}}, 0)
	seen := map[int64]bool{}
	for p := range int32(100) {
		seen[segmentJitter(event.TP{Partition: p}, s.topicNumber("segment.jitter.ms", nil), 3)] = true
	}
	if len(seen) != 3 || !seen[0] || !seen[2] {
		t.Errorf("got jitters %v, want 0 to 2", seen)
	}
}
