package broker

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
)

// logDirs returns LogDirs or its default.
func (c *Config) logDirs() []event.LogDir {
	if len(c.LogDirs) > 0 {
		return c.LogDirs
	}
	all := event.LogDir{Path: "/data"}
	for i := range c.Shards {
		all.Shards = append(all.Shards, i)
	}
	return []event.LogDir{all}
}

// logDirOf returns the directory that holds a shard, or the zero value.
func logDirOf(dirs []event.LogDir, shard int) event.LogDir {
	for _, d := range dirs {
		if slices.Contains(d.Shards, shard) {
			return d
		}
	}
	return event.LogDir{}
}

// onShardFailed schedules the heartbeat that reports a shard as offline.
func (mm *metadataManager) onShardFailed(i int) {
	mm.offline[i] = true
	if mm.ready[i] == nil {
		mm.ready[i] = &event.ShardReady{}
	}
	if mm.phase == serving && !mm.readOnly {
		mm.heartbeats.next = mm.now
	}
}

// offlineStores returns the IDs of the offline shards, or nil.
func (mm *metadataManager) offlineStores() (ids []event.UUID) {
	if !slices.Contains(mm.offline, true) {
		return nil
	}
	for i, id := range mm.directories()[1:] {
		if mm.offline[i] {
			ids = append(ids, id)
		}
	}
	return ids
}

// MetadataFault is a failure of the metadata store. A cluster member can restart with an empty one and keep its shards.
type MetadataFault uint8

// Failures of the metadata store.
const (
	MetadataDamaged    MetadataFault = iota + 1 // its files are corrupt or incomplete
	MetadataUnwritable                          // a write or flush failed
)

// haltOnMetadata halts the broker because of its metadata store.
func (mm *metadataManager) haltOnMetadata(r store.Refusal, out *event.Buf) {
	switch {
	case r.Code == event.HaltDisk:
		mm.failures.metadata = MetadataUnwritable
	case !r.OtherVersion:
		mm.failures.metadata = MetadataDamaged
	}
	mm.halt(r.Code, r.Text, out)
}
