package controller

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// Fence takes a broker that is silent out of every in-sync set and every leadership, or gives it back what nobody else leads when it is there again.
// Somebody else leads where one is up who has everything that is committed (C-7).
//
// The records may need several batches, and another controller may take over between two of them. So the registration changes only behind what would
// not be looked at again otherwise: of a broker that is not fenced yet, or still is, the next controller decides the rest (C-10).
func (c *Controller) Fence(im *metadata.Image, node event.NodeID, fence bool) []metadata.Record {
	change := &metadata.BrokerRegistrationChangeRecord{Broker: node, Epoch: im.Broker(node).Epoch, Fenced: 1}
	if !fence {
		change.Fenced = -1
		return append(welcome(Draft(im, []metadata.Record{change}), node), change)
	}
	return dismiss(Draft(im, []metadata.Record{change}), node, change)
}

// Dismiss does the same for a broker that is about to stop, and waits with that: others lead while it still tells its clients who. It is fenced when
// it has gone. No records: that was done before.
func (c *Controller) Dismiss(im *metadata.Image, node event.NodeID) []metadata.Record {
	b := im.Broker(node)
	if b == nil || !up(b) {
		return nil
	}
	change := &metadata.BrokerRegistrationChangeRecord{Broker: node, Epoch: b.Epoch, ControlledStop: 1}
	return dismiss(Draft(im, []metadata.Record{change}), node, change)
}

// dismiss finds successors for a broker that is not up any more in im, by change.
func dismiss(im *metadata.Image, n event.NodeID, change metadata.Record) []metadata.Record {
	var taken, vacant []metadata.Record
	least := im.MinISR()
	for t := range im.Topics() {
		for p := range t.Partitions() {
			if p.Leader != n && !slices.Contains(p.ISR, n) {
				continue
			}
			s := stand(least, t, p)
			s.leave(n)
			needsLeader := p.Leader == n
			if mutant.Enabled(mutant.StandingFencedLeads) {
				needsLeader = false
			}
			if needsLeader {
				s.elect(im, p.Replicas)
			}
			if s.leader == metadata.NoLeader { // until a broker is unfenced, and this one has to be fenced for that
				vacant = s.settle(vacant)
				continue
			}
			taken = s.settle(taken)
		}
	}
	return slices.Concat(taken, []metadata.Record{change}, vacant)
}
