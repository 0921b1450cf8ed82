package world

import (
	"github.com/highwater-log/highwater/core/broker"
)

// Broker returns a node's broker, or nil if it is down. The caller must not modify it.
func (w *World) Broker(node int) *broker.Broker { return w.nodes[node].broker }

// DiskDamaged reports whether a fault has destroyed data that has no second copy on a node's disk.
func (w *World) DiskDamaged(node int) bool { return w.nodes[node].damaged }
