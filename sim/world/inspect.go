package world

import (
	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/waiver"
)

// Broker returns a node's broker, or nil if it is down. The caller must not modify it.
func (w *World) Broker(node int) *broker.Broker { return w.nodes[node].broker }

// WaitsForDisk reports whether a node has a disk operation in flight, or a shard has appends that wait for free space.
func (w *World) WaitsForDisk(node int) bool {
	n := w.nodes[node]
	if n.disk.Pending() > 0 {
		return true
	}
	for i := 0; n.ready && i < len(n.workers); i++ {
		if s := n.broker.Shard(i).Store(); s.State() == store.Ready && s.Full() && s.StalledSince() != event.Never {
			return true
		}
	}
	return false
}

// MayEndTurn reports whether ev, which sh has just applied, is a tick or has left no work for one.
func MayEndTurn(sh *shard.Shard, ev *event.Event) bool {
	return ev.Kind == event.KindTick || !sh.NeedsEndTurn() && sh.NextDeadline() > ev.Now
}

// Examine validates the control files of one store on d.
func Examine(d *disk.Disk, m event.Machine) store.Examination {
	return store.Examine(readControlFiles(d, m))
}

// Audits returns the audit entries of the step that has just ended. It is for Hooks.OnStepped.
func (w *World) Audits() []event.Audit { return w.buf.Audits() }

// StoreNumber returns a small number that identifies a store within its node: 0 for the metadata store, and one more
// than its index for a shard.
func StoreNumber(m event.Machine) int {
	if m.Role == event.RoleMetadata {
		return 0
	}
	return 1 + int(m.Index)
}

// Store returns a store of a node's broker, or nil if the node has no such store, is down or is resharding.
func (w *World) Store(node int, m event.Machine) *store.Store {
	n := w.nodes[node]
	switch {
	case n.broker == nil || n.reshard != nil:
	case m == event.MetadataManager:
		_, s := n.broker.Quorum()
		return s
	case m.Role == event.RoleShard && int(m.Index) < len(n.workers):
		return n.broker.Shard(int(m.Index)).Store()
	}
	return nil
}

// MayHaveLost reports whether a waiver overlaps scope. It is for a checker that chooses where to run a trial.
func (w *World) MayHaveLost(scope waiver.Scope) bool { return w.waivers.Covers(scope) }
