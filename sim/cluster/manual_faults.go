package cluster

import (
	"errors"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/waiver"
)

// Crash kills a running node or cuts its power. It stays down until Boot. seed decides which unflushed writes survive.
func (cl *Cluster) Crash(node int, powerLoss bool, seed uint64) {
	keep := disk.Keep(seed % 3)
	cl.nodes[node].terminate(disk.Crash{Seed: seed, InFlight: keep, Data: keep, Meta: keep}, powerLoss)
}

// Pause suspends a node for d. Like the partition below, it can be extended by another call.
func (cl *Cluster) Pause(node int, d event.Time) { cl.nodes[node].pause(&fault.Fault{For: d}) }

// PartitionBrokers blocks traffic between a node and all other nodes for d.
func (cl *Cluster) PartitionBrokers(node int, d event.Time) {
	cl.partitionNetwork(cl.nodes[node].resolveSides(&fault.Fault{Isolate: true, For: d}))
}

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

// Wipe kills a node and gives it an empty disk. It stays down until Boot. If the cluster could lose data or its
// quorum, Wipe does nothing and returns the reason.
func (cl *Cluster) Wipe(node int) error {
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
	n.terminate(disk.Crash{}, false)
	n.wipe()
	return nil
}

// Corrupt flips a bit in a committed batch on a node's disk, in a partition for which match is true. If no such batch
// is intact on another replica, it does nothing and returns the reason.
func (cl *Cluster) Corrupt(node int, seed uint64, match func(topic string, partition int32) bool) error {
	if err := cl.CheckRedundant(); err != nil {
		return err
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
		if lost := n.affectedOffsets(held.TP, at); cl.staysRepairable(held.TP, a.ISR, n, lost) {
			d := n.newCorruption(held.TP, at, lost)
			n.disk.FlipBit(f, pos, uint8(seed))
			cl.waive(waiver.Corrupted, n.scope(waiver.Files).In(held.TP)) // the repair may replace the whole replica
			n.addCorruption(d)
			return nil
		}
	}
	return fmt.Errorf("broker %d has not written 4 KiB of replicated, uncompacted records to a segment", node)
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

// RemoveDisk destroys one disk of a node that is down, whatever the cluster loses with it. A node that has other disks
// can boot without it. The first disk takes the metadata store with it.
func (cl *Cluster) RemoveDisk(node, index int) {
	n := cl.nodes[node]
	n.wiped = true
	n.waiveCopies(waiver.Wiped, waiver.Copy, event.TP{})
	if n.shards() == 1 {
		n.disk, n.dirs = cl.newDisk(), dirFaults{}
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

// Split blocks the traffic between some nodes and all others for d, or until HealNetwork.
func (cl *Cluster) Split(side []int, d event.Time) {
	f := &fault.Fault{Side: side, For: d}
	for node := range cl.nodes {
		if !slices.Contains(side, node) {
			f.Other = append(f.Other, node)
		}
	}
	cl.partitionNetwork(f)
}
