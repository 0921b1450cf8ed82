package broker

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/broker/lifecycle"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/store"
)

// directories returns the directory IDs of the metadata store and of each shard, in that order. They are part of the
// registration and are checked at the next start.
func (mm *metadataManager) directories() []event.UUID {
	ids := []event.UUID{mm.store.Hard().Directory}
	me := mm.image.Broker(mm.node)
	for i, ready := range mm.ready {
		id := ready.Directory
		if id.IsZero() && me != nil && 1+i < len(me.Directories) {
			id = me.Directories[1+i] // a missing shard may return with its records
		}
		ids = append(ids, id)
	}
	return ids
}

// storeMismatch returns why the stores do not belong together, or "" (WAL8). A lost store is recreated empty with a
// new ID. Accepting an empty shard would silently lose its records, and accepting an empty metadata store would
// delete every partition as a stray.
func (mm *metadataManager) storeMismatch() string {
	me := mm.image.Broker(mm.node)
	if reason := mm.shardCountProblem(me); reason != "" {
		return reason
	}
	if me == nil {
		for i, ready := range mm.ready {
			if slices.Contains(mm.rebuild.damaged, i) {
				return fmt.Sprintf("shard-%d is damaged, and cannot be rebuilt because the metadata does not list "+
					"this broker. Run 'highwater storage replace DIR --shard %[1]d'", i)
			}
			if ready.Directory.IsZero() {
				return fmt.Sprintf("shard-%d is missing, and the metadata does not list this broker. Mount all "+
					"directories of log.dirs", i)
			}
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
	if mm.isReturning(me) {
		return cmp.Or(mm.misplacedCopy(), mm.checkLogEpochs())
	}
	set := mm.store.Hard().Set // after resharding, shard IDs derive from this and may not be registered yet
	if n := lifecycle.Shards(me); set.IsZero() && n > mm.shards {
		return shardCountMismatch(n, mm.shards)
	}
	// A cluster member has caught up from the quorum, so any metadata store will do.
	if mm.standalone() && !slices.Contains(me.Directories, mm.store.Hard().Directory) {
		return "the metadata directory home is not the one this broker registered with. Restore the home/ " +
			"subdirectory of this data directory"
	}
	for i := range mm.ready {
		if reason := mm.shardMismatch(me, i); reason != "" {
			return reason
		}
	}
	return mm.checkLogEpochs()
}

// shardMismatch returns why shard i cannot be used by the broker that registered as me, or "".
func (mm *metadataManager) shardMismatch(me *metadata.Broker, i int) string {
	ready, set, dir := mm.ready[i], mm.store.Hard().Set, logDirOf(mm.logDirs, i)
	kept := len(me.Directories) == 1+mm.shards || mm.gainsShards(me) // the registered shards keep their numbers
	added := kept && i >= me.ShardCount()
	replaced := (dir.Replacement || slices.Contains(dir.SetAside, i)) && len(ready.Found) == 0
	switch {
	case added && len(ready.Found) == 0 && !ready.Directory.IsZero(),
		kept && !added && ready.Directory == me.Directories[1+i],
		!set.IsZero() && ready.Directory == store.SetDirectory(set, i):
		return ""
	case added && ready.Directory.IsZero():
		return fmt.Sprintf("shard-%d is being added, but its directory is missing or damaged. Mount its disk, or "+
			"run 'highwater storage replace' on an empty directory", i)
	case added || !kept || !replaced && !ready.Directory.IsZero():
		return fmt.Sprintf("shard-%d is missing or belongs to another data directory, so it lacks acknowledged "+
			"records. Restore the shard-%d directory of this data directory", i, i)
	}
	return ""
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

// isReturning reports whether these are the stores of an earlier registration, which the broker has since replaced
// entirely, as happens if it starts while its disk is not mounted. They may hold the only copy of a partition. The
// controller treats the broker as wiped, so only an unclean election can make such a copy the leader.
func (mm *metadataManager) isReturning(me *metadata.Broker) bool {
	registered := func(id event.UUID) bool { return slices.Contains(me.Directories, id) }
	known := func(found event.FoundLog) bool { return mm.image.StoredTopic(found.TP.Topic) != nil }
	foreign := func(ready *event.ShardReady) bool {
		return ready.Directory.IsZero() || len(ready.Found) > 0 && !slices.ContainsFunc(ready.Found, known)
	}
	return !mm.standalone() && len(mm.store.Hard().ShardIncarnations) > 0 &&
		!slices.ContainsFunc(mm.directories(), registered) && !slices.ContainsFunc(mm.ready, foreign)
}

// warnIfReplaced tells the operator that the broker is about to lose its place in every ISR.
func (mm *metadataManager) warnIfReplaced(out *event.Buf) {
	switch me := mm.image.Broker(mm.node); {
	case me == nil:
	case mm.isWiped(me):
		out.Audit(event.Audit{
			Request: "the data directories are empty, but this broker has run before",
			Detail: "its replicas are copied from other brokers. If a disk is only not mounted, stop the broker, " +
				"mount the disk and start the broker",
		})
	case mm.isReturning(me):
		out.Audit(event.Audit{
			Request: "the data directories are from before this broker last started with others",
			Detail: "its replicas are out of sync. For a partition that has no other replica, run 'highwater cluster " +
				"elect TOPIC:PARTITION --unclean-leader BROKER'",
		})
	}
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
	t, p := im.StoredPartition(found.TP)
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
