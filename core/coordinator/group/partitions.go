package group

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// partitions is a sorted set. Its methods do not modify it.
type partitions []event.TP

// newPartitions sorts tps and removes duplicates, in place.
func newPartitions(tps []event.TP) partitions {
	slices.SortFunc(tps, event.TP.Compare)
	return slices.Compact(tps)
}

func (ps partitions) has(tp event.TP) bool {
	_, found := slices.BinarySearchFunc(ps, tp, event.TP.Compare)
	return found
}

// without returns a copy that lacks the matching partitions.
func (ps partitions) without(match func(event.TP) bool) partitions {
	return slices.DeleteFunc(slices.Clone(ps), match)
}

// byTopic splits the set into one subset per topic.
func (ps partitions) byTopic() (runs []partitions) {
	for len(ps) > 0 {
		n := 1
		for n < len(ps) && ps[n].Topic == ps[0].Topic {
			n++
		}
		runs = append(runs, ps[:n])
		ps = ps[n:]
	}
	return runs
}

// size returns an upper bound on the bytes of a record value that holds the set.
func (ps partitions) size() int { return 8*len(ps) + fixedFields*(1+len(ps.byTopic())) }

// byID returns the set in the form that responses use. The result is not nil.
func (ps partitions) byID() []event.TopicPartitions {
	runs := ps.byTopic()
	topics := make([]event.TopicPartitions, len(runs))
	for i, run := range runs {
		topics[i].ID = run[0].Topic
		for _, tp := range run {
			topics[i].Partitions = append(topics[i].Partitions, tp.Partition)
		}
	}
	return topics
}

// named is like byID, but adds the topic names and omits deleted topics.
func (ps partitions) named(image *metadata.Image) (topics []event.TopicPartitions) {
	for _, entry := range ps.byID() {
		if topic := image.Topic(entry.ID); topic != nil {
			entry.Name = topic.Name
			topics = append(topics, entry)
		}
	}
	return topics
}
