package controller

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// This file turns the decisions of package heal into records.

// TargetReplicas returns the replicas that p will have once its reassignment, if any, has completed. The caller must
// not modify them.
func TargetReplicas(p *metadata.Partition) []event.NodeID {
	if len(p.Removing) == 0 {
		return p.Replicas
	}
	return except(p.Replicas, p.Removing)
}

// Move starts, redirects or cancels one of the controller's own reassignments. to must keep the replication factor, and
// every added replica that is in the ISR or the ELR (C-16). It returns nil if nothing changes.
func (c *Controller) Move(
	im *metadata.Image, t *metadata.Topic, p *metadata.Partition, to []event.NodeID, cause event.MoveCause,
) *metadata.PartitionChangeRecord {
	dropped := intersect(except(p.Adding, to), slices.Concat(p.ISR, p.ELR))
	if len(to) != len(originalReplicas(p)) || len(dropped) > 0 || p.IsReassigning() && !p.IsHealing() {
		invariant.Violated("C-16: the controller moves %s-%d to %v from %+v", t.Name, p.Number, to, *p)
	}
	s := newPartitionChange(im.MinISR(), t, p)
	s.startReassignment(im, to)
	if mutant.Enabled(mutant.HealDropsSourceEarly) {
		s.placement.removing = []event.NodeID{}
		s.setReplicas(im, to)
	}
	if len(s.appendIfChanged(nil)) == 0 {
		return nil
	}
	r := s.buildRecord()
	if len(s.placement.adding) > 0 {
		r.Adding, r.Cause = s.placement.adding, cause
	}
	return r
}

// MarkSlow returns the record that sets or clears metadata.Broker.Slow.
func (c *Controller) MarkSlow(b *metadata.Broker, slow bool) metadata.Record {
	r := &metadata.BrokerRegistrationChangeRecord{Broker: b.Node, Epoch: b.Epoch, Slow: -1}
	if slow {
		r.Slow = 1
	}
	return r
}

// AvoidSlowLeader returns the record that moves the leadership of p to an ISR member which is not slow and which links
// allow to lead, or nil if there is none. The new leader decides whether the old one stays in the ISR.
func (c *Controller) AvoidSlowLeader(
	im *metadata.Image, t *metadata.Topic, p *metadata.Partition, links Links,
) []metadata.Record {
	s := newPartitionChange(im.MinISR(), t, p)
	for _, n := range slices.Concat(TargetReplicas(p), p.Removing) {
		if slices.Contains(p.ISR, n) && s.canHost(im, n) && !im.Broker(n).Slow && !im.IsStopping(n) &&
			links.canLead(im, s, n) {
			s.leader = n
			break
		}
	}
	return s.appendIfChanged(nil)
}

// avoidsSlow reports whether preferred leader elections must pass over broker n, which is registered.
func avoidsSlow(im *metadata.Image, n event.NodeID) bool {
	if mutant.Enabled(mutant.SlowLeaderReturns) {
		return false
	}
	return im.Broker(n).Slow
}
