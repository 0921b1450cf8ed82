package cluster

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/waiver"
)

// This file ends the waivers for damage to a node's files.

// fileDamage is the waivers for the damage to one disk. All of them end when the disk is replaced.
type fileDamage struct {
	waivers    []*waiver.Waiver
	repairable []repairableDamage // the damage whose waivers may end sooner
	haltsEver  bool               // some other damage may make the broker halt
	onlyCopies []event.TP         // the logs on a bad disk that may have committed records which no other replica has
}

// repairableDamage is damage to records or journal frames, and the waivers that end with it.
type repairableDamage struct {
	tp       event.TP // the log that must be restored; zero for all of the node's
	blocks   []damagedBlock
	segments []event.File // see damage.segments
	mayHalt  bool
	// ofCluster marks the waivers for a loss of the whole cluster. They end only if no record of tp was lost.
	ofCluster bool
	waivers   []*waiver.Waiver
}

// maxStores is more than the number of shards that a simulated node can have.
const maxStores = 16

// waiveFiles issues a waiver that lasts at most as long as the node keeps its disk.
func (n *node) waiveFiles(scope waiver.Scope) *waiver.Waiver {
	issued := n.cl.waive(waiver.Damaged, scope)
	n.damages.waivers = append(n.damages.waivers, issued)
	return issued
}

// forgetDamage revokes the waivers for the files of a disk that has been replaced.
func (n *node) forgetDamage() {
	for _, issued := range n.damages.waivers {
		issued.Revoke()
	}
	n.damages = fileDamage{}
}

// mayHalt reports whether the node's disk still has damage that may make the broker halt.
func (n *node) mayHalt() bool {
	return n.damages.haltsEver ||
		slices.ContainsFunc(n.damages.repairable, func(d repairableDamage) bool { return d.mayHalt })
}

// settleDamage closes the waivers for the damage that has been repaired.
func (n *node) settleDamage() {
	n.damages.repairable = slices.DeleteFunc(n.damages.repairable, func(d repairableDamage) bool {
		if !n.hasRepaired(&d) {
			return false
		}
		switch {
		case d.ofCluster:
			n.cl.Hit("world/damage-lost-nothing")
		case d.mayHalt:
			n.cl.Hit("world/journal-damage-repaired")
		default:
			n.cl.Hit("world/damage-repaired")
		}
		for _, issued := range d.waivers {
			issued.Close(n.cl.event)
		}
		return true
	})
}

// hasRepaired reports whether d is gone from the disk, and the replicas that it concerns have been restored.
func (n *node) hasRepaired(d *repairableDamage) bool {
	if !n.ready || d.mayHalt && !n.hasRecoveredAllStores() {
		return false
	}
	if d.tp == (event.TP{}) {
		if slices.ContainsFunc(n.cl.ledger.Partitions(), func(p *ledger.Partition) bool { return !n.hasRestored(p) }) {
			return false
		}
	} else if p := n.cl.ledger.Partition(d.tp); p == nil || !n.hasRestored(p) || d.ofCluster && !n.cl.isWhole(p) {
		return false
	}
	if slices.ContainsFunc(d.blocks, n.stillHolds) || slices.ContainsFunc(d.segments, n.mayBeBroken) {
		return false
	}
	lacksMarker := func(p *ledger.Partition) bool {
		return (d.tp == event.TP{} || d.tp == p.TP) && n.cl.mayLackDeletedMarker(p.TP)
	}
	if d.ofCluster && slices.ContainsFunc(n.cl.ledger.Partitions(), lacksMarker) {
		n.cl.Hit("world/damage-left-transaction-open")
		return false
	}
	return true
}

// mayLackDeletedMarker reports whether the leader of tp awaits the marker of a transaction that began below its local
// log start offset. If damage has destroyed the only copy of that marker and the log has been trimmed past it, the log
// is whole, but the transaction stays open.
func (cl *Cluster) mayLackDeletedMarker(tp event.TP) bool {
	_, meta := cl.ledger.Image().StoredPartition(tp)
	if meta == nil || meta.Leader == metadata.NoLeader {
		return false
	}
	held, ok := cl.Replica(meta.Leader, tp)
	return ok && held.Producers().LastStable(held.Replica.HighWatermark()) < held.Log.Start()
}

// hasRecoveredAllStores reports whether every shard of a ready node is in service. A broker with several disks can be
// ready without some.
func (n *node) hasRecoveredAllStores() bool {
	for i := range n.workers {
		if n.broker.Shard(i).Store().State() != store.Ready {
			return false
		}
	}
	return true
}

// isWhole reports whether p has a leader, and each of its replicas has all committed records and knows of no damage.
func (cl *Cluster) isWhole(p *ledger.Partition) bool {
	_, meta := cl.ledger.Image().StoredPartition(p.TP)
	if meta == nil || meta.Leader == metadata.NoLeader {
		return false
	}
	return !slices.ContainsFunc(meta.Replicas, func(id event.NodeID) bool {
		r := p.On(id)
		return r.Log == nil || r.Damaged || !r.Path.Below(r.Flushed).HasPrefix(p.BranchAt(meta.LeaderEpoch).Committed)
	})
}

// mayBeBroken reports whether the segment with the partition and base offset of f could lack or misstate a batch after
// a power loss. A segment that has left both the log and the disk cannot.
func (n *node) mayBeBroken(f event.File) bool {
	d, size, sum := n.ownDisk(), int64(-1), uint64(0)
	if held, ok := n.cl.Replica(event.NodeID(n.id), f.TP()); ok {
		for _, s := range held.Log.Segments() {
			if s.Base == f.Base {
				size, sum = s.Size, s.Sum
			}
		}
	}
	found := false
	for _, info := range d.Files() {
		if g := info.File; g.Kind == event.FileSegment && g.TP() == f.TP() && g.Base == f.Base {
			if size < 0 || !d.IsDurable(g, 0, size) || !holdsBatches(d.View(g), size, sum) {
				return true
			}
			found = true
		}
	}
	return size >= 0 && !found
}

// holdsBatches reports whether the first size bytes of data are whole, valid batches whose headers have the running
// checksum want. That is 0 if it is unknown.
func holdsBatches(data []byte, size int64, want uint64) bool {
	if int64(len(data)) < size {
		return false
	}
	_, sum, rest := ValidBatches(data[:size])
	return len(rest) == 0 && (want == 0 || sum == want)
}

// ValidBatches returns the whole, valid batches at the start of a segment's data, the running checksum of their
// headers, and the bytes that follow them. The results alias data.
func ValidBatches(data []byte) (batches []record.Batch, sum uint64, rest []byte) {
	sum = record.InitialChecksum
	for {
		b, next, err := record.Parse(data)
		if err != nil || record.Verify(b) != nil {
			return batches, sum, data
		}
		batches = append(batches, b)
		sum = b.RunningChecksum(sum)
		data = next
	}
}

// stillHolds reports whether the node's disk has b as the fault left it. Resharding moves a segment to another store.
func (n *node) stillHolds(b damagedBlock) bool {
	d := n.ownDisk()
	holds := func(f event.File) bool {
		_, exists := d.Size(f)
		return exists && (d.BlockDigest(f, b.off) == b.digest || d.PermanentlyUnreadable(f, b.off))
	}
	if b.file.Kind != event.FileSegment {
		return holds(b.file)
	}
	for i := range uint8(maxStores) {
		b.file.Store.Index = i
		if holds(b.file) {
			return true
		}
	}
	return false
}
