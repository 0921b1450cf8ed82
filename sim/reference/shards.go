package reference

import (
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/world"
)

// isCordoned reports whether the dynamic config of a broker cordons the directory of a shard.
func isCordoned(im *metadata.Image, id event.NodeID, shard int) bool {
	value, _ := override(im, event.ResourceBroker, strconv.Itoa(int(id)), "cordoned.log.dirs")
	return slices.Contains(strings.Split(value, ","), world.LogDirPath(shard))
}

// checkShardChoice checks the shards of a partition's replicas after one metadata batch (shard-placement).
func (m *Model) checkShardChoice(before, im *metadata.Image, part *partition) {
	_, old := before.StoredPartition(part.TP)
	_, p := im.StoredPartition(part.TP)
	for _, id := range p.Replicas {
		was, is := before.Broker(id), im.Broker(id)
		if was == nil || is == nil || is.Layout == nil {
			continue
		}
		shard := int(is.ShardOf(part.TP.Topic, p))
		existed := old != nil && slices.Contains(old.Replicas, id)
		if existed && int(was.ShardOf(part.TP.Topic, old)) == shard {
			continue
		}
		if existed {
			part.replicas[id].removed = true
		}
		switch {
		case existed && was.Epoch != is.Epoch:
			if was.Directories[1] == is.Directories[1] {
				m.failf(property.ShardPlacement, "%s: a restart of broker %d moves its replica to shard %d",
					part, id, shard)
			}
		case isCordoned(before, id, shard):
			m.failf(property.ShardPlacement, "%s: broker %d gets a replica in shard %d, which is cordoned",
				part, id, shard)
		case existed && (isElectable(p, id) || p.Leader == metadata.NoLeader || len(p.ELR) > 0):
			m.failf(property.ShardPlacement, "%s: the replica of broker %d moves to shard %d, which leaves %+v",
				part, id, shard, p)
		}
	}
}

// checkReplaceableShards checks that the shards which the current node has just offered for replacement hold no
// partition that depends on them (shard-placement).
func (m *Model) checkReplaceableShards(im *metadata.Image) {
	shards := m.broker().ReplaceableShards()
	if len(shards) == 0 || m.node.rebuilding {
		return
	}
	m.node.rebuilding = true
	another := func(id event.NodeID) bool { return id != m.node.id }
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			shard := int(im.ShardOf(m.node.id, len(m.node.workers), t.ID, p))
			if slices.Contains(p.Replicas, m.node.id) && slices.Contains(shards, shard) &&
				!slices.ContainsFunc(p.ISR, another) {
				m.failf(property.ShardPlacement, "gives up shard %d, but no other broker is in sync with %s-%d: %+v",
					shard, t.Name, p.Number, p)
			}
		}
	}
}
