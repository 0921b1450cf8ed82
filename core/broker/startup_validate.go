package broker

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/lifecycle"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/store"
)

// directories returns the directory IDs of the metadata store and of each shard, in that order. They are part of the
// registration and are checked at the next start.
func (mm *metadataManager) directories() []event.UUID {
	ids := []event.UUID{mm.store.Hard().Directory}
	for _, ready := range mm.ready {
		ids = append(ids, ready.Directory)
	}
	return ids
}

// storeMismatch returns why the stores do not belong together, or "" (WAL8). A lost store is recreated empty with a
// new ID. Accepting an empty shard would silently lose its records, and accepting an empty metadata store would
// delete every partition as a stray.
func (mm *metadataManager) storeMismatch() string {
	me := mm.image.Broker(mm.node)
	if me == nil {
		for i, ready := range mm.ready {
			if len(ready.Found) > 0 {
				return fmt.Sprintf("shard-%d holds %d partitions that are not in the metadata: the metadata "+
					"directory home is missing or belongs to another broker. Restore the home/ subdirectory of this "+
					"data directory", i, len(ready.Found))
			}
		}
		return ""
	}
	if mm.isWiped(me) {
		return ""
	}
	set := mm.store.Hard().Set // after resharding, shard IDs derive from this and may not be registered yet
	if n := lifecycle.Shards(me); set.IsZero() && n != mm.shards {
		return shardCountMismatch(n, mm.shards)
	}
	for i, id := range mm.directories() {
		if i > 0 && !set.IsZero() {
			if id == store.SetDirectory(set, i-1) {
				continue
			}
		} else if slices.Contains(me.Directories, id) {
			continue
		}
		if i == 0 {
			return "the metadata directory home is not the one this broker registered with. Restore the home/ " +
				"subdirectory of this data directory"
		}
		return fmt.Sprintf("shard-%d is missing or belongs to another data directory, so it lacks acknowledged "+
			"records. Restore the shard-%d directory of this data directory", i-1, i-1)
	}
	return mm.checkLogEpochs()
}

// isWiped reports whether the metadata store and all shards are new although the broker was registered before. That
// is allowed: the controller treats it as a broker that lost all its replicas. A wiped standalone broker has no
// registration and never gets here.
func (mm *metadataManager) isWiped(me *metadata.Broker) bool {
	for i, id := range mm.directories() {
		if slices.Contains(me.Directories, id) || i > 0 && len(mm.ready[i-1].Found) > 0 {
			return false
		}
	}
	return true
}

// CheckStaleShard compares the hard states of the metadata store and of shard i. It returns an error message if the
// shard is a stale copy, and "" otherwise (K-8). Call it before opening the shard: each open increments the
// incarnation, so repeated starts would hide the gap.
func CheckStaleShard(meta, shardHard *store.HardState, i int) string {
	if i >= len(meta.ShardIncarnations) || shardHard.Super.Incarnation >= meta.ShardIncarnations[i] {
		return ""
	}
	return fmt.Sprintf(
		"shard-%d is stale: found incarnation %d, expected at least %d. Restore the current shard-%d directory",
		i, shardHard.Super.Incarnation, meta.ShardIncarnations[i], i)
}

// checkLogEpochs applies CheckStaleMetadata to every recovered log (K-7). It must run before registration: each
// registration raises the leader epochs, so repeated starts would hide the gap.
func (mm *metadataManager) checkLogEpochs() string {
	for i, ready := range mm.ready {
		for _, found := range ready.Found {
			if reason := CheckStaleMetadata(mm.image, i, found); reason != "" {
				return reason
			}
		}
	}
	return ""
}

// CheckStaleMetadata returns an error message if a log found in shard i has a later leader epoch than im, and ""
// otherwise (K-7). Stale metadata would reuse leader epochs and delete all topics created since.
func CheckStaleMetadata(im *metadata.Image, i int, found event.FoundLog) string {
	t, p := im.Partition(found.TP)
	if p == nil || found.Epoch <= p.LeaderEpoch {
		return ""
	}
	return fmt.Sprintf("the metadata directory home is stale: in shard-%d, partition %d of topic %s has leader "+
		"epoch %d, but the latest in the metadata is %d. Restore the current home/ subdirectory",
		i, found.TP.Partition, t.Name, found.Epoch, p.LeaderEpoch)
}

// shardCountMismatch returns the error message for a directory with a different shard count (K-6).
func shardCountMismatch(was, is int) string {
	return fmt.Sprintf("the data directory was used with %d shards, but this broker has %d. Start with num.shards=%d",
		was, is, was)
}
