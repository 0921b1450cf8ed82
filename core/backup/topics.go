package backup

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// Other clients may create and delete topics more often than an attempt can finish, so neither ends one
// (docs/internals/design/recovery.md#backups). A deleted topic leaves the backup. A topic that is created after the
// last refresh is left to the next backup, unless a transaction in the cut has used it.

// leaderWait is how long the leaders of a new topic may take to learn of it.
const leaderWait = event.Second

// topicKey identifies a topic under one name.
type topicKey struct {
	name string
	id   event.UUID
}

// topicsOf returns the topics of a view. The map is never iterated.
func topicsOf(view *event.MetadataReply) map[topicKey]*event.MetadataTopicReply {
	topics := make(map[topicKey]*event.MetadataTopicReply, len(view.Topics))
	for i := range view.Topics {
		t := &view.Topics[i]
		topics[topicKey{t.Name, t.ID}] = t
	}
	return topics
}

// dropTopics removes the matching topics from the attempt, and returns their names.
func (c *Copier) dropTopics(matches func(topicKey) bool) (names map[string]bool) {
	c.view.Topics = slices.DeleteFunc(c.view.Topics, func(t event.MetadataTopicReply) bool {
		return matches(topicKey{t.Name, t.ID})
	})
	c.snapshot.Topics = slices.DeleteFunc(c.snapshot.Topics, func(t *Topic) bool {
		return matches(topicKey{t.Name, t.ID})
	})
	for _, s := range c.cutter.scans {
		if !s.dropped && matches(topicKey{s.topic.Name, s.topic.ID}) {
			s.dropped = true
			put(&names, s.topic.Name, true)
		}
	}
	return names
}

// dropDeleted removes the topics that current lacks from the attempt, and returns their names.
func (c *Copier) dropDeleted(current *event.MetadataReply) map[string]bool {
	remaining := topicsOf(current)
	return c.dropTopics(func(key topicKey) bool { return remaining[key] == nil })
}

// Deleted returns the names of the topics that a successful Run has left out because they were deleted meanwhile, in
// order. The snapshot may have a new topic with such a name.
func (c *Copier) Deleted() (names []string) {
	byName := func(a, b topicKey) int { return cmp.Compare(a.name, b.name) }
	remaining := topicsOf(c.view)
	for _, key := range slices.SortedFunc(maps.Keys(c.seen), byName) {
		if remaining[key] == nil && !c.isOmitted(key.name, AllPartitions) {
			names = append(names, key.name)
		}
	}
	return slices.Compact(names)
}

// withoutDeleted returns the culprits whose topics still exist. The error is not a temporary one.
func (c *Copier) withoutDeleted(culprits []Omission) ([]Omission, error) {
	if mutant.Enabled(mutant.BackupRetriesDeleted) {
		return culprits, nil
	}
	if len(culprits) == 0 {
		return nil, nil
	}
	current, err := c.readCurrentMetadata()
	if _, again := errors.AsType[*temporary](err); again {
		return culprits, nil // They are the first cause.
	} else if err != nil {
		return nil, err
	}
	deleted := c.dropDeleted(current)
	return slices.DeleteFunc(culprits, func(o Omission) bool { return deleted[o.Topic] }), nil
}

// areNew reports whether all culprits are partitions that have appeared during the backup, and have yet to respond.
func (c *Copier) areNew(culprits []Omission) bool {
	return !slices.ContainsFunc(culprits, func(o Omission) bool {
		t := c.snapshot.Topic(o.Topic)
		return t == nil || !c.sources[t.Logs[o.Partition]].isNew
	})
}

// addCreated adds the topics of current that the view lacks to the cut, and returns the end offsets of their logs. The
// logs have no seeds, and dropCreated removes them again.
func (c *Copier) addCreated(current *event.MetadataReply) (ends []int64, err error) {
	if mutant.Enabled(mutant.BackupIgnoresCreated) {
		return nil, nil
	}
	known, first := topicsOf(c.view), len(c.cutter.scans)
	for i := range current.Topics {
		from := &current.Topics[i]
		if known[topicKey{from.Name, from.ID}] != nil {
			continue
		}
		if metadata.IsCoordinatorTopic(from.Name) {
			return nil, retryf("topic %s was created during the cut", from.Name)
		}
		if err := failedBy(c.findUnavailable(from)...); err != nil {
			return nil, err
		}
		if len(from.Partitions) > 0 {
			c.addTopic(from)
		}
	}
	if len(c.cutter.scans) == first {
		return nil, nil
	}

	starts, err := c.listOffsetsFrom(first, event.TimestampEarliest)
	if err != nil {
		return nil, err
	}
	for i, s := range c.cutter.scans[first:] {
		s.log.trim(starts[first+i])
	}
	ends, err = c.listOffsetsFrom(first, event.TimestampLatest)
	if err != nil {
		return nil, err
	}
	_, err = c.confirmLeaders()
	return ends[first:], err
}

func (c *Copier) addTopic(from *event.MetadataTopicReply) {
	t := c.updateTopic(from)
	at, _ := slices.BinarySearchFunc(c.snapshot.Topics, t, func(a, b *Topic) int { return cmp.Compare(a.Name, b.Name) })
	c.snapshot.Topics = slices.Insert(c.snapshot.Topics, at, t)
	c.view.Topics = append(c.view.Topics, *from)
	c.cutter.addTopic(t)
}

// dropCreated removes the topics of the scans from the index first, which addCreated has added. If the cut depends on
// one, it is repeated with seeds for that topic: an undeleted one has old transactions, which the cut must not omit.
func (c *Copier) dropCreated(first int) error {
	created := map[topicKey]bool{}
	for _, s := range c.cutter.scans[first:] {
		if !s.dropped && (s.end > 0 || s.consumed > 0) {
			return retryf("a transaction has used topic %s, which was created during the cut", s.topic.Name)
		}
		created[topicKey{s.topic.Name, s.topic.ID}] = true
	}
	c.dropTopics(func(key topicKey) bool { return created[key] })
	return nil
}
