package fault

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/disk"
)

// This file builds the faults of callers that inject them into a cluster themselves, without a plan.

// These actions need a Place, so no plan can have them.
const (
	DoFlipRecord = "flip-record" // a bit of a committed record flips, at Place.File and Place.Pos
	DoRemoveDisk = "remove-disk" // a node that is down loses Place.Disk, whatever the cluster loses with it
)

// Place is where on a node's disks a fault acts.
type Place struct {
	Disk int // the index among the node's disks
	File event.File
	Pos  int64 // in bytes
}

// NewCrash returns a kill or a power loss, after which the node stays down until the caller boots it. seed decides
// which unflushed writes survive.
func NewCrash(powerLoss bool, seed uint64) *Fault {
	keep := disk.Keep(seed % 3)
	f := &Fault{Do: DoKill, For: event.Never, Seed: seed, InFlight: keep, Data: keep, Meta: keep}
	if powerLoss {
		f.Do = DoPowerLoss
	}
	return f
}

// NewPause returns a fault that suspends a node for d.
func NewPause(d event.Time) *Fault { return &Fault{Do: DoPause, For: d} }

// NewIsolation returns a fault that blocks the traffic between a node and all other nodes for d.
func NewIsolation(d event.Time) *Fault { return &Fault{Do: DoPartition, Isolate: true, For: d} }

// NewSplit returns a fault that blocks the traffic between side and the rest of so many nodes for d.
func NewSplit(side []int, nodes int, d event.Time) *Fault {
	f := &Fault{Do: DoPartition, Side: side, For: d}
	for node := range nodes {
		if !slices.Contains(side, node) {
			f.Other = append(f.Other, node)
		}
	}
	return f
}
