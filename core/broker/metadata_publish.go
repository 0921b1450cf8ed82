package broker

import (
	"slices"

	"github.com/highwater-log/highwater/core/broker/lifecycle"
	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// publisher distributes a new image to the shards and then to the routers. Messages to different workers are
// unordered, so each stage waits for all acknowledgements (K-3).
//
//	ShardAssign to affected shards --> all ShardAssigned --> ImageUpdate to routers --> all ImageAdopted --> responses
//
// A future replica becomes the current one only after the former shard has acknowledged the removal of its own.
//
// At most one image is in flight. Records applied meanwhile are published with the next one.
type publisher struct {
	stage    publishStage
	waiting  []event.Machine // recipients that have not acknowledged yet
	image    *metadata.Image // the image in flight, or the last one published
	touched  []event.TP      // partitions changed since image
	removed  []event.TP
	throttle event.ThrottleRates  // as last sent to the shards
	purges   []event.UUID         // as last sent to shard 0
	moved    []*event.ShardAssign // by shard: the replicas that it gets from other shards; nil if there are none
	all      bool                 // the next publication must be a full assignment
	limits   metadata.LimitsCache

	shardLimits  event.ShardLimits // as last sent to the shards, or as they were created
	cleanerBytes int64             // Config.MaxCleanerBytes
}

type publishStage uint8

const (
	published publishStage = iota // no image is in flight
	toShards
	toRouters
)

// recordChanges saves the partitions affected by edit for the next publication.
func (p *publisher) recordChanges(edit *metadata.Edit) {
	if p.image != nil { // the first publication is a full one anyway
		p.touched, p.removed = append(p.touched, edit.Touched()...), append(p.removed, edit.Removed()...)
	}
	if len(p.touched)+len(p.removed) > maxUnpublishedChanges {
		p.touched, p.removed, p.all = nil, nil, true
	}
}

// maxUnpublishedChanges limits the partition changes that accumulate while a shard does not acknowledge. Beyond it, a
// full assignment replaces them.
const maxUnpublishedChanges = 1 << 16

// send sends an update that m must acknowledge.
func (p *publisher) send(m event.Machine, body event.Body, out *event.Buf) {
	p.waiting = append(p.waiting, m)
	out.SendMachine(m, event.RequestID{}, body)
}

func (p *publisher) onAck(m event.Machine) {
	i := slices.Index(p.waiting, m)
	if i < 0 {
		invariant.Violated("K-3: unexpected acknowledgement from %s", m)
	}
	p.waiting = slices.Delete(p.waiting, i, i+1)
}

// publish advances the current publication if its stage is acknowledged, or starts the next one. It reports whether
// it made progress.
func (mm *metadataManager) publish(out *event.Buf) bool {
	p := &mm.publisher
	awaitingAcks := len(p.waiting) > 0
	if mutant.Enabled(mutant.ImageBeforeShards) {
		awaitingAcks = false
	}
	switch {
	case p.stage == published && (mm.image == p.image || !mm.levelDurable()):
		return mm.releaseResponses(out)
	case p.stage == published && p.all:
		mm.publishAll(out)
	case p.stage == published:
		mm.sendAssignments(false, distinct(p.touched), distinct(p.removed), out)
	case awaitingAcks:
		return false
	case p.moved != nil:
		mm.assignMoved(out)
	case p.stage == toShards:
		p.stage = toRouters
		for i := range mm.shards {
			p.send(event.Machine{Role: event.RoleRouter, Index: uint8(i)}, &event.ImageUpdate{Image: p.image}, out)
		}
	default:
		p.stage = published
		mm.releaseResponses(out)
	}
	return true
}

// publishAll starts a publication that sends every shard its full assignment.
func (mm *metadataManager) publishAll(out *event.Buf) {
	out.Touch(controller.ScanCost(mm.image))
	var all []event.TP
	for t := range mm.image.StoredTopics() {
		for p := range t.Partitions() {
			if slices.Contains(p.Replicas, mm.node) {
				all = append(all, t.TP(p.Number))
			}
		}
	}
	mm.sendAssignments(true, all, nil, out)
}

// distinct sorts tps and removes duplicates, in place.
func distinct(tps []event.TP) []event.TP {
	slices.SortFunc(tps, event.TP.Compare)
	return slices.Compact(tps)
}

// releaseResponses sends the held responses whose records every router has seen (K-3). Responses to shards do not
// wait for their offset: shards get the committed state as an assignment, which never arrives if the metadata disk
// hangs.
func (mm *metadataManager) releaseResponses(out *event.Buf) bool {
	n := len(mm.held)
	if n == 0 {
		return false
	}
	mm.held = slices.DeleteFunc(mm.held, func(o heldResponse) bool {
		if o.offset > mm.publisher.image.Offset() && o.from.Role != event.RoleShard {
			return false
		}
		out.SendMachine(o.from, o.requestID, o.reply)
		return true
	})
	return len(mm.held) < n
}

// sendAssignments sends each shard its changed and removed partitions. A full assignment goes to every shard, even if
// empty; a delta goes only to affected shards. A delta also includes partitions that were just reassigned away from
// this broker. Both remove a replica that has moved from its former shard, and defer its assignment to the new one.
func (mm *metadataManager) sendAssignments(full bool, changed, removed []event.TP, out *event.Buf) {
	previous := mm.publisher.image
	mm.publisher.stage, mm.publisher.image = toShards, mm.image
	mm.publisher.touched, mm.publisher.removed, mm.publisher.all = nil, nil, false
	parts, settings := make([]*event.ShardAssign, mm.shards), mm.settings.At(mm.image, mm.node)
	at := func(s uint8) *event.ShardAssign {
		if parts[s] == nil {
			parts[s] = &event.ShardAssign{}
		}
		return parts[s]
	}
	out.Touch(len(changed) + len(removed))
	assigner := metadata.Assigner{Image: mm.image, Settings: settings, Cache: &mm.publisher.limits}
	for _, tp := range changed {
		if !hasReplica(mm.image, tp, mm.node) && (full || !hasReplica(previous, tp, mm.node)) {
			continue // before Assignment, which is slow enough to matter for all partitions of a large cluster
		}
		if a, ok := assigner.Assignment(tp); ok {
			t, p := mm.image.StoredPartition(tp)
			if leader := mm.image.Broker(a.Leader); leader != nil && a.Leader != mm.node {
				a.LeaderAddress, a.LeaderShard = mm.log.Address(a.Leader),
					mm.image.ShardOf(a.Leader, lifecycle.Shards(leader), t.ID, p)
			}
			a.Throttled = mm.image.Throttled(t, p, mm.node)
			s := mm.shardIn(mm.image, tp)
			mm.assignFuture(&a, at)
			mm.removeFuture(previous, tp, at)
			if previous != nil && hasReplica(previous, tp, mm.node) {
				switch was := mm.shardIn(previous, tp); {
				case !slices.Contains(a.Replicas, mm.node):
					s = was
				case was != s:
					out.Hit("broker/replica-moved")
					if future, moving := p.FutureShard(mm.node); !moving || future != was {
						at(was).Removed = append(at(was).Removed, tp)
					}
					at(s).Incoming = append(at(s).Incoming, tp)
					mm.publisher.deferMoved(s, mm.shards, a)
					continue
				}
			}
			m := at(s)
			if m.Assign == nil { // assignments are large, so growing from one would copy much
				m.Assign = make([]event.Assignment, 0, min(len(changed)/mm.shards+1, 16))
			}
			m.Assign = append(m.Assign, a)
		}
	}
	for _, tp := range removed {
		m := at(mm.shardIn(previous, tp))
		m.Removed = append(m.Removed, tp)
		mm.removeFuture(previous, tp, at)
	}
	throttle := mm.image.ThrottleRates(settings, mm.node, mm.shards)
	toAll := full || throttle != mm.publisher.throttle
	mm.publisher.throttle = throttle
	var newLimits *event.ShardLimits
	if limits := shardLimits(settings, mm.shards, mm.publisher.cleanerBytes); limits != mm.publisher.shardLimits {
		toAll = true
		newLimits = &limits
		mm.publisher.shardLimits = limits
	}
	var purges []event.UUID
	if mm.image.Purger() == mm.node {
		purges = slices.Collect(mm.image.Purges())
	}
	if !slices.Equal(purges, mm.publisher.purges) {
		toAll, mm.publisher.purges = true, purges
	}
	remoteRecords := full && mm.image.HasRemoteRecords()
	for s, m := range parts {
		if m == nil && toAll {
			m = &event.ShardAssign{}
		}
		if m == nil {
			continue
		}
		m.Full, m.Limits, m.RemoteRecords = full, newLimits, remoteRecords
		mm.sendToShard(s, m, out)
	}
}

// assignFuture adds this broker's future replica of a partition, if it has one, to the message of its shard.
func (mm *metadataManager) assignFuture(current *event.Assignment, messageOf func(uint8) *event.ShardAssign) {
	isLocal := func(n event.NodeID) bool { return n == mm.node }
	for _, f := range current.Futures {
		if !isLocal(f.Node) {
			continue
		}
		a := *current
		a.IsFuture = true
		a.ISR = slices.DeleteFunc(slices.Clone(a.ISR), isLocal)
		a.ELR = slices.DeleteFunc(slices.Clone(a.ELR), isLocal)
		if isLocal(a.Leader) {
			a.LeaderAddress, a.LeaderShard = mm.log.Address(mm.node), mm.shardIn(mm.image, a.TP)
		}
		m := messageOf(f.Shard)
		m.Assign = append(m.Assign, a)
	}
}

// removeFuture removes the future replica of tp that previous had, unless its shard is still to have a copy.
func (mm *metadataManager) removeFuture(
	previous *metadata.Image, tp event.TP, messageOf func(uint8) *event.ShardAssign,
) {
	was, ok := futureShard(previous, tp, mm.node)
	if !ok {
		return
	}
	future, moving := futureShard(mm.image, tp, mm.node)
	if moving && future == was || hasReplica(mm.image, tp, mm.node) && mm.shardIn(mm.image, tp) == was {
		return
	}
	m := messageOf(was)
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

// deferMoved saves the assignment of a replica that moves to shard s.
func (p *publisher) deferMoved(s uint8, shards int, a event.Assignment) {
	if p.moved == nil {
		p.moved = make([]*event.ShardAssign, shards)
	}
	if p.moved[s] == nil {
		p.moved[s] = &event.ShardAssign{}
	}
	p.moved[s].Assign = append(p.moved[s].Assign, a)
}

// assignMoved sends the assignments that deferMoved has saved.
func (mm *metadataManager) assignMoved(out *event.Buf) {
	for s, m := range mm.publisher.moved {
		if m != nil {
			mm.sendToShard(s, m, out)
		}
	}
	mm.publisher.moved = nil
}

// sendToShard adds the state that accompanies every assignment to m, and sends it.
func (mm *metadataManager) sendToShard(s int, m *event.ShardAssign, out *event.Buf) {
	p := &mm.publisher
	m.Throttle, m.Cluster, m.BrokerEpoch = p.throttle, p.image.ClusterID(), p.image.Broker(mm.node).Epoch
	if s == 0 {
		m.Purges = p.purges
	}
	p.send(event.Machine{Role: event.RoleShard, Index: uint8(s)}, m, out)
}

// shardIn returns the local shard that owns tp according to im, which need not have the partition.
func (mm *metadataManager) shardIn(im *metadata.Image, tp event.TP) uint8 {
	_, p := im.StoredPartition(tp)
	if p == nil {
		return metadata.HashShard(tp, mm.shards)
	}
	return im.ShardOf(mm.node, mm.shards, tp.Topic, p)
}

// hasReplica reports whether broker n has a replica of tp in im.
func hasReplica(im *metadata.Image, tp event.TP, n event.NodeID) bool {
	_, p := im.StoredPartition(tp)
	return p != nil && slices.Contains(p.Replicas, n)
}
