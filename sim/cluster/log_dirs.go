package cluster

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/waiver"
)

// dirFaults is the state of a node's separate disks (Config.LogDirs). Sets of shards are bit masks.
type dirFaults struct {
	established  bool           // the node has served from these disks, and so may lose one
	failed       *event.Machine // the store whose writes fail in this incarnation
	missing      uint64         // in this incarnation
	removed      uint64         // missing in every incarnation, until Cluster.ReplaceDisks
	unmounted    *waiver.Waiver // for missing
	replaced     uint64         // since the node was last ready
	damaged      uint64         // their journals are lost
	setAside     uint64         // since the node was last ready
	lostMetadata bool           // at some point, and with it the node's vote
	reopen       reopenState
	access       accessFaults
	metadata     metadataCopies
	abandoned    uint64 // the broker has found them damaged in this incarnation
}

// LogDirPath returns the directory of a shard with Config.LogDirs.
func LogDirPath(shard int) string { return fmt.Sprintf("/disk-%d", shard) }

// remountDirs ends the faults that last for one incarnation.
func (n *node) remountDirs() {
	if n.dirs.unmounted != nil {
		n.dirs.unmounted.Close(n.cl.event)
	}
	n.dirs.failed, n.dirs.missing, n.dirs.unmounted = nil, n.dirs.removed, nil
	n.dirs.abandoned = 0
	n.dirs.reopen.onBoot()
}

// logDirs returns the directories as the server would find them.
func (n *node) logDirs() (dirs []event.LogDir) {
	if !n.cl.cfg.LogDirs && n.dirs.setAside != 0 {
		return []event.LogDir{{Path: "/data", Shards: n.shardsIn(^uint64(0)), SetAside: n.shardsIn(n.dirs.setAside)}}
	}
	for i := 0; n.cl.cfg.LogDirs && i < n.shards(); i++ {
		d := event.LogDir{Path: LogDirPath(i), Shards: []int{i}, Replacement: n.dirs.replaced>>i&1 != 0}
		if n.dirs.missing>>i&1 != 0 {
			d.Offline = "the directory is empty"
		}
		if n.dirs.setAside>>i&1 != 0 {
			d.SetAside = d.Shards
		}
		dirs = append(dirs, d)
	}
	return dirs
}

// shardsIn lists the node's shards in a set.
func (n *node) shardsIn(set uint64) (shards []int) {
	for i := range n.shards() {
		if set>>i&1 != 0 {
			shards = append(shards, i)
		}
	}
	return shards
}

// applyDirFault fails, removes or replaces one disk. In one case of four, that disk has the metadata store.
func (n *node) applyDirFault(f *fault.Fault) (applied bool) {
	shard := event.Machine{Role: event.RoleShard, Index: uint8(f.Seed % uint64(n.shards()))}
	hasMetadata := rand.Mix2(f.Seed, 0)%4 == 0
	switch {
	case !n.cl.cfg.LogDirs || n.shards() == 1:
		return false
	case f.Do == fault.DoFailDisk:
		n.dirs.failed = &shard
		if hasMetadata {
			n.dirs.failed = new(event.MetadataManager)
		}
		return true
	case f.Do == fault.DoNewMetadata:
		return n.loseMetadata()
	case n.dirs.damaged|n.dirs.setAside != 0:
		return false
	case !n.dirs.established || n.dirs.replaced != 0 && f.Do == fault.DoUnmount: // the server refuses the latter
		return false
	case f.Do == fault.DoUnmount:
		n.dirs.missing = 1 << shard.Index
		n.runWithoutShard()
	case !n.mayLoseDisk() || n.dirs.missing>>shard.Index&1 != 0: // a new disk must be mounted to replace the old one
		return false
	default:
		n.wiped, n.dirs.replaced = true, n.dirs.replaced|1<<shard.Index
		n.disk.LoseFile(event.File{Kind: event.DirStore, Store: shard})
		n.waiveCopies(waiver.Wiped, waiver.Copy, event.TP{})
	}
	if hasMetadata {
		n.loseMetadata()
	}
	return true
}

// loseMetadata removes the metadata store. That waives no loss of records.
func (n *node) loseMetadata() (applied bool) {
	if !n.mayLoseDisk() {
		return false
	}
	n.dirs.lostMetadata = true
	return n.disk.LoseFile(event.File{Kind: event.DirStore, Store: event.MetadataManager})
}

func (n *node) failIfStoreFailed(e *event.Effect) {
	if m := n.dirs.failed; m != nil && *m == e.IO.Machine() && modifiesDisk(e.Op) {
		n.failing[e.IO] = ioFailure{seed: uint64(e.IO)}
	}
}

// confirmDirs is called when the node becomes ready.
func (n *node) confirmDirs() {
	n.dirs.replaced, n.dirs.setAside = 0, 0
	n.dirs.established = true
	n.dirs.metadata.dir.Marked = false
}
