package kafka

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
)

// Sizes of a partition's TagCompaction in bytes, without and with its number and length.
const (
	compactionSize   = 8 + 8
	maxCompactionTag = 2 + 1 + compactionSize
)

// deferredTag is the size of TagDeferred in bytes.
const deferredTag = 2 + 1

// compaction writes TagCompaction.
func (e *fetchEncoder) compaction(section int, p *event.FetchPartitionReply) {
	e.addTag(section, TagCompaction, compactionSize)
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
