package world

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/sim/disk"
)

// Release returns the newest feature level that a node's current incarnation supports. With fault.Header.Upgrade, the
// first start and one in five of the others use the older release, even after finalization.
func (w *World) Release(node int) event.Level {
	n, h := w.nodes[node], &w.plan.Header
	if h.Upgrade && (n.incarnation == 1 || rand.Mix3(h.Seed, uint64(node), uint64(n.incarnation))%5 == 0) {
		return event.Level1
	}
	return event.MaxLevel
}

// restartIfTooOld restarts a broker that has refused a level above its release's, and reports whether it did.
func (n *node) restartIfTooOld() bool {
	if !n.w.plan.Header.Upgrade {
		return false
	}
	level := MetadataHardState(n.disk).Level
	for id := range n.w.nodes {
		if im := n.w.Image(id); im != nil {
			level = max(level, im.Level())
		}
	}
	if level <= n.w.Release(n.id) {
		return false
	}
	n.w.hit("world/old-release-refused")
	n.restart(disk.Crash{}, 50*event.Millisecond)
	return true
}
