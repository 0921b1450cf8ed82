package group

import (
	"cmp"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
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
	*offsetAttrs
}

// offsetAttrs holds the fields that rarely differ within a topic. It is immutable, and adjacent offsets share it.
type offsetAttrs struct {
	topicID   event.UUID // zero if the record format has none
	metadata  string
	expiresAt int64 // Unix milliseconds; -1 unless the client chose a retention time
}

func (t offsetTable) search(topic string) (int, bool) {
	return slices.BinarySearchFunc(t, topic, func(x topicOffsets, s string) int { return strings.Compare(x.name, s) })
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
	i, ok := t.search(topic)
	if !ok {
		*t = slices.Insert(*t, i, topicOffsets{name: topic})
	}
	x := &(*t)[i]
	j, ok := x.search(o.partition)
	for _, near := range x.offsets[max(j-1, 0):min(j+2, len(x.offsets))] {
		if *near.offsetAttrs == attrs {
			o.offsetAttrs = near.offsetAttrs
			break
		}
	}
	if o.offsetAttrs == nil {
		o.offsetAttrs = new(attrs)
	}
	x.bytes += attrs.footprint()
	if ok {
		x.bytes -= x.offsets[j].footprint()
		x.offsets[j] = o
	} else {
		x.offsets = slices.Insert(x.offsets, j, o)
	}
}

// remove deletes an offset and reports whether it existed.
func (t *offsetTable) remove(topic string, partition int32) bool {
	i, ok := t.search(topic)
	if !ok {
		return false
	}
	x := &(*t)[i]
	j, ok := x.search(partition)
	if !ok {
		return false
	}
	x.bytes -= x.offsets[j].footprint()
	x.offsets = slices.Delete(x.offsets, j, j+1)
	if len(x.offsets) == 0 {
		*t = slices.Delete(*t, i, i+1)
	}
	return true
}

// belongsTo reports whether o was committed for t, which may be nil, and not for a deleted topic of the same name.
func (o *offset) belongsTo(t *metadata.Topic) bool {
	return t != nil && (o.topicID == t.ID || o.topicID.IsZero())
}

func (o *offset) describe() event.PartitionOffset {
	p := event.PartitionOffset{
		Partition: o.partition, LeaderEpoch: o.leaderEpoch, Offset: o.offset, Metadata: o.metadata,
	}
	if o.leaderEpoch == mirroredEpoch {
		p.LeaderEpoch = -1
	}
	return p
}
