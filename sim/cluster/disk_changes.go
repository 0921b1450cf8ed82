package cluster

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/waiver"
)

// This file plays the operator and the server with Expectations.ChangeDisks.

// addedDisks counts the disks that a node has gained, each with one shard.
type addedDisks struct {
	mounted int
	ordered int // mounted from the next boot
}

const maxAddedDisks = 3

// mayChangeDisks reports whether the caller allows it, and the node's metadata store has recorded its shards.
func (n *node) mayChangeDisks() bool {
	return n.cl.cfg.Faults.ChangeDisks && n.swapped == nil && len(MetadataHardState(n.disk).ShardIncarnations) > 0
}

// addDisk restarts the node with another disk.
func (n *node) addDisk(f *fault.Fault) (applied bool) {
	if !n.mayChangeDisks() || n.added.ordered == maxAddedDisks {
		return false
	}
	n.added.ordered++
	n.requestStop(f.For)
	return true
}

// changeDisks prepares the disks for a boot. Once the faults have ended, the operator gives up on a damaged shard that
// the broker has not replaced.
func (n *node) changeDisks() {
	if n.added.mounted < n.added.ordered {
		n.added.mounted, n.dirs.established = n.added.ordered, false
	}
	for i := 0; n.cl.phase != PhaseChaos && i < n.shards(); i++ {
		if n.dirs.damaged>>i&1 != 0 {
			n.setAside(i)
		}
	}
	if n.dirs.damaged != 0 {
		n.runWithoutShard()
	}
}

// runWithoutShard accepts that a shard is offline in this incarnation, which the operator ends after a while.
func (n *node) runWithoutShard() {
	n.dirs.unmounted = n.cl.waive(waiver.DiskFault, n.scope(waiver.Files))
	n.scheduleRestart()
}

// loseJournal deletes the journal of one shard.
func (n *node) loseJournal(f *fault.Fault) (applied bool) {
	d := &n.dirs
	if !n.mayChangeDisks() || !d.established || d.missing|d.replaced|d.damaged|d.setAside != 0 || !n.mayLoseDisk() {
		return false
	}
	shard := event.Machine{Role: event.RoleShard, Index: uint8(f.Seed % uint64(n.shards()))}
	for _, info := range n.disk.Files() {
		if info.File.Kind == event.FileChunk && info.File.Store == shard {
			n.disk.LoseFile(info.File)
		}
	}
	n.wiped, d.damaged = true, 1<<shard.Index
	n.runWithoutShard()
	n.waiveCopies(waiver.Wiped, waiver.Copy, event.TP{})
	return true
}

func (n *node) setAside(shard int) {
	n.disk.LoseFile(event.File{Kind: event.DirStore, Store: event.Machine{Role: event.RoleShard, Index: uint8(shard)}})
	n.wiped = true
	n.dirs.damaged &^= 1 << shard
	n.dirs.setAside |= 1 << shard
	n.waiveCopies(waiver.Wiped, waiver.Copy, event.TP{})
}
