package group

import (
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// Offsets are keyed by topic name, but a topic gives up its name in the trash and may return with another
// (docs/internals/design/recovery.md#the-trash). Before the coordinator uses a group, it therefore moves each offset to
// the key that its topic ID has now (G-15):
//
//	old name --> "@@" + topic ID, which no other topic can claim --> new name, once the topic has one
//
// Each move writes the new key before it deletes the old one, so the next coordinator can finish an interrupted move.

// parkedPrefix starts a parkedName. Builds before commit c0724efd used one "@", in records of type keyOffset. Such a
// key is just another old name, so its offset moves and its record gets a tombstone of the same type.
const parkedPrefix = "@@"

// parkedName returns the name under which the offsets of a topic are kept while it has none of its own.
func parkedName(id event.UUID) string { return parkedPrefix + metadata.IDString(id) }

// followRenames moves the offsets of the topics that have been deleted or undeleted.
func (g *group) followRenames() {
	image := g.runtime.Image()
	if g.namesChecked == image.Offset() {
		return
	}
	if mutant.Enabled(mutant.TrashLosesOffsets) {
		return
	}
	g.namesChecked = image.Offset()
	g.moveOffsets(func(key string, t *metadata.Topic) string {
		if key == t.Name {
			return key
		}
		return parkedName(t.ID)
	})
	g.moveOffsets(func(key string, t *metadata.Topic) string {
		if t.IsDeleted() {
			return key
		}
		return t.Name
	})
}

// offsetMove changes the topic in the key of one partition's offsets.
type offsetMove struct {
	from, to  string
	topicID   event.UUID
	partition int32
}

// moveOffsets gives each offset of a stored topic the key that destination returns for its present one.
func (g *group) moveOffsets(destination func(key string, t *metadata.Topic) string) {
	var moves []offsetMove
	var topic *metadata.Topic // of the previous offset, which usually has the same one
	plan := func(key string, o *offset) {
		if topic == nil || topic.ID != o.attrs.topicID {
			topic = g.runtime.Image().StoredTopic(o.attrs.topicID)
		}
		if topic == nil {
			return
		}
		if to := destination(key, topic); to != key {
			moves = append(moves, offsetMove{from: key, to: to, topicID: topic.ID, partition: o.partition})
		}
	}

	for _, entry := range g.offsets {
		for i := range entry.offsets {
			plan(entry.name, &entry.offsets[i])
		}
	}
	for _, key := range slices.Sorted(maps.Keys(g.staged)) {
		for _, partition := range slices.Sorted(maps.Keys(g.staged[key])) {
			for _, staged := range g.staged[key][partition] {
				plan(key, &staged.offset)
			}
		}
	}
	for _, m := range moves {
		g.move(m)
	}
}

// move applies m to the committed offset and to those in open transactions. Anything else that has the old key belongs
// to a purged topic. A repeated move has no effect.
func (g *group) move(m offsetMove) {
	committed, staged := g.offsets.get(m.from, m.partition), g.staged[m.from][m.partition]
	if committed == nil && len(staged) == 0 {
		return
	}
	// Writing a copy again would supersede the staged offsets of the original.
	if committed != nil && committed.attrs.topicID == m.topicID && !committed.equal(g.offsets.get(m.to, m.partition)) {
		g.rewriteOffset(m.to, *committed, nil)
	}
	for _, s := range staged {
		if !s.superseded && s.offset.attrs.topicID == m.topicID {
			g.rewriteOffset(m.to, s.offset, &g.coordinator.producers.byID[s.producerID].Producer)
		}
	}
	g.offsets.remove(m.from, m.partition)
	g.writeOffsetTombstone(m.from, m.partition)
}

// rewriteOffset writes and applies o under another topic name. txn is as for putOffset.
func (g *group) rewriteOffset(topic string, o offset, txn *event.Producer) {
	c, attrs := g.coordinator, *o.attrs
	if old := g.offsets.get(topic, o.partition); old != nil && old.attrs.topicID != attrs.topicID &&
		g.runtime.Image().StoredTopic(old.attrs.topicID) != nil {
		invariant.Violated("G-15: group %q moves an offset to %s-%d, which has that of another topic", g.id, topic,
			o.partition)
	}
	key := appendOffsetKey(c.buf[:0], g.id, topic, o.partition)
	c.buf = appendOffsetValue(key, &o, &attrs)
	g.storeOffset(key, c.buf[len(key):], txn)
	o.attrs = nil
	g.putOffset(topic, o, attrs, txn)
}

// equal reports whether other, which may be nil, is a copy of o.
func (o *offset) equal(other *offset) bool {
	return other != nil && o.describe() == other.describe() && o.committedAt == other.committedAt &&
		*o.attrs == *other.attrs
}

// isInTrash reports whether the topic of o is deleted, but can still be undeleted.
func (o *offset) isInTrash(image *metadata.Image) bool {
	t := image.StoredTopic(o.attrs.topicID)
	return t != nil && t.IsDeleted()
}
