package controller

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// This file keeps the replicas that may have the last copy of some records
// (docs/internals/design/replication.md#last-copies).

// validateDivergence checks the report of broker n that its replica has stopped. That replica no longer follows the
// epochs, so only a later unclean election makes the report obsolete.
func validateDivergence(p *metadata.Partition, n event.NodeID, q *event.ISRProposal) event.Code {
	switch {
	case q.LeaderEpoch < p.UncleanEpoch:
		return event.CodeFencedLeaderEpoch
	case !slices.Contains(p.Replicas, n) || slices.Contains(p.Diverged, n):
		return event.CodeInvalidUpdateVersion
	}
	return event.CodeNone
}

// firstDiverged returns the first of nodes whose replica of p has diverged, or event.NoNode.
func firstDiverged(im *metadata.Image, p *metadata.Partition, nodes []event.NodeID) event.NodeID {
	if mutant.Enabled(mutant.DivergedReplicaDropped) {
		return event.NoNode
	}
	for _, n := range nodes {
		if im.HasDiverged(p, n) {
			return n
		}
	}
	return event.NoNode
}

// checkDroppedCopies returns why r must not reassign p to the given replicas, or nil.
func checkDroppedCopies(
	im *metadata.Image, p *metadata.Partition, r *event.Reassignment, to []event.NodeID,
) *rejection {
	if n := firstDiverged(im, p, except(p.Replicas, to)); n != event.NoNode {
		return reject(event.CodeInvalidReplicaAssignment,
			"Partition %d of topic %q cannot leave broker %d, which has committed records that the leader lacks: "+
				"run highwater cluster reconcile, or unregister that broker if it is lost.", r.Partition, r.Name, n)
	}
	dropped := slices.DeleteFunc(except(p.Adding, to), func(n event.NodeID) bool { return im.Broker(n) == nil })
	if mutant.Enabled(mutant.CancelDropsLastCopy) {
		dropped = nil
	}
	switch {
	case len(dropped) == 0:
	case p.Leader == metadata.NoLeader:
		return reject(event.CodeInvalidReplicaAssignment,
			"Partition %d of topic %q has no leader, so the new copies on brokers %v may be all that is left of it: "+
				"give it a leader first; see highwater cluster elect.", r.Partition, r.Name, dropped)
	case r.LeaderDamaged:
		return reject(event.CodeInvalidReplicaAssignment,
			"Partition %d of topic %q is corrupt on its leader, so only the new copies on brokers %v may have some "+
				"records: start another replica, or give up the damaged range with highwater topic delete-records.",
			r.Partition, r.Name, dropped)
	}
	return nil
}

// dropsLastCopy reports whether moving the replica of b to one of shards would delete a future replica of a partition
// that has no leader.
func dropsLastCopy(b *metadata.Broker, p *metadata.Partition, shards []int) bool {
	future, moving := p.FutureShard(b.Node)
	return moving && p.Leader == metadata.NoLeader && !slices.Contains(shards, int(future))
}
