package group

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
)

// shareOrigins holds what each topic was when a share group subscribed to it, by a hash of its name. Any other
// partition of that name is newer than the subscription, so "latest" means its beginning (G-19). Hashes keep the size
// of an entry fixed, because all are in the group's record.
type shareOrigins map[uint64]shareOrigin

type shareOrigin struct {
	id         uint64 // a hash of the topic's ID; 0 if it did not exist
	partitions int32
}

// originBytes is the encoded size of one entry of shareOrigins.
const originBytes = 20

func originOf(t *metadata.Topic) shareOrigin {
	if t == nil {
		return shareOrigin{}
	}
	return shareOrigin{id: rand.Label(t.ID.String()), partitions: t.Count()}
}

// noteOrigins records the topics that have gained their first subscriber, and reports whether there were any. It then
// forgets those that have neither a subscriber nor a state. A group without members therefore remembers its topics.
func (g *shareGroup) noteOrigins() (changed bool) {
	image, wanted := g.runtime.Image(), map[uint64]bool{}
	limit := (g.runtime.MaxRecord() - len(g.group.id) - fixedFields) / originBytes
	for _, m := range g.sortedMembers() {
		for _, name := range m.topics {
			key := rand.Label(name)
			wanted[key] = true
			if !g.hasOrigin(key) && len(g.origins) < limit {
				g.origins[key] = originOf(image.TopicNamed(name))
				changed = true
			}
		}
	}
	if len(wanted) == 0 || len(g.origins) <= len(wanted) && !changed {
		return changed
	}
	for _, tp := range g.partitions() {
		if t := image.Topic(tp.Topic); t != nil {
			wanted[rand.Label(t.Name)] = true
		}
	}
	for _, key := range slices.Sorted(maps.Keys(g.origins)) {
		if !wanted[key] {
			delete(g.origins, key)
			changed = true
		}
	}
	return changed
}

func (g *shareGroup) hasOrigin(key uint64) bool {
	_, found := g.origins[key]
	return found
}

// firstStart returns the start offset of a partition that has no state, or -1 if its leader is to choose one.
func (g *shareGroup) firstStart(tp event.TP) int64 {
	image := g.runtime.Image()
	t := image.Topic(tp.Topic)
	// A mirror brings older records, and the group's offsets for them.
	if t == nil || image.IsMirrored(t.Name) ||
		image.GroupText(g.group.id, metadata.ShareOffsetReset, "latest") != "latest" {
		return -1
	}
	origin, found := g.origins[rand.Label(t.Name)]
	if !found || origin.id == originOf(t).id && tp.Partition < origin.partitions {
		return -1
	}
	return 0 // The leader moves on to the log start offset.
}

func (o shareOrigins) encode() (b []byte) {
	for _, key := range slices.Sorted(maps.Keys(o)) {
		b = binary.BigEndian.AppendUint64(b, key)
		b = binary.BigEndian.AppendUint64(b, o[key].id)
		b = binary.BigEndian.AppendUint32(b, uint32(o[key].partitions))
	}
	return b
}

func (o shareOrigins) decode(d decoder) {
	for d.Len() >= originBytes {
		key := uint64(d.Int64())
		o[key] = shareOrigin{id: uint64(d.Int64()), partitions: d.Int32()}
	}
}
