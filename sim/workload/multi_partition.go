package workload

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
)

// partitionRef identifies a partition by its topic's index in the header.
type partitionRef struct {
	topic     int
	partition int32
}

// partitionsOf returns op's partition and up to op.Extra following ones, continuing across topics. The extra
// partitions exclude topics that the plan deletes, because requests for those need special error handling.
func (c *Client) partitionsOf(op *fault.Op) []partitionRef {
	found := []partitionRef{{op.Topic, op.Partition}}
	at := found[0]
	for len(found) <= op.Extra {
		at.partition++
		for at.partition >= c.topics[at.topic].partitionCount() || c.topics[at.topic].ToDelete ||
			!c.topics[at.topic].known {
			at.topic, at.partition = max(c.plain, (at.topic+1)%len(c.topics)), 0
			if at.topic == op.Topic && c.topics[at.topic].ToDelete {
				return found
			}
		}
		if slices.Contains(found, at) {
			return found
		}
		found = append(found, at)
	}
	return found
}

// groupByTopic calls topic once per topic with its items, in order of first appearance.
func groupByTopic[T any](items []T, at func(T) partitionRef, topic func(t int, members []T)) {
	done := make([]bool, len(items))
	for i := range items {
		if done[i] {
			continue
		}
		var members []T
		for j := i; j < len(items); j++ {
			if at(items[j]).topic == at(items[i]).topic {
				done[j] = true
				members = append(members, items[j])
			}
		}
		topic(at(items[i]).topic, members)
	}
}

// matchesTopic reports whether a response entry refers to t: by name, or by ID in versions without names.
func matchesTopic(t *topic, name string, id [16]byte) bool {
	if name != "" {
		return t.Name == name
	}
	return event.UUID(t.id) == event.UUID(id)
}
