package broker

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/lifecycle"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// publisher distributes a new image to the shards and then to the routers. Messages to different workers are
// unordered, so each stage waits for all acknowledgements (K-3).
//
//	ShardAssign to affected shards --> all ShardAssigned --> ImageUpdate to routers --> all ImageAdopted --> responses
//
// At most one image is in flight. Records applied meanwhile are published with the next one.
type publishing struct {
	stage   publishStage
	waiting []event.Machine // recipients that have not acknowledged yet
	image   *metadata.Image // the image in flight, or the last one published
	touched []event.TP      // partitions changed since image
	removed []event.TP
	all     bool // the next publication must be a full assignment
}

type publishStage uint8

const (
	published publishStage = iota // no image is in flight
	toShards
	toFronts
)

// recordChanges saves the partitions affected by edit for the next publication.
func (p *publishing) note(edit *metadata.Edit) {
	if p.image != nil { // the first publication is a full one anyway
		p.touched, p.removed = append(p.touched, edit.Touched()...), append(p.removed, edit.Removed()...)
	}
}

// send sends an update that m must acknowledge.
func (p *publishing) tellTo(m event.Machine, body event.Body, out *event.Buf) {
	p.waiting = append(p.waiting, m)
	out.SendMachine(m, event.RequestID{}, body)
}

func (p *publishing) heard(m event.Machine) {
	i := slices.Index(p.waiting, m)
	if i < 0 {
		invariant.Violated("K-3: unexpected acknowledgement from %s", m)
	}
	p.waiting = slices.Delete(p.waiting, i, i+1)
}

// publish advances the current publication if its stage is acknowledged, or starts the next one. It reports whether
// it made progress.
func (h *home) publish(out *event.Buf) bool {
	p := &h.publishing
	awaitingAcks := len(p.waiting) > 0
	if mutant.Enabled(mutant.ImageBeforeShards) {
		awaitingAcks = false
	}
	switch {
	case p.stage == published && h.image == p.image:
		return h.settle(out)
	case p.stage == published && p.all:
		h.publishAll(out)
	case p.stage == published:
		h.assign(false, distinct(p.touched), distinct(p.removed), out)
	case awaitingAcks:
		return false
	case p.stage == toShards:
		p.stage = toFronts
		for i := range h.shards {
			p.tellTo(event.Machine{Role: event.RoleRouter, Index: uint8(i)}, &event.ImageUpdate{Image: p.image}, out)
		}
	default:
		p.stage = published
		h.settle(out)
	}
	return true
}

// publishAll starts a publication that sends every shard its full assignment.
func (h *home) publishAll(out *event.Buf) {
	var all []event.TP
	for t := range h.image.Topics() {
		for p := range t.Partitions() {
			all = append(all, event.TP{Topic: t.ID, Partition: p.Number})
		}
	}
	h.assign(true, all, nil, out)
}

// distinct sorts tps and removes duplicates, in place.
func distinct(tps []event.TP) []event.TP {
	slices.SortFunc(tps, event.TP.Compare)
	return slices.Compact(tps)
}

// releaseResponses sends the held responses whose records every router has seen (K-3). Responses to shards do not
// wait for their offset: shards get the committed state as an assignment, which never arrives if the metadata disk
// hangs.
func (h *home) settle(out *event.Buf) bool {
	n := len(h.owed)
	h.owed = slices.DeleteFunc(h.owed, func(o owed) bool {
		if o.offset > h.publishing.image.Offset() && o.from.Role != event.RoleShard {
			return false
		}
		out.SendMachine(o.from, o.requestID, o.says)
		return true
	})
	return len(h.owed) < n
}

// sendAssignments sends each shard its changed and removed partitions. A full assignment goes to every shard, even if
// empty; a delta goes only to affected shards. A delta also includes partitions that were just reassigned away from
// this broker.
func (h *home) assign(full bool, here, removed []event.TP, out *event.Buf) {
	told := h.publishing.image
	h.publishing.stage, h.publishing.image = toShards, h.image
	h.publishing.touched, h.publishing.removed, h.publishing.all = nil, nil, false
	parts, settings := make([]*event.ShardAssign, h.shards), h.settings.At(h.image, h.node)
	at := func(tp event.TP) *event.ShardAssign {
		s := metadata.ShardOf(tp, h.shards)
		if parts[s] == nil {
			parts[s] = &event.ShardAssign{}
		}
		return parts[s]
	}
	out.Touch(len(here) + len(removed))
	for _, tp := range here {
		a, ok := h.image.Assignment(tp, settings)
		if ok && (slices.Contains(a.Replicas, h.node) || !full && holds(told, tp, h.node)) {
			if leader := h.image.Broker(a.Leader); leader != nil && a.Leader != h.node {
				a.LeaderAddress, a.LeaderShard = h.log.Address(a.Leader), metadata.ShardOf(tp, lifecycle.Shards(leader))
			}
			m := at(tp)
			m.Assign = append(m.Assign, a)
		}
	}
	for _, tp := range removed {
		m := at(tp)
		m.Removed = append(m.Removed, tp)
	}
	for s, m := range parts {
		if m == nil && full {
			m = &event.ShardAssign{}
		}
		if m == nil {
			continue
		}
		m.Full, m.BrokerEpoch = full, h.image.Broker(h.node).Epoch
		h.publishing.tellTo(event.Machine{Role: event.RoleShard, Index: uint8(s)}, m, out)
	}
}

// hasReplica reports whether broker n has a replica of tp in im.
func holds(im *metadata.Image, tp event.TP, n event.NodeID) bool {
	_, p := im.Partition(tp)
	return p != nil && slices.Contains(p.Replicas, n)
}
