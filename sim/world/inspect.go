package world

import (
	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/sim/disk"
)

// Broker returns a node's broker, or nil if it is down. The caller must not modify it.
func (w *World) Broker(node int) *broker.Broker { return w.nodes[node].broker }

// DiskDamaged reports whether a fault has destroyed data that has no second copy on a node's disk.
func (w *World) DiskDamaged(node int) bool { return w.nodes[node].damaged }

// Examine validates the control files of one store on d.
func Examine(d *disk.Disk, m event.Machine) store.Examination {
	return store.Examine(readControlFiles(d, m))
}

// RecordsIntact reports whether no fault has changed the records on a node's disk.
func (w *World) RecordsIntact(node int) bool {
	n := w.nodes[node]
	return !n.damaged && len(n.corruptions) == 0 && n.restore == nil && n.swapped == nil
}

// Audits returns the audit entries of the step that has just ended. It is for Hooks.OnStepped.
func (w *World) Audits() []event.Audit { return w.buf.Audits() }
