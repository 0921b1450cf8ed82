package broker

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
)

// Startup describes how far a broker has started. The zero value precedes the first step.
type Startup struct {
	// Registered is set once the shards have recovered and the broker has joined the cluster. The other fields are
	// then empty.
	Registered bool
	// Waiting tells an operator what the metadata manager is waiting for.
	Waiting string
	// Recovered reports, by shard, whether recovery has finished.
	Recovered []bool
}

// Startup returns the progress of startup, or the zero value on any worker but 0. Call it on the worker's thread.
func (w *Worker) Startup() Startup {
	mm := w.manager
	if mm == nil {
		return Startup{}
	}
	if mm.phase == serving || mm.publisher.image != nil {
		return Startup{Registered: true}
	}
	s := Startup{Waiting: mm.waitReason()}
	for _, ready := range mm.ready {
		s.Recovered = append(s.Recovered, ready != nil)
	}
	return s
}

// waitReason explains why a broker that has never served is not serving yet.
func (mm *metadataManager) waitReason() string {
	switch mm.phase {
	case opening:
		return "recovering the metadata log"
	case discovering:
		return mm.discoveryReason()
	case savingIdentity, savingIncarnations:
		return "saving the broker's identity to disk"
	case stopping:
		return "stopping"
	}
	switch leader := mm.log.Leader().Node; {
	case leader == event.NoNode:
		return "waiting for an active controller, which needs a majority of the voters " + formatVoters(mm.log.Voters())
	case mm.phase == registering:
		return fmt.Sprintf("registering with the active controller, broker %d", leader)
	case !mm.log.IsCaughtUp(mm.image.Offset()+1, mm.image.Epoch()):
		return fmt.Sprintf("catching up on the metadata log of broker %d, at offset %d", leader, mm.image.Offset()+1)
	}
	return "waiting for the shards to recover"
}

// discoveryReason explains why a broker has neither joined nor created a cluster.
func (mm *metadataManager) discoveryReason() string {
	if mm.hadCluster() {
		return "the metadata log is missing or unusable, and no other voter has offered one: check the disks of " +
			"the voters, or see docs/operating/quorum-recovery.md"
	}
	var silent []event.Voter
	for _, p := range mm.discovery.peers {
		switch r := p.reply; {
		case r == nil:
			silent = append(silent, p.Voter)
		case r.Self.Node != p.Node:
			return fmt.Sprintf("%s is broker %d, not %d: correct controller.quorum.voters", p.Address, r.Self.Node,
				p.Node)
		case r.Cluster.IsZero() && len(r.BootstrapVoters) == 0:
			return fmt.Sprintf("broker %d has been in a cluster, but its metadata log is missing or unusable", p.Node)
		case r.Cluster.IsZero() && !sameNodes(r.BootstrapVoters, mm.quorum):
			return fmt.Sprintf("broker %d has controller.quorum.voters=%s, but this broker has %s: use one list",
				p.Node, formatVoters(r.BootstrapVoters), formatVoters(mm.quorum))
		}
	}
	if len(silent) > 0 {
		return "no response from " + formatVoters(silent) + ": the first start of a cluster needs every voter"
	}
	return "waiting for the voters to create the cluster"
}
