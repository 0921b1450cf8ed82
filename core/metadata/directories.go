package metadata

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// tagOffline is the Highwater-specific tagged field of the registration records that holds Broker.Offline.
const tagOffline = 10_000

// TP returns the ID of partition n.
func (t *Topic) TP(n int32) event.TP { return event.TP{Topic: t.ID, Partition: n} }

// StoreOf returns the ID of the store that holds tp, or zero if it is unknown. directories are those of a
// registration: the metadata store, then each shard.
func StoreOf(directories []event.UUID, tp event.TP) event.UUID {
	if len(directories) < 2 {
		return event.UUID{}
	}
	return directories[1:][ShardOf(tp, len(directories)-1)]
}

// IsOffline reports whether tp belongs to a shard of b whose disk is missing or has failed (KIP-858).
func (b *Broker) IsOffline(tp event.TP) bool {
	return len(b.Offline) > 0 && slices.Contains(b.Offline, StoreOf(b.Directories, tp))
}
