package reference

import (
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/waiver"
)

// isCordoned reports whether the dynamic config of a broker cordons the directory of a shard.
func isCordoned(im *metadata.Image, id event.NodeID, shard int) bool {
	value, _ := override(im, event.ResourceBroker, strconv.Itoa(int(id)), "cordoned.log.dirs")
	return slices.Contains(strings.Split(value, ","), cluster.LogDirPath(shard))
}

// checkShardChoice checks the shards of a partition's replicas after one metadata batch (shard-placement).
func (m *Model) checkShardChoice(before, im *metadata.Image, part *partition, old, p *metadata.Partition) {
	for _, id := range p.Replicas {
		was, is := before.Broker(id), im.Broker(id)
		if was == nil || is == nil || is.Layout == nil {
			continue
		}
		shard := int(is.ShardOf(part.TP.Topic, p))
		existed := old != nil && slices.Contains(old.Replicas, id)
		if existed {
			m.checkMoveStep(before, part, old, p, id)
		}
		m.cl.Count(property.ShardPlacement)
		if existed && int(was.ShardOf(part.TP.Topic, old)) == shard {
			continue
		}
		if existed {
			part.on(id).removed = true
			part.on(id).moved = true
		}
		switch {
		case existed && was.Epoch != is.Epoch:
			if was.Directories[1] == is.Directories[1] {
				m.failf(property.ShardPlacement, "%s: a restart of broker %d moves its replica to shard %d",
					part, id, shard)
			}
		case !existed && isCordoned(before, id, shard):
			m.failf(property.ShardPlacement, "%s: broker %d gets a replica in shard %d, which is cordoned",
				part, id, shard)
		case existed && !slices.Contains(old.Futures(), event.FutureReplica{Node: id, Shard: uint8(shard)}):
			m.failf(property.ShardPlacement, "%s: the replica of broker %d moves to shard %d without a copy: %+v",
				part, id, shard, p)
		}
	}
}

// checkMoveStep checks that the start or the end of a move between shards costs no redundancy (shard-placement).
func (m *Model) checkMoveStep(before *metadata.Image, part *partition, old, p *metadata.Partition, id event.NodeID) {
	from, wasMoving := old.FutureShard(id)
	switch to, moving := p.FutureShard(id); {
	case from == to && wasMoving == moving:
	case moving && isCordoned(before, id, int(to)):
		m.failf(property.ShardPlacement, "%s: broker %d copies its replica to the cordoned shard %d", part, id, to)
	case p.PartitionEpoch == old.PartitionEpoch+1 && len(p.ISR)+len(p.ELR) < len(old.ISR)+len(old.ELR):
		m.failf(property.ShardPlacement, "%s: a move on broker %d changes %+v to %+v", part, id, old, p)
	}
}

// hasFuture reports whether a shard of the current node has a future replica of tp.
func (m *Model) hasFuture(tp event.TP) bool {
	for i := range m.node.workers {
		if _, ok := m.broker().Shard(i).Future(tp); ok {
			return true
		}
	}
	return false
}

// withoutFutures returns a fetch of the current shard without the positions of its future replicas.
func (m *Model) withoutFutures(f *event.ReplicaFetch) *event.ReplicaFetch {
	isFuture := func(s event.ReplicaState) bool {
		_, ok := m.broker().Shard(m.worker).Future(s.TP)
		return ok
	}
	if !slices.ContainsFunc(f.Partitions, isFuture) {
		return f
	}
	rest := *f
	rest.Partitions = slices.DeleteFunc(slices.Clone(f.Partitions), isFuture)
	return &rest
}

// checkControllerMoves checks that the result of each move was true of some image committed while the request was in
// progress (shard-placement). checkShardChoice checks the records.
func (m *Model) checkControllerMoves(
	q *request, req *event.AlterReplicaLogDirs, reply *event.AlterReplicaLogDirsReply,
) {
	for i, r := range req.Replicas {
		got := reply.Codes[i]
		if got == event.CodeRequestTimedOut || got == event.CodeNotController {
			continue // the outcome is unknown
		}
		holds := func(im *metadata.Image) bool {
			want, final := moveResult(im, m.node.id, r)
			return final && got == want
		}
		if slices.ContainsFunc(m.images[q.latest:], holds) {
			continue
		}
		var readOnly []waiver.Scope
		if got == event.CodeKafkaStorageError {
			readOnly = readOnlyMetadata(m.node.id, q.event, m.cl.Event())
		}
		m.unless(readOnly...).failf(property.ShardPlacement,
			"moving %+v got %s, which matches no metadata from offset %d on", r, got, m.images[q.latest].Offset())
	}
}

// readOnlyMetadata returns the losses that can make broker id refuse a metadata change between two event numbers. A
// write error may be that of any broker, because the request can have reached a former controller. A corrupt metadata
// log must be its own, because only a standalone broker keeps serving with one.
func readOnlyMetadata(id event.NodeID, first, last uint64) []waiver.Scope {
	return []waiver.Scope{
		waiver.Of(waiver.Writes).During(first, last), waiver.Of(waiver.MetadataLog).On(id).During(first, last),
	}
}

// namesShard reports whether path is that of a shard, or of its disk.
func namesShard(path string, shard int) bool {
	return strings.TrimSuffix(path, "/") == cluster.LogDirPath(shard) || path == shardPath(shard)
}

func shardPath(shard int) string { return cluster.LogDirPath(shard) + "/shard-" + strconv.Itoa(shard) }

// moveResult returns the result of moving a replica of broker id according to im. final is false if the replica has to
// move, in which case a later image must show it in place or on its way.
func moveResult(im *metadata.Image, id event.NodeID, r event.ReplicaLogDir) (code event.Code, final bool) {
	b := im.Broker(id)
	if b == nil || b.Layout == nil {
		return event.CodeReplicaNotAvailable, true
	}
	shard := 0
	for shard < b.ShardCount() && !namesShard(r.Path, shard) {
		shard++
	}
	t := im.TopicNamed(r.Name)
	p, _ := targetReplicas(im, r.PartitionNamed)
	isElsewhere := func(f event.FutureReplica) bool { return f.Node == id && int(f.Shard) != shard }
	switch {
	case shard == b.ShardCount():
		return event.CodeLogDirNotFound, true
	case slices.Contains(b.Offline, b.Directories[1+shard]):
		return event.CodeKafkaStorageError, true
	case p != nil && p.Leader == metadata.NoLeader && slices.ContainsFunc(p.Futures(), isElsewhere):
		return event.CodeReplicaNotAvailable, true // That future replica may have the last copy of some records.
	case p != nil && slices.Contains(p.Replicas, id) && int(b.ShardOf(t.ID, p)) == shard:
		_, moving := p.FutureShard(id)
		return event.CodeNone, !moving
	case isCordoned(im, id, shard):
		return event.CodeInvalidReplicaAssignment, true
	case p == nil || !slices.Contains(p.Replicas, id):
		return event.CodeReplicaNotAvailable, true
	case len(p.Replicas) == 1:
		return event.CodePolicyViolation, true
	}
	return event.CodeNone, slices.Contains(p.Futures(), event.FutureReplica{Node: id, Shard: uint8(shard)})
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
