package group

import (
	"cmp"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
)

// offsetTable holds a group's offsets, sorted by topic name. No topic is empty.
type offsetTable []topicOffsets

type topicOffsets struct {
	name    string
	offsets []offset // sorted by partition
	bytes   int      // sum of their footprints
}

// offset is one committed offset, in 32 bytes.
type offset struct {
	partition   int32
	leaderEpoch int32
	offset      int64
	committedAt int64 // Unix milliseconds
	attrs       *offsetAttrs
}

// offsetAttrs holds the fields that rarely differ within a topic. It is immutable, and adjacent offsets share it.
type offsetAttrs struct {
	topicID   event.UUID // zero if the record format has none
	metadata  string
	expiresAt int64 // Unix milliseconds; -1 unless the client chose a retention time
}

// search returns the index that topic has, or would have, and whether it is present.
func (t offsetTable) search(topic string) (int, bool) {
	return slices.BinarySearchFunc(t, topic, func(entry topicOffsets, name string) int {
		return strings.Compare(entry.name, name)
	})
}

func (t *topicOffsets) search(partition int32) (int, bool) {
	return slices.BinarySearchFunc(t.offsets, partition, func(o offset, p int32) int {
		return cmp.Compare(o.partition, p)
	})
}

// get returns an offset, or nil.
func (t offsetTable) get(topic string, partition int32) *offset {
	if i, ok := t.search(topic); ok {
		if j, ok := t[i].search(partition); ok {
			return &t[i].offsets[j]
		}
	}
	return nil
}

// put adds or replaces o, with the given attributes.
func (t *offsetTable) put(topic string, o offset, attrs offsetAttrs) {
	i, found := t.search(topic)
	if !found {
		*t = slices.Insert(*t, i, topicOffsets{name: topic})
	}
	entry := &(*t)[i]
	j, found := entry.search(o.partition)

	// To save memory, o shares equal attributes with the offset that it replaces or with a neighbor.
	for _, near := range entry.offsets[max(j-1, 0):min(j+2, len(entry.offsets))] {
		if *near.attrs == attrs {
			o.attrs = near.attrs
			break
		}
	}
	if o.attrs == nil {
		o.attrs = new(attrs)
	}

	entry.bytes += attrs.footprint()
	if found {
		entry.bytes -= entry.offsets[j].attrs.footprint()
		entry.offsets[j] = o
	} else {
		entry.offsets = slices.Insert(entry.offsets, j, o)
	}
}

// remove deletes an offset and reports whether it existed.
func (t *offsetTable) remove(topic string, partition int32) bool {
	i, found := t.search(topic)
	if !found {
		return false
	}
	entry := &(*t)[i]
	j, found := entry.search(partition)
	if !found {
		return false
	}

	entry.bytes -= entry.offsets[j].attrs.footprint()
	entry.offsets = slices.Delete(entry.offsets, j, j+1)
	entry.checkBytes()
	if len(entry.offsets) == 0 {
		*t = slices.Delete(*t, i, i+1)
	}
	return true
}

// checkBytes checks the total after offsets have been removed.
func (t *topicOffsets) checkBytes() {
	if t.bytes < len(t.offsets)*offsetBytes || len(t.offsets) == 0 && t.bytes != 0 {
		invariant.Violated("G-14: %d offsets of topic %q are counted as %d bytes", len(t.offsets), t.name, t.bytes)
	}
}

// belongsTo reports whether o was committed for t, which may be nil, and not for a deleted topic of the same name.
func (o *offset) belongsTo(t *metadata.Topic) bool {
	return t != nil && (o.attrs.topicID == t.ID || o.attrs.topicID.IsZero())
}

// describe returns o as clients see it.
func (o *offset) describe() event.PartitionOffset {
	p := event.PartitionOffset{
		Partition: o.partition, LeaderEpoch: o.leaderEpoch, Offset: o.offset, Metadata: o.attrs.metadata,
	}
	if o.leaderEpoch == mirroredEpoch {
		p.LeaderEpoch = -1
	}
	return p
}
