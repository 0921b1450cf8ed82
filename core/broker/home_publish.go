package broker

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/lifecycle"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// publishing is a new image on its way to the machines. They are in several cells, and messages to different cells have no
// order: so each says when it has heard, and the next is told only then (K-3).
//
//	apply --ShardAssign--> shards concerned --ShardAssigned--> all --ImageUpdate--> fronts --ImageAdopted--> all --> answers
//
// At most one image is under way. What is applied meanwhile goes with the next one.
type publishing struct {
	stage   publishStage
	waiting []event.Machine // that have been told and have not said that they heard
	image   *metadata.Image // the one under way, or that was last
	touched []event.TP      // what the next one has to tell the shards
	removed []event.TP
	all     bool // it has to tell them everything
}

type publishStage uint8

const (
	published publishStage = iota // nothing is under way
	toShards
	toFronts
)

// note remembers what a change concerns, until it is told.
func (p *publishing) note(edit *metadata.Edit) {
	if p.image != nil { // before that everything is to be told anyway
		p.touched, p.removed = append(p.touched, edit.Touched()...), append(p.removed, edit.Removed()...)
	}
}

// tellTo sends one machine what it must hear of.
func (p *publishing) tellTo(m event.Machine, body event.Body, out *event.Buf) {
	p.waiting = append(p.waiting, m)
	out.SendMachine(m, event.RequestID{}, body)
}

// heard takes the word of one machine.
func (p *publishing) heard(m event.Machine) {
	i := slices.Index(p.waiting, m)
	if i < 0 {
		invariant.Violated("K-3: %s has heard what it was not told", m)
	}
	p.waiting = slices.Delete(p.waiting, i, i+1)
}

// publish goes on with an image on its way, once those that were told last have heard, or begins with the next one.
func (h *home) publish(out *event.Buf) bool {
	p := &h.publishing
	switch {
	case p.stage == published && h.image == p.image:
		return h.settle(out)
	case p.stage == published && p.all:
		h.publishAll(out)
	case p.stage == published:
		h.assign(false, distinct(p.touched), distinct(p.removed), out)
	case len(p.waiting) > 0 && !mutant.Enabled(mutant.ImageBeforeShards):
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

// publishAll tells the shards everything that they hold; the fronts come later.
func (h *home) publishAll(out *event.Buf) {
	var all []event.TP
	for t := range h.image.Topics() {
		for p := range t.Partitions() {
			all = append(all, event.TP{Topic: t.ID, Partition: p.Number})
		}
	}
	h.assign(true, all, nil, out)
}

// distinct are the partitions of a list in order, once each.
func distinct(tps []event.TP) []event.TP {
	slices.SortFunc(tps, event.TP.Compare)
	return slices.Compact(tps)
}

// settle gives the answers that speak of nothing newer than what every front shows (K-3). A shard has its own at once: what was committed comes to it as an
// assignment, and where the disk of the metadata hangs, that does not come.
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

// assign tells each shard its part of the partitions that are here and of those that were removed. A complete
// assignment goes to every shard, even if it is empty; a change only to those that it concerns. One of them is the last that a shard hears of a
// partition which has gone to other brokers.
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

// holds reports whether a broker has a replica of tp, as im has it.
func holds(im *metadata.Image, tp event.TP, n event.NodeID) bool {
	_, p := im.Partition(tp)
	return p != nil && slices.Contains(p.Replicas, n)
}
