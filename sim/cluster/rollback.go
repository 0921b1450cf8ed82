package cluster

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/waiver"
)

// This file simulates an operator who restores a node's whole disk from a snapshot. Nothing on that disk reveals it.
// The only waiver is for the records that this one copy lacks: the cluster must lose none, and hide none. That needs
// another replica which has them to be running, so no other fault fires until the node has recovered.

// diskSnapshot is a copy of a running node's disk.
type diskSnapshot struct {
	disk *disk.Disk
	// fromEarlierRun is set once a later process of the node has served.
	fromEarlierRun bool
}

// restartSpread is how much later than a restored node the others may start.
const restartSpread = 600 * event.Millisecond

func (n *node) takeSnapshot() (applied bool) {
	if !n.isUndisturbed() {
		return false
	}
	n.snapshot = &diskSnapshot{disk: n.disk.Clone()}
	return true
}

// rollBack gives the node the disk from its snapshot, if the cluster can be expected to survive that.
func (n *node) rollBack() (applied bool) {
	cl := n.cl
	if n.snapshot == nil || !n.mayLoseDisk() || len(cl.lostCopies) > 0 || !n.othersWillServe() {
		return false
	}
	for t := range cl.ledger.Image().StoredTopics() {
		for p := range t.Partitions() {
			if len(p.ISR)+len(p.ELR) < 2 {
				return false
			}
		}
	}
	cl.Hit("world/disk-rolled-back")
	n.waiveCopies(waiver.RolledBack, waiver.Copy, event.TP{})
	n.disk, n.rolledBack, cl.restoring = n.snapshot.disk, true, n
	return true
}

// othersWillServe reports whether no fault slows n down, and all other nodes are or will soon be free of faults.
func (n *node) othersWillServe() bool {
	cl := n.cl
	for _, o := range cl.nodes {
		end := max(o.deadUntil, o.fullUntil, o.delays.slowUntil, o.delays.stall.until, slices.Max(o.partitionedUntil))
		if o.up {
			end = max(end, cl.PausedUntil(o.id), o.delays.slowDoneAt)
		}
		if end > cl.now || o.up && (o.stopping || o.halted != 0) || !o.up && o.bootsAt > cl.now+restartSpread {
			return false
		}
	}
	return true
}

// isRestoring reports whether a node that was rolled back has yet to recover.
func (cl *Cluster) isRestoring() bool {
	if len(cl.lostCopies) == 0 {
		cl.restoring = nil
	}
	return cl.restoring != nil
}

// checkSnapshotNoticed must be called when n becomes ready. A broker on a snapshot from an earlier run can know that
// without any other replica, so it must not be electable without all committed records (stale-files-refused).
func (n *node) checkSnapshotNoticed() {
	s, cl := n.snapshot, n.cl
	if s == nil {
		return
	}
	if s.disk != n.disk {
		s.fromEarlierRun = true
		return
	}
	n.snapshot = nil
	if !s.fromEarlierRun {
		return
	}
	cl.Hit("world/earlier-run-restored")
	id := event.NodeID(n.id)
	for _, p := range cl.ledger.Partitions() {
		_, meta := cl.ledger.Image().StoredPartition(p.TP)
		if meta == nil || !slices.Contains(meta.ISR, id) && !slices.Contains(meta.ELR, id) {
			continue
		}
		if own := p.On(id); !own.Path.HasPrefix(p.BranchAt(meta.LeaderEpoch).Committed) {
			cl.Failf(property.StaleFilesRefused, "%s: broker %d has started on a snapshot from an earlier run, whose "+
				"log ends at %d, and is still in the ISR %v or the ELR %v", p, id, own.End, meta.ISR, meta.ELR)
		}
	}
}

// WasRolledBack reports whether a node has started on a snapshot of its disk at some point.
func (cl *Cluster) WasRolledBack(node int) bool { return cl.nodes[node].rolledBack }

// RollbackLoss returns the scope in which a node has lost records because its disk was restored from a snapshot, or
// nothing if it was not. The effects on the metadata can follow after the node has recovered.
func (cl *Cluster) RollbackLoss(node event.NodeID) []waiver.Scope {
	if !cl.WasRolledBack(int(node)) {
		return nil
	}
	return []waiver.Scope{waiver.Of(waiver.Copy).On(node)}
}
