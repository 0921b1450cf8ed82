package cluster

import (
	"bytes"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/waiver"
)

// corruption is damage to records of which another replica has an intact copy. No data may be lost, and the damaged
// replica must eventually be repaired.
type corruption struct {
	tp       event.TP
	at       blockRef
	digest   uint64 // of the block just after it was corrupted
	affected offsetRange
	intact   []byte // the block before any corruption
}

// newCorruption describes the corruption of a block before it happens. The caller passes it to addCorruption.
func (n *node) newCorruption(tp event.TP, at blockRef, affected offsetRange) corruption {
	intact := clip(n.disk.View(at.file), at.off, event.BlockSize)
	for _, earlier := range n.corruptions {
		if earlier.at == at && n.stillCorrupt(&earlier) {
			intact = earlier.intact
		}
	}
	return corruption{tp: tp, at: at, affected: affected, intact: slices.Clone(intact)}
}

// addCorruption records that the block of d has just been corrupted.
func (n *node) addCorruption(d corruption) {
	d.digest = n.disk.BlockDigest(d.at.file, d.at.off)
	n.corruptions = append(n.corruptions, d)
}

func (d *corruption) block() damagedBlock { return damagedBlock{d.at, d.digest} }

// alters reports whether d has changed a batch of a segment that ends after offset start. It compares bytes, because
// the checksum of a batch covers neither its base offset, its length nor its leader epoch.
func (d *corruption) alters(on *disk.Disk, segment event.File, start int64) bool {
	intact := segmentImage(on, segment, func(f event.File) []byte {
		data := on.View(f)
		if f == d.at.file {
			data = slices.Clone(data)
			copy(clip(data, d.at.off, event.BlockSize), d.intact)
		}
		return data
	})
	for stored := SegmentImage(on, segment); ; {
		b, rest, err := record.Parse(intact)
		if err != nil {
			return false
		}
		if b.NextOffset() > start && !bytes.HasPrefix(stored, b) {
			return true
		}
		intact, stored = rest, stored[len(b):]
	}
}

// offsetRange is the half-open range of offsets [from, to).
type offsetRange struct{ from, to int64 }

func (o offsetRange) overlaps(p offsetRange) bool { return o.from < p.to && p.from < o.to }

// pickReplicatedBlock picks a block with records of the partition that f targets, such that every record corrupted so
// far, including these, is intact on another in-sync replica.
func (n *node) pickReplicatedBlock(f *fault.Fault) (blockRef, bool) {
	tp, inSync, ok := n.cl.targetPartition(&f.On)
	for try := range uint64(16) {
		if !ok {
			break
		}
		at, found := n.pickFileBlock(f, event.FileSegment, try)
		if f.Seed>>7%2 == 0 || !found {
			at, found = n.pickJournalBlock(f, try+1)
		}
		if !found {
			continue
		}
		if at.file.Kind == event.FileSegment && n.segmentSize(at.file) < at.off+event.BlockSize {
			continue // a segment's last block stays in memory until it is full
		}
		h := &damage{}
		n.addBlockDamage(h, at)
		if !h.onlyRecords() || len(h.logs) > 1 || h.logs[0].tp != tp {
			continue
		}
		n.corrupting = n.newCorruption(tp, at, n.affectedOffsets(tp, at))
		if n.cl.staysRepairable(tp, inSync, n, n.corrupting.affected) {
			return at, true
		}
	}
	return blockRef{}, false
}

// targetPartition returns the partition that t names and its ISR, without the replicas that a lower replication factor
// is removing: the others may have been verified already. ok is false if only one replica is to remain.
func (cl *Cluster) targetPartition(t *fault.Trigger) (tp event.TP, inSync []event.NodeID, ok bool) {
	var im *metadata.Image
	for _, other := range cl.nodes {
		if known := cl.Image(other.id); known != nil && (im == nil || known.Offset() > im.Offset()) {
			im = known
		}
	}
	tp, part := cl.TriggerPartition(im, t)
	if part == nil {
		return tp, nil, false
	}
	leaves := func(id event.NodeID) bool { return len(part.Adding) == 0 && slices.Contains(part.Removing, id) }
	return tp, slices.DeleteFunc(slices.Clone(part.ISR), leaves), len(part.Replicas)-len(part.Removing) > 1
}

// affectedOffsets returns the records that n must fetch again if the block is damaged. For a segment these are the
// batches near the block. For a journal frame or a compacted log it is the whole log, which is copied again. So it is
// for a direct write that no checkpoint covers yet, because after a crash that counts as a lost journal entry.
func (n *node) affectedOffsets(tp event.TP, at blockRef) offsetRange {
	held, _ := n.cl.Replica(event.NodeID(n.id), tp)
	if held.Log == nil {
		return offsetRange{0, math.MaxInt64} // the log end offset is unknown
	}
	if at.file.Kind != event.FileSegment || held.Replica.Assignment().Limits.Compacted {
		return offsetRange{0, held.Log.End()}
	}
	near := event.BlockSize + n.stores.IndexInterval
	lost, pos := offsetRange{from: math.MaxInt64}, int64(0)
	for rest := SegmentImage(n.disk, at.file); len(rest) > 0; {
		b, next, err := record.Parse(rest)
		if err != nil {
			return offsetRange{0, held.Log.End()}
		}
		if pos+int64(len(b)) > at.off-near && pos < at.off+event.BlockSize+near {
			lost.from, lost.to = min(lost.from, b.BaseOffset()), b.NextOffset()
		}
		pos, rest = pos+int64(len(b)), next
	}
	if lost.to > held.Log.Flushed() || n.replaysDirectWrite(at.file, lost) {
		return offsetRange{0, held.Log.End()}
	}
	return lost
}

// staysRepairable reports whether, if n also loses the range more, every record of tp that was ever corrupted is
// still intact on another in-sync replica.
func (cl *Cluster) staysRepairable(tp event.TP, inSync []event.NodeID, n *node, more offsetRange) bool {
	intactElsewhere := func(by *node, lost offsetRange) bool {
		return slices.ContainsFunc(inSync, func(id event.NodeID) bool {
			o := cl.nodes[id]
			held, ok := cl.Replica(id, tp)
			if !ok || o == by || o.swapped != nil || o.wiped || o == n && lost.overlaps(more) {
				return false
			}
			// A replica that has yet to follow an unclean election has other records at the same offsets.
			history := cl.ledger.Partition(tp)
			original := history.On(event.NodeID(by.id)).Path.Below(lost.to)
			same := held.Log.Flushed() >= lost.to && history.On(id).Path.HasPrefix(original)
			return same && !slices.ContainsFunc(o.corruptions, func(d corruption) bool {
				return d.tp == tp && d.affected.overlaps(lost)
			})
		})
	}
	return intactElsewhere(n, more) && !slices.ContainsFunc(cl.nodes, func(o *node) bool {
		return slices.ContainsFunc(o.corruptions, func(d corruption) bool {
			return d.tp == tp && !intactElsewhere(o, d.affected)
		})
	})
}

// recordCorruption remembers the block that f has just corrupted.
func (n *node) recordCorruption(f *fault.Fault) {
	tp, _, _ := n.cl.targetPartition(&f.On)
	n.cl.Hit("world/replica-corrupted")
	n.waiveCopies(waiver.Corrupted, waiver.Copy|waiver.Files, tp)
	others := 0
	for _, o := range n.cl.nodes {
		if o != n && o.hasCorruption(tp) {
			others++
		}
	}
	if others > 0 {
		n.cl.Hit("world/two-replicas-corrupted")
	}
	if _, inSync, _ := n.cl.targetPartition(&f.On); others > 0 && others+1 >= len(inSync) {
		n.cl.Hit("world/all-replicas-corrupted")
	}
	n.addCorruption(n.corrupting)
}

// waiveDiscardedCopies waives the corrupt records whose last intact copy the operator has given up between two images,
// by an unclean election. The controller cannot know of corruption that no broker has detected.
func (cl *Cluster) waiveDiscardedCopies(before, after *metadata.Image) {
	for _, n := range cl.nodes {
		for _, d := range n.corruptions {
			_, old := before.StoredPartition(d.tp)
			_, p := after.StoredPartition(d.tp)
			if old == nil || p == nil || !electsUncleanly(old, p) {
				continue
			}
			intact := func(id event.NodeID) bool { return !cl.nodes[id].hasCorruptionIn(d.tp, d.affected) }
			inSync := slices.Contains(p.ISR, event.NodeID(n.id))
			if !inSync || !n.stillHolds(d.block()) || slices.ContainsFunc(p.ISR, intact) {
				continue
			}
			lost := cl.waive(waiver.Damaged, n.scope(waiver.Damage).In(d.tp).Offsets(d.affected.from, waiver.Unbounded))
			n.damages.repairable = append(n.damages.repairable, repairableDamage{
				tp: d.tp, blocks: []damagedBlock{d.block()}, ofCluster: true, waivers: []*waiver.Waiver{lost},
			})
		}
	}
}

// checkRemovals checks that a lower replication factor has left an intact copy of each record (shard-placement).
func (cl *Cluster) checkRemovals(before, after *metadata.Image) {
	for _, n := range cl.nodes {
		for _, d := range n.corruptions {
			_, old := before.StoredPartition(d.tp)
			_, p := after.StoredPartition(d.tp)
			lowered := old != nil && p != nil && len(old.Adding) == 0 && len(p.Replicas) < len(old.Replicas)
			intact := func(id event.NodeID) bool { return !cl.nodes[id].hasCorruptionIn(d.tp, d.affected) }
			if lowered && !slices.ContainsFunc(p.Replicas, intact) && n.unrepairedIn(&d) != "" &&
				slices.Contains(p.Replicas, event.NodeID(n.id)) {
				cl.Failf(property.ShardPlacement, "%s goes from replicas %v to %v, where offset %d is corrupt",
					d.tp, old.Replicas, p.Replicas, d.affected.from)
			}
		}
	}
}

// electsUncleanly reports whether the leader of p was in neither the ISR nor the ELR of old.
func electsUncleanly(old, p *metadata.Partition) bool {
	return p.Recovering && p.Leader != metadata.NoLeader &&
		!slices.Contains(old.ISR, p.Leader) && !slices.Contains(old.ELR, p.Leader)
}

// segmentSize returns the total size of a segment's batches.
func (n *node) segmentSize(f event.File) (size int64) {
	for b := range record.Batches([][]byte{SegmentImage(n.disk, f)}) {
		size += int64(len(b))
	}
	return size
}

// stillCorrupt reports whether the block is unchanged since it was corrupted.
func (n *node) stillCorrupt(d *corruption) bool {
	return n.ownDisk().BlockDigest(d.at.file, d.at.off) == d.digest
}

// hasCorruption reports whether n still has a corrupt block of tp.
func (n *node) hasCorruption(tp event.TP) bool {
	return slices.ContainsFunc(n.corruptions, func(d corruption) bool { return d.tp == tp && n.stillCorrupt(&d) })
}

// hasCorruptionIn reports whether n still has a corrupt block that affects some of the given offsets of tp.
func (n *node) hasCorruptionIn(tp event.TP, offsets offsetRange) bool {
	return slices.ContainsFunc(n.corruptions, func(d corruption) bool {
		return d.tp == tp && d.affected.overlaps(offsets) && n.stillHolds(d.block())
	})
}

// unrepairedSegment returns the path of a live segment whose corruption is repairable but not yet repaired, or "".
func (n *node) unrepairedSegment() string {
	for i := range n.corruptions {
		if path := n.unrepairedIn(&n.corruptions[i]); path != "" {
			return path
		}
	}
	return ""
}

// unrepairedIn is unrepairedSegment for one corruption.
func (n *node) unrepairedIn(d *corruption) string {
	held, ok := n.cl.Replica(event.NodeID(n.id), d.tp)
	if !ok || !n.stillCorrupt(d) || n.cl.PartitionLost(d.tp) {
		return ""
	}
	// A later fault may have destroyed the copy from which the node would repair its own.
	if n.cl.waivers.Covers(waiver.Of(waiver.Damage).In(d.tp).Offsets(d.affected.from, d.affected.to).
		During(n.cl.event, n.cl.event)) {
		return ""
	}
	retained := IsRetainedChunk(n.disk, d.at.file) // Such a chunk can hold the only copy of bytes of any segment.
	for _, s := range held.Log.Segments() {
		f := event.File{
			Kind: event.FileSegment, Store: d.at.file.Store, Topic: d.tp.Topic, Partition: d.tp.Partition,
			Base: s.Base, Revision: s.Revision,
		}
		if (f == d.at.file || retained) && d.alters(n.disk, f, held.Log.Start()) {
			if retained {
				n.cl.Hit("world/retained-corruption-awaited")
			}
			return f.Path()
		}
	}
	return ""
}

// anyCorruption reports whether any replica still has a corrupt block.
func (cl *Cluster) anyCorruption() bool {
	return slices.ContainsFunc(cl.nodes, func(n *node) bool {
		return slices.ContainsFunc(n.corruptions, func(d corruption) bool { return n.stillCorrupt(&d) })
	})
}

// wasCorrupted reports whether repairable corruption was ever injected into a node's replica of tp.
func (cl *Cluster) wasCorrupted(node int, tp event.TP) bool {
	return slices.ContainsFunc(cl.nodes[node].corruptions, func(d corruption) bool { return d.tp == tp })
}
