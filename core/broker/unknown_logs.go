package broker

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// UnknownLog is a log of a partition that the metadata neither has nor has deleted. The metadata has then lost the
// partition's creation, as in a quorum recovery, and the log may be its only copy.
type UnknownLog struct {
	Shard int
	TP    event.TP
}

// stopForUnknownLogs shuts the broker down if it has unknown logs that its caller has not saved yet, and reports
// whether it has. It must precede the first assignment, which deletes them. They cannot stay in their shards, because a
// restored topic may get the same ID.
func (mm *metadataManager) stopForUnknownLogs(out *event.Buf) bool {
	if !mm.failures.savesUnknownLogs {
		return false
	}
	var unknown []UnknownLog
	for shard, ready := range mm.ready {
		for _, found := range ready.Found {
			_, p := mm.image.StoredPartition(found.TP)
			isDeleted := mm.image.StoredTopic(found.TP.Topic) == nil && mm.image.MayHaveUsed(found.TP.Topic)
			if p == nil && !isDeleted && found.Epoch >= 0 {
				unknown = append(unknown, UnknownLog{shard, found.TP})
			}
		}
	}
	if len(unknown) == 0 || slices.Equal(unknown, mm.failures.savedLogs) {
		return false
	}
	mm.failures.unknownLogs = unknown
	mm.beginShutdown(out)
	return true
}
