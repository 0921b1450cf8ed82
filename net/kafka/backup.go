package kafka

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
)

// Tagged fields with which a client copies a cluster (ADR 0081). Other implementations ignore them.
const (
	// TagCompaction is empty in a Fetch request. Each partition of the response then has it too, if its log has been
	// compacted, with two int64s: the clean offset and the purged offset.
	TagCompaction = 10_081
	// TagRestore is empty, and marks a Produce request as event.Produce.Restore.
	TagRestore = 10_082
	// TagKeys is empty in a DescribeUserScramCredentials request. Each credential of the response then has it too,
	// with the stored key, the server key and the salt. In an upsertion of AlterUserScramCredentials it has the two
	// keys, in place of the salted password.
	TagKeys = 10_083
)

// Tag returns a tagged field that kmsg does not know, and whether it is present.
func Tag(tags *kmsg.Tags, number uint32) (field []byte, found bool) {
	tags.Each(func(key uint32, value []byte) {
		if key == number {
			field, found = value, true
		}
	})
	return field, found
}

// Sizes of a partition's TagCompaction in bytes, without and with its number and length.
const (
	compactionSize   = 8 + 8
	maxCompactionTag = 2 + 1 + compactionSize
)

// compaction writes TagCompaction.
func (e *fetchEncoder) compaction(p *event.FetchPartitionReply) {
	e.tag(TagCompaction, compactionSize)
	e.int64(p.Clean)
	e.int64(p.Purged)
}

// Compaction returns the offsets in the TagCompaction of a partition in a Fetch response, or zeros.
func Compaction(tags *kmsg.Tags) (clean, purged int64) {
	field, _ := Tag(tags, TagCompaction)
	if len(field) != compactionSize {
		return 0, 0
	}
	return int64(binary.BigEndian.Uint64(field)), int64(binary.BigEndian.Uint64(field[8:]))
}

// readProduceTags reads the tagged fields that end a Produce request, and reports whether TagRestore is among them.
func (w *scanner) readProduceTags() (restore bool) {
	if !w.flexible || w.err != nil {
		return false
	}
	if n := w.tags(func(tag uint32, _ []byte) { restore = restore || tag == TagRestore }); n > 0 {
		w.chargeUnknown(n)
	}
	return restore
}
