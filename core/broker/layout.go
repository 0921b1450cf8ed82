package broker

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/store"
)

// A broker gains shards by starting with more of them. No replica moves, so a crash cannot leave a change half done:
//
//	new stores are formatted      until the next step, the broker may return to its former count
//	the hard state has the count  a start with fewer shards is refused
//	the registration commits      the controller places new replicas in all shards

// currentLayout returns the layout to register, or nil.
func (mm *metadataManager) currentLayout() *event.Layout {
	if !mm.registersLayout {
		return nil
	}
	me := mm.image.Broker(mm.node)
	l := &event.Layout{Cordoned: mm.settings.String(metadata.CordonedDirs), Hashed: me.HashedShards()}
	if l.Hashed == 0 && me != nil && mm.gainsShards(me) {
		l.Hashed = me.ShardCount()
	}
	for _, d := range mm.logDirs {
		l.Dirs = append(l.Dirs, event.LogDir{Path: d.Path, Shards: d.Shards})
	}
	return l
}

// gainsShards reports whether the broker has added shards to the stores that it registered as me.
func (mm *metadataManager) gainsShards(me *metadata.Broker) bool {
	registered := func(id event.UUID) bool { return slices.Contains(me.Directories, id) }
	return mm.shards > me.ShardCount() && slices.ContainsFunc(mm.directories(), registered) && !mm.isResharded(me)
}

// isResharded reports whether the directory was resharded after the broker registered as me.
func (mm *metadataManager) isResharded(me *metadata.Broker) bool {
	set, first := mm.store.Hard().Set, mm.ready[0].Directory
	return !set.IsZero() && first == store.SetDirectory(set, 0) && !slices.Contains(me.Directories, first)
}

// shardCountProblem returns why the broker that registered as me, which may be nil, cannot use its shard count, or ""
// (K-20).
func (mm *metadataManager) shardCountProblem(me *metadata.Broker) string {
	if need := mm.image.RequiredShards(mm.node); mm.shards < need {
		return fmt.Sprintf("the replicas of broker %d are assigned to %d shards, but it has %d. Start with "+
			"num.shards=%[2]d or more", mm.node, need, mm.shards)
	}
	recorded := int(mm.store.Hard().Shards)
	switch {
	case me == nil:
	case mm.isResharded(me) && recorded != mm.shards:
		return fmt.Sprintf("resharding is not complete. Start once with num.shards=%d, then add shards", recorded)
	case mm.gainsShards(me) && !mm.registersLayout:
		return shardCountMismatch(me.ShardCount(), mm.shards)
	}
	return ""
}

// misplacedCopy returns why stores that return after the broker ran with others cannot be used, or "". The shards would
// delete a log that is not where the metadata expects it, and that log may be the last one of its partition.
func (mm *metadataManager) misplacedCopy() string {
	for i, ready := range mm.ready {
		for _, found := range ready.Found {
			t, p := mm.image.StoredPartition(found.TP)
			if p == nil || p.Leader != metadata.NoLeader || !slices.Contains(p.Replicas, mm.node) {
				continue
			}
			if future, moving := p.FutureShard(mm.node); moving && int(future) == i {
				continue
			}
			if at := int(mm.image.ShardOf(mm.node, mm.shards, t.ID, p)); at != i {
				return fmt.Sprintf("shard-%d holds partition %d of topic %s, which has no leader, but the metadata "+
					"assigns it to shard-%d. Copy its records with 'highwater log dump', or elect another replica",
					i, p.Number, t.Name, at)
			}
		}
	}
	return ""
}
