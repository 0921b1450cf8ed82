package cluster

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/waiver"
)

// One node of a cluster may have a bad disk (NodeConfig.BadDisk). Any file on it may be damaged, yet clients must
// see no data loss. The broker repairs its records, rebuilds a shard or fetches the metadata again, as the server does.
// If it refuses to start for another reason, the simulated operator gives it an empty disk.

// badDiskDamaged reports whether the node has the bad disk and a fault has damaged it.
func (n *node) badDiskDamaged() bool { return n.damaged && n.cfg.BadDisk }

// badDiskMayLack reports whether the node has the bad disk, and damage there may have taken records of tp.
func (n *node) badDiskMayLack(tp event.TP) bool {
	return n.badDiskDamaged() && n.cl.waivers.Covers(n.scope(waiver.Copy).In(tp))
}

// noteDamagedShard checks a shard that the broker has taken offline to rebuild it.
func (n *node) noteDamagedShard(index int) {
	if (n.dirs.abandoned|n.dirs.damaged)>>index&1 != 0 {
		return
	}
	n.dirs.abandoned |= 1 << index
	n.cl.Hit("world/bad-disk-shard-offline")
	n.noteReplacement()
	if !n.mayHalt() {
		n.cl.Failf(property.UnexpectedHalt, "the broker gave up shard %d, but only records are damaged", index)
	}
}

// GiveUpOnlyCopies plays the operator of each broker that must keep a damaged shard, because no other replica of one of
// its partitions is both electable and intact. The internal topics allow that with their min.insync.replicas of 1.
// It also replaces a bad disk that keeps a new cluster from starting.
func (cl *Cluster) GiveUpOnlyCopies() {
	im := cl.ledger.Image()
	isNew := im == nil || im.Offset() < 0 // A broker that has bootstrapped starts with an empty image.
	for _, n := range cl.nodes {
		n.giveUpOnlyCopies()
		// A broker that has discarded its metadata creates no cluster. Only its operator knows that there is none.
		if isNew && n.up && n.badDiskDamaged() && n.dirs.metadata.replacement.Unconfirmed {
			cl.Hit("world/bad-disk-replaced-early")
			n.replaceDisk()
		}
	}
}

func (n *node) giveUpOnlyCopies() {
	if n.dirs.abandoned == 0 || !n.ready || n.halted != 0 {
		return
	}
	im, id := n.cl.ledger.Image(), event.NodeID(n.id)
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			index := im.ShardOf(id, n.shards(), t.ID, p)
			if slices.Contains(p.Replicas, id) && n.dirs.abandoned>>index&1 != 0 && !n.cl.hasUsableCopy(im, t, p) {
				n.cl.countIntervention(InterventionOnlyCopy)
				n.restart(disk.Crash{}, 200*event.Millisecond)
				n.setAside(int(index))
				n.cl.electionsDue = true
				clear(n.cl.uncleanElected)
				return
			}
		}
	}
}

// hasUsableCopy reports whether an electable replica of p is on a shard that its broker has not given up.
func (cl *Cluster) hasUsableCopy(im *metadata.Image, t *metadata.Topic, p *metadata.Partition) bool {
	usable := func(id event.NodeID) bool {
		n := cl.nodes[id]
		return n.dirs.abandoned>>im.ShardOf(id, n.shards(), t.ID, p)&1 == 0
	}
	return slices.ContainsFunc(p.ISR, usable) || slices.ContainsFunc(p.ELR, usable)
}

// replaceDisk restarts a broker on an empty disk after it halted because of its bad one.
func (n *node) replaceDisk() {
	n.cl.countIntervention(InterventionReplaced)
	n.cl.Hit("world/bad-disk-replaced")
	n.restart(disk.Crash{}, 200*event.Millisecond)
	n.wipe()
	n.damaged = false
	// The internal topics have a min.insync.replicas of 1, so this may have been their last in-sync replica.
	// The operator's earlier elections do not cover that loss.
	n.cl.electionsDue = true
	clear(n.cl.uncleanElected)
}

// noteReplacement must be called when the bad disk, or one of its stores, is going to be replaced.
func (n *node) noteReplacement() {
	if n.cl.phase == PhaseRejoin {
		n.cl.Hit("world/bad-disk-replaced-late")
	}
}

// waiveOnlyCopy waives a log that is damaged on the bad disk while no other replica is in sync, which a
// min.insync.replicas of 1 allows. The internal topics start with that. Raising it copies nothing, so the log
// remains the only copy until another replica is in sync.
func (n *node) waiveOnlyCopy(held *shard.ReplicaView) {
	if !n.cfg.BadDisk {
		return
	}
	a := held.Replica.Assignment()
	only := n.damages.observeISR(held.TP, slices.Equal(a.ISR, []event.NodeID{event.NodeID(n.id)}), &a.Limits)
	if len(held.Damage) > 0 && only && n.badDiskDamaged() && !n.cl.isDamaged(held.TP) {
		n.cl.Hit("world/only-copy-damaged")
		n.cl.waive(waiver.Damaged, n.scope(waiver.Damage).In(held.TP))
	}
}

// observeISR records whether the node is alone in the ISR of tp, and reports whether it may have the only copy of a
// committed record.
func (d *fileDamage) observeISR(tp event.TP, alone bool, limits *event.TopicLimits) bool {
	i := slices.Index(d.onlyCopies, tp)
	only := alone && (i >= 0 || limits.MinInsyncReplicas <= 1)
	switch {
	case only && i < 0:
		d.onlyCopies = append(d.onlyCopies, tp)
	case !only && i >= 0:
		d.onlyCopies = slices.Delete(d.onlyCopies, i, i+1)
	}
	return only
}

// awaitingScrub reports whether the bad disk may still hold undetected damage. The scrubber gets time for two full
// passes after writes stop.
func (n *node) awaitingScrub() bool {
	cl := n.cl
	return n.badDiskDamaged() && cl.phase == PhaseHeal &&
		(cl.quietSince == 0 || cl.now < cl.quietSince+3*n.stores.ScrubPeriod)
}
