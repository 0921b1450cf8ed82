package cluster

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/waiver"
)

// This file simulates an operator who installs an empty disk or another node's disk. A voter that loses its disk
// loses its vote, so only a minority is ever wiped: state lost by a majority is unrecoverable.

// mayLoseDisk reports whether the cluster can be expected to survive the loss of the node's disk.
func (n *node) mayLoseDisk() bool {
	cl := n.cl
	lost, lostVoters, voters := 0, 0, 0
	for _, other := range cl.nodes {
		if other.cfg.Voter {
			voters++
		}
		if other.wiped || other.dirs.lostMetadata || other == n {
			lost++
			if other.cfg.Voter || cl.cfg.Faults.HealVoters {
				lostVoters++
			}
		}
	}
	if lostVoters > (voters-1)/2 {
		return false
	}
	if lost > (len(cl.nodes)-1)/2 || cl.cfg.Faults.ChangeVoters { // a minority of nodes may be a majority of voters
		return false
	}
	if cl.anyCorruption() { // this disk may have the last intact copy
		return false
	}
	return n.swapped == nil // otherwise the disk must go back to its owner
}

// wipe gives the node an empty disk, if it may lose its disk.
func (n *node) wipe() (applied bool) {
	cl := n.cl
	if !n.mayLoseDisk() {
		return false
	}
	cl.Hit("world/disk-wiped")
	n.forgetDamage()
	n.waiveCopies(waiver.Wiped, waiver.Copy, event.TP{})
	n.wiped, n.disk, n.dirs = true, cl.newDisk(), dirFaults{}
	return true
}

// swapDisks exchanges the disks of two nodes, as a maintenance mistake would. Both brokers must refuse to start.
func (n *node) swapDisks(f *fault.Fault) (applied bool) {
	cl := n.cl
	if len(cl.nodes) == 1 {
		return false
	}
	other := cl.nodes[(n.id+1+int(rand.Mix2(f.Seed, 1)%uint64(len(cl.nodes)-1)))%len(cl.nodes)]
	claimed := func(n *node) bool { return n.swapped == nil && !MetadataHardState(n.disk).Cluster.IsZero() }
	if !claimed(n) || !claimed(other) {
		return false
	}
	cl.Hit("world/disks-swapped")
	if other.up {
		other.restart(disk.Crash{}, swapDowntime)
	}
	n.disk, other.disk = other.disk, n.disk
	n.swapped, other.swapped = other, n
	return true
}

// swapDowntime is how long a node is down while its disk is exchanged.
const swapDowntime = 50 * event.Millisecond

// undoSwap gives both nodes their own disks back after a broker has rejected the wrong one.
func (n *node) undoSwap() {
	other := n.swapped
	for _, n := range []*node{n, other} {
		if n.up {
			n.restart(disk.Crash{}, swapDowntime)
		}
	}
	n.disk, other.disk = other.disk, n.disk
	n.swapped, other.swapped = nil, nil
}
