package broker

import (
	"slices"

	"github.com/highwater-log/highwater/core/broker/lifecycle"
	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// assignmentBuilder computes what the shards must learn of a new image. It may run as a task.
//
// A delta also includes partitions that were just reassigned away from this broker. Both a delta and a full assignment
// remove a replica that has moved from its former shard, and defer its assignment to the new one.
type assignmentBuilder struct {
	node      event.NodeID
	shards    int
	previous  *metadata.Image // nil for the first publication
	image     *metadata.Image
	assigner  metadata.Assigner
	addresses map[event.NodeID]string // of the registered brokers; never iterated

	full             bool
	changed, removed []event.TP // for a delta, in any order

	parts         []*event.ShardAssign // by shard; nil for one that is not affected
	moved         []*event.ShardAssign // see publisher.moved
	remoteRecords bool
}

func (b *assignmentBuilder) build(out *event.Buf) {
	b.parts = make([]*event.ShardAssign, b.shards)
	if b.full {
		out.Touch(controller.ScanCost(b.image))
		b.changed, b.removed, b.remoteRecords = b.ownReplicas(), nil, b.image.HasRemoteRecords()
	} else {
		b.changed, b.removed = distinct(b.changed), distinct(b.removed)
	}
	out.Touch(len(b.changed) + len(b.removed))
	for _, tp := range b.changed {
		// Assignment is slow enough to matter for all partitions of a large cluster.
		if b.full || hasReplica(b.image, tp, b.node) || hasReplica(b.previous, tp, b.node) {
			b.assign(tp, out)
		}
	}
	for _, tp := range b.removed {
		m := b.messageOf(b.shardIn(b.previous, tp))
		m.Removed = append(m.Removed, tp)
		b.removeFuture(tp)
	}
}

func (b *assignmentBuilder) ownReplicas() (all []event.TP) {
	for t := range b.image.StoredTopics() {
		for p := range t.Partitions() {
			if slices.Contains(p.Replicas, b.node) {
				all = append(all, t.TP(p.Number))
			}
		}
	}
	return all
}

// distinct sorts tps and removes duplicates, in place.
func distinct(tps []event.TP) []event.TP {
	slices.SortFunc(tps, event.TP.Compare)
	return slices.Compact(tps)
}

func (b *assignmentBuilder) messageOf(shard uint8) *event.ShardAssign {
	if b.parts[shard] == nil {
		b.parts[shard] = &event.ShardAssign{}
	}
	return b.parts[shard]
}

// assign adds the assignment of tp, if that still exists, to the message of its shard.
func (b *assignmentBuilder) assign(tp event.TP, out *event.Buf) {
	a, ok := b.assigner.Assignment(tp)
	if !ok {
		return
	}
	t, p := b.image.StoredPartition(tp)
	if leader := b.image.Broker(a.Leader); leader != nil && a.Leader != b.node {
		a.LeaderAddress = b.addresses[a.Leader]
		a.LeaderShard = b.image.ShardOf(a.Leader, lifecycle.Shards(leader), t.ID, p)
	}
	a.Throttled = b.image.Throttled(t, p, b.node)
	s := b.shardIn(b.image, tp)
	b.assignFuture(&a)
	b.removeFuture(tp)
	if b.previous != nil && hasReplica(b.previous, tp, b.node) {
		switch was := b.shardIn(b.previous, tp); {
		case !slices.Contains(a.Replicas, b.node):
			s = was
		case was != s:
			out.Hit("broker/replica-moved")
			if future, moving := p.FutureShard(b.node); !moving || future != was {
				b.messageOf(was).Removed = append(b.messageOf(was).Removed, tp)
			}
			b.messageOf(s).Incoming = append(b.messageOf(s).Incoming, tp)
			b.deferMoved(s, a)
			return
		}
	}
	m := b.messageOf(s)
	if len(m.Assign) == cap(m.Assign) { // Assignments are large, and append would copy each of them several times.
		m.Assign = slices.Grow(m.Assign, max(len(m.Assign), b.expectedAssignments()))
	}
	m.Assign = append(m.Assign, a)
}

// expectedAssignments returns the room to reserve in a message. Most changes in a delta may concern other brokers.
func (b *assignmentBuilder) expectedAssignments() int {
	share := len(b.changed)/b.shards + 1
	if b.full {
		return share + share/8
	}
	return min(share, 16)
}

// deferMoved saves the assignment of a replica that moves to shard s.
func (b *assignmentBuilder) deferMoved(s uint8, a event.Assignment) {
	if b.moved == nil {
		b.moved = make([]*event.ShardAssign, b.shards)
	}
	if b.moved[s] == nil {
		b.moved[s] = &event.ShardAssign{}
	}
	b.moved[s].Assign = append(b.moved[s].Assign, a)
}

// assignFuture adds this broker's future replica of a partition, if it has one, to the message of its shard.
func (b *assignmentBuilder) assignFuture(current *event.Assignment) {
	isLocal := func(n event.NodeID) bool { return n == b.node }
	for _, f := range current.Futures {
		if !isLocal(f.Node) {
			continue
		}
		a := *current
		a.IsFuture = true
		a.ISR = slices.DeleteFunc(slices.Clone(a.ISR), isLocal)
		a.ELR = slices.DeleteFunc(slices.Clone(a.ELR), isLocal)
		if isLocal(a.Leader) {
			a.LeaderAddress, a.LeaderShard = b.addresses[b.node], b.shardIn(b.image, a.TP)
		}
		m := b.messageOf(f.Shard)
		m.Assign = append(m.Assign, a)
	}
}

// removeFuture removes the future replica of tp that the previous image had, unless its shard is still to have a copy.
func (b *assignmentBuilder) removeFuture(tp event.TP) {
	was, ok := futureShard(b.previous, tp, b.node)
	if !ok {
		return
	}
	future, moving := futureShard(b.image, tp, b.node)
	if moving && future == was || hasReplica(b.image, tp, b.node) && b.shardIn(b.image, tp) == was {
		return
	}
	m := b.messageOf(was)
	m.Removed = append(m.Removed, tp)
}

// futureShard returns the shard of broker n's future replica of tp in im, which may be nil.
func futureShard(im *metadata.Image, tp event.TP, n event.NodeID) (shard uint8, ok bool) {
	if im == nil {
		return 0, false
	}
	_, p := im.StoredPartition(tp)
	if p == nil {
		return 0, false
	}
	return p.FutureShard(n)
}

// shardIn returns the local shard that owns tp according to im, which need not have the partition.
func (b *assignmentBuilder) shardIn(im *metadata.Image, tp event.TP) uint8 {
	_, p := im.StoredPartition(tp)
	if p == nil {
		return metadata.HashShard(tp, b.shards)
	}
	return im.ShardOf(b.node, b.shards, tp.Topic, p)
}

// hasReplica reports whether broker n has a replica of tp in im.
func hasReplica(im *metadata.Image, tp event.TP, n event.NodeID) bool {
	_, p := im.StoredPartition(tp)
	return p != nil && slices.Contains(p.Replicas, n)
}
