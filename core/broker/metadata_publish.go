package broker

import (
	"slices"

	"github.com/highwater-log/highwater/core/controller/active"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/wait"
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
	task     wait.TaskSlot   // owns limits while it is busy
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

	votersStopped event.VotersStopped // as last sent to the shards
}

type publishStage uint8

const (
	published publishStage = iota // no image is in flight
	building                      // a task builds its assignments
	toShards
	toRouters
)

// recordChanges saves the partitions that a new image affects for the next publication.
func (p *publisher) recordChanges(touched, removed []event.TP) {
	switch {
	case p.image == nil || p.all: // The next publication is a full one anyway.
	case len(p.touched)+len(p.removed)+len(touched)+len(removed) > maxUnpublishedChanges:
		p.touched, p.removed, p.all = nil, nil, true
	default:
		p.touched, p.removed = append(p.touched, touched...), append(p.removed, removed...)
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
	case p.stage == published:
		mm.beginPublication(p.all, out)
	case p.stage == building:
		out.Hit("broker/assigned-in-task")
		return p.task.Collect(out)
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

// releaseResponses sends the held responses whose records every router has seen (K-3). Responses to shards do not
// wait for their offset: shards get the committed state as an assignment, which never arrives if the metadata disk
// hangs. Neither does a block of producer IDs, without which no new producer could write to the other disks.
func (mm *metadataManager) releaseResponses(out *event.Buf) bool {
	n := len(mm.held)
	if n == 0 {
		return false
	}
	mm.held = slices.DeleteFunc(mm.held, func(o heldResponse) bool {
		_, isBlock := o.reply.(*event.PIDBlock)
		if o.offset > mm.publisher.image.Offset() && o.from.Role != event.RoleShard && !isBlock {
			return false
		}
		out.SendMachine(o.from, o.requestID, o.reply)
		return true
	})
	return len(mm.held) < n
}

// beginPublication builds the assignments for the current image, now or in a task, and sends them.
func (mm *metadataManager) beginPublication(full bool, out *event.Buf) {
	p, im := &mm.publisher, mm.image
	b := &assignmentBuilder{
		node: mm.node, shards: mm.shards, previous: p.image, image: im, addresses: map[event.NodeID]string{},
		assigner: metadata.Assigner{Image: im, Settings: mm.settings.At(im, mm.node), Cache: &p.limits},
		full:     full, changed: p.touched, removed: p.removed,
	}
	for broker := range im.Brokers() {
		b.addresses[broker.Node] = mm.log.Address(broker.Node)
	}
	items := len(p.touched) + len(p.removed)
	if full {
		items = im.PartitionCount()
	}
	p.stage, p.image = building, im
	p.touched, p.removed, p.all = nil, nil, false
	p.task.Compute(items, b.build, func(out *event.Buf) { mm.sendAssignments(b, out) }, out)
}

// sendAssignments sends each shard its changed and removed partitions. A full assignment goes to every shard, even if
// empty; a delta goes only to affected shards.
func (mm *metadataManager) sendAssignments(b *assignmentBuilder, out *event.Buf) {
	mm.publisher.stage, mm.publisher.moved = toShards, b.moved
	settings := b.assigner.Settings
	throttle := b.image.ThrottleRates(settings, mm.node, mm.shards)
	toAll := b.full || throttle != mm.publisher.throttle
	mm.publisher.throttle = throttle
	var newLimits *event.ShardLimits
	if limits := shardLimits(settings, mm.shards, mm.publisher.cleanerBytes); limits != mm.publisher.shardLimits {
		toAll = true
		newLimits = &limits
		mm.publisher.shardLimits = limits
	}
	if stopped := active.ClassifyStoppedVoters(b.image, mm.log.Voters()); stopped != mm.publisher.votersStopped {
		toAll = true
		mm.publisher.votersStopped = stopped
	}
	var purges []event.UUID
	if b.image.Purger() == mm.node {
		purges = slices.Collect(b.image.Purges())
	}
	if !slices.Equal(purges, mm.publisher.purges) {
		toAll, mm.publisher.purges = true, purges
	}
	for s, m := range b.parts {
		if m == nil && toAll {
			m = &event.ShardAssign{}
		}
		if m == nil {
			continue
		}
		m.Full, m.Limits, m.RemoteRecords = b.full, newLimits, b.remoteRecords
		mm.sendToShard(s, m, out)
	}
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
	m.VotersStopped = p.votersStopped
	if s == 0 {
		m.Purges = p.purges
	}
	p.send(event.Machine{Role: event.RoleShard, Index: uint8(s)}, m, out)
}
