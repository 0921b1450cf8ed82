package world

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/waiver"
)

// This file ends the waivers for damage to a node's files.

// fileDamage is the waivers for the damage to one disk. All of them end when the disk is replaced.
type fileDamage struct {
	waivers []*waiver.Waiver
	logs    []repairableLog // those that may end sooner
}

// repairableLog is damage that is confined to the records of one log.
type repairableLog struct {
	tp      event.TP
	blocks  []damagedBlock
	waivers []*waiver.Waiver
}

// maxStores is more than the number of shards that a simulated node can have.
const maxStores = 16

// waiveFiles issues a waiver that lasts at most as long as the node keeps its disk.
func (n *node) waiveFiles(scope waiver.Scope) *waiver.Waiver {
	issued := n.w.waive(waiver.Damaged, scope)
	n.damages.waivers = append(n.damages.waivers, issued)
	return issued
}

// forgetDamage revokes the waivers for the files of a disk that has been replaced.
func (n *node) forgetDamage() {
	for _, issued := range n.damages.waivers {
		issued.Revoke()
	}
	n.damages, n.mayHalt = fileDamage{}, false
}

// settleDamage closes the waivers of the logs whose damaged blocks are gone, and whose replicas have been restored.
func (n *node) settleDamage() {
	n.damages.logs = slices.DeleteFunc(n.damages.logs, func(l repairableLog) bool {
		p := n.w.ledger.Partition(l.tp)
		if !n.ready || p == nil || !n.hasRestored(p) || slices.ContainsFunc(l.blocks, n.stillHolds) {
			return false
		}
		n.w.hit("world/damage-repaired")
		for _, issued := range l.waivers {
			issued.Close(n.w.event)
		}
		return true
	})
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
