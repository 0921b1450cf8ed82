package cluster

import (
	"errors"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/waiver"
)

// This file has the disk faults of callers without a plan, which choose the place themselves.

// CheckRedundant returns an error unless every replica is intact and in sync.
func (cl *Cluster) CheckRedundant() error {
	if !cl.Writable() || !cl.MetadataConverged() || cl.anyCorruption() {
		return errors.New("the cluster has not recovered from an earlier fault")
	}
	for t := range cl.Image(0).Topics() {
		for p := range t.Partitions() {
			if len(p.ISR) < len(p.Replicas) {
				return fmt.Errorf("%s-%d is under-replicated", t.Name, p.Number)
			}
		}
	}
	return nil
}

// CheckWipe returns an error if the cluster could lose data or its quorum with the disk of a node.
func (cl *Cluster) CheckWipe(node int) error {
	if err := cl.CheckRedundant(); err != nil {
		return err
	}
	n, im, wiped := cl.nodes[node], cl.Image(0), 0
	for _, other := range cl.nodes {
		if other.wiped || other == n {
			wiped++
		}
	}
	if limit := (len(cl.nodes) - 1) / 2; wiped > limit {
		return fmt.Errorf("at most %d of %d brokers may lose their disks", limit, len(cl.nodes))
	}
	for t := range im.Topics() {
		for p := range t.Partitions() {
			if slices.Contains(p.Replicas, event.NodeID(node)) && im.MinISR().Of(t, p) < 2 {
				return fmt.Errorf("%s-%d could lose records: it needs min.insync.replicas of 2", t.Name, p.Number)
			}
		}
	}
	if !n.mayLoseDisk() {
		return fmt.Errorf("the metadata quorum could lose its majority with the disk of broker %d", node)
	}
	return nil
}

// ChooseRecord returns a fault that flips a bit in a committed batch on a node's disk, in a partition for which match
// is true. It returns an error if no such batch is intact on another replica. The fault is valid until the next event.
func (cl *Cluster) ChooseRecord(
	node int, seed uint64, match func(topic string, partition int32) bool,
) (*fault.Fault, error) {
	if err := cl.CheckRedundant(); err != nil {
		return nil, err
	}
	n := cl.nodes[node]
	files := n.disk.Files()
	for i := range files {
		f := files[(seed>>1+uint64(i))%uint64(len(files))].File
		held, ok := n.broker.Replica(f.TP())
		if !ok || f.Kind != event.FileSegment {
			continue
		}
		a := held.Replica.Assignment()
		if a.Limits.Compacted || len(a.Replicas) == 1 || !match(a.Name, f.Partition) {
			continue
		}
		positions := n.recordPositions(f, offsetRange{held.Log.Start(), held.Replica.HighWatermark()})
		if len(positions) == 0 {
			continue
		}
		pos := positions[rand.Mix2(seed, 1)%uint64(len(positions))]
		at := blockRef{f, pos &^ (event.BlockSize - 1)}
		if cl.staysRepairable(held.TP, a.ISR, n, n.affectedOffsets(held.TP, at)) {
			return &fault.Fault{Do: fault.DoFlipRecord, Seed: seed, Place: fault.Place{File: f, Pos: pos}}, nil
		}
	}
	return nil, fmt.Errorf("broker %d has not written 4 KiB of replicated, uncompacted records to a segment", node)
}

// flipRecord applies a fault of ChooseRecord.
func (n *node) flipRecord(f *fault.Fault) {
	file, pos := f.Place.File, f.Place.Pos
	held, _ := n.broker.Replica(file.TP())
	at := blockRef{file, pos &^ (event.BlockSize - 1)}
	d := n.newCorruption(held.TP, at, n.affectedOffsets(held.TP, at))
	n.disk.FlipBit(file, pos, uint8(f.Seed))
	n.cl.waive(waiver.Corrupted, n.scope(waiver.Files).In(held.TP)) // The repair may replace the whole replica.
	n.addCorruption(d)
}

// recordPositions returns the position of the first record of each batch of a segment that lies within offsets. It
// omits a partial last block, which the broker would overwrite from memory.
func (n *node) recordPositions(f event.File, offsets offsetRange) (positions []int64) {
	data, _ := n.disk.Image(f)
	size := int64(0)
	for b, rest, err := record.Parse(data); err == nil; b, rest, err = record.Parse(rest) {
		if b.BaseOffset() >= offsets.from && b.NextOffset() <= offsets.to {
			positions = append(positions, size+record.HeaderSize)
		}
		size += int64(len(b))
	}
	return slices.DeleteFunc(positions, func(pos int64) bool { return pos >= size&^(event.BlockSize-1) })
}

// removeDisk destroys one disk of a node that is down. A node that has other disks can boot without it. The first disk
// takes the metadata store with it.
func (n *node) removeDisk(index int) {
	n.wiped = true
	n.waiveCopies(waiver.Wiped, waiver.Copy, event.TP{})
	if n.shards() == 1 {
		n.disk, n.dirs = n.cl.newDisk(), dirFaults{}
		return
	}
	n.dirs.removed |= 1 << index
	n.disk.LoseFile(event.File{Kind: event.DirStore, Store: event.Machine{Role: event.RoleShard, Index: uint8(index)}})
	if index == 0 {
		n.dirs.lostMetadata = true
		n.disk.LoseFile(event.File{Kind: event.DirStore, Store: event.MetadataManager})
	}
}

// ReplaceDisks gives a node that is down an empty disk for each removed one, as `highwater storage replace` does.
func (cl *Cluster) ReplaceDisks(node int) {
	n := cl.nodes[node]
	n.dirs.replaced, n.dirs.removed = n.dirs.removed, 0
	n.waiveCopies(waiver.Wiped, waiver.Copy, event.TP{})
}
