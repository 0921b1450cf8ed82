package metadata

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func TestMinISR(t *testing.T) {
	for name, c := range map[string]struct {
		topic, all, one, another string
		replicas, want           int
	}{
		"nothing is set":          {"", "", "", "", 3, 1},
		"topic override":          {"2", "3", "1", "", 3, 2},
		"for all brokers":         {"", "2", "", "", 3, 2},
		"higher broker override":  {"", "2", "3", "", 3, 2},
		"lower broker override":   {"", "3", "3", "2", 3, 2},
		"broker override only":    {"", "", "3", "", 3, 1}, // the others' static settings are unknown
		"topic value is capped":   {"5", "", "", "", 3, 3},
		"cluster value is capped": {"", "5", "", "", 2, 2},
	} {
		for _, topics := range []int{1, leafMax - 1, leafMax, 3 * leafMax} { // topic configs sort before broker configs
			im := commit(t, New(event.UUID{7}), &TopicRecord{Name: "a", ID: topicA}, &PartitionRecord{
				Topic: topicA, Replicas: []event.NodeID{1, 2, 3}[:c.replicas], ISR: []event.NodeID{1}, Leader: 1,
			})
			for i := range topics {
				id := fmt.Sprintf("%03d", i)
				im = commit(t, im, &TopicRecord{Name: id, ID: event.UUID{1, byte(i)}},
					&ConfigRecord{Type: event.ResourceTopic, Name: id, Key: "min.insync.replicas", Value: "1"})
			}
			for _, r := range []*ConfigRecord{
				{Type: event.ResourceTopic, Name: "a", Value: c.topic}, {Type: event.ResourceBroker, Value: c.all},
				{Type: event.ResourceBroker, Name: "1", Value: c.one}, {
					Type: event.ResourceBroker, Name: "10", Value: c.another,
				},
			} {
				r.Key = "min.insync.replicas"
				if r.Value != "" {
					im = commit(t, im, r)
				}
			}
			topic := im.Topic(topicA)
			if got := im.MinISR().Of(topic, topic.Partition(0)); got != c.want {
				t.Errorf("%s, with %d other topics: got %d, want %d", name, topics, got, c.want)
			}
		}
	}
}
