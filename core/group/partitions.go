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
		runs, ps = append(runs, ps[:n]), ps[n:]
	}
	return runs
}

// size returns an upper bound on the bytes of a record value that holds the set.
func (ps partitions) size() int { return 8*len(ps) + fixedFields*(1+len(ps.byTopic())) }

// named returns the set with topic names, omitting deleted topics. The result is not nil.
func (ps partitions) named(im *metadata.Image) []event.TopicPartitions {
	topics := []event.TopicPartitions{}
	for _, run := range ps.byTopic() {
		if t := im.Topic(run[0].Topic); t != nil {
			x := event.TopicPartitions{MetadataTopic: event.MetadataTopic{Name: t.Name, ID: t.ID}}
			for _, tp := range run {
				x.Partitions = append(x.Partitions, tp.Partition)
			}
			topics = append(topics, x)
		}
	}
	return topics
}
