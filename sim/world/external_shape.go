package world

import (
	"slices"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/waiver"
)

// Shape gives an External the nodes of a user's cluster.
type Shape struct {
	Nodes       []fault.UserNode // one for each of ExternalConfig.Addrs
	Controllers int              // how many of them, counted from the last, are dedicated controllers
	Unclean     []string         // the topics that allow unclean leader elections
	// Configure completes the configuration of a node at each of its starts.
	Configure func(node int, c *broker.Config)
}

func (s *Shape) describe(h *fault.Header) {
	h.UserNodes, h.Controllers = s.Nodes, s.Controllers
	for _, n := range s.Nodes {
		h.LogDirs = h.LogDirs || n.Disks > 1
	}
	for _, name := range s.Unclean {
		h.Topics = append(h.Topics, fault.Topic{Name: name, Unclean: true})
	}
}

func (s *Shape) configure(n *node, c *broker.Config) {
	c.Rack, c.LogDirs = s.Nodes[n.id].Rack, n.logDirs()
	if !n.isBroker() {
		c.Endpoints = nil
	}
	s.Configure(n.id, c)
}

// RemoveDisk destroys one disk of a node that is down, whatever the cluster loses with it. A node that has other disks
// can boot without it. The first disk takes the metadata store with it.
func (x *External) RemoveDisk(node, index int) {
	n := x.nodes[node]
	n.wiped = true
	n.waiveCopies(waiver.Wiped, waiver.Copy, event.TP{})
	if n.shards() == 1 {
		n.disk, n.dirs = disk.NewIn(x.arena), dirFaults{}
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
func (x *External) ReplaceDisks(node int) {
	n := x.nodes[node]
	n.dirs.replaced, n.dirs.removed = n.dirs.removed, 0
	n.waiveCopies(waiver.Wiped, waiver.Copy, event.TP{})
}

// Split blocks the traffic between some nodes and all others for d, or until HealNetwork.
func (x *External) Split(side []int, d event.Time) {
	f := &fault.Fault{Side: side, For: d}
	for node := range x.nodes {
		if !slices.Contains(side, node) {
			f.Other = append(f.Other, node)
		}
	}
	x.partitionNetwork(f)
}

// HealNetwork ends all faults of the network between the nodes.
func (x *External) HealNetwork() { x.healNetwork() }
