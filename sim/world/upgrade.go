package world

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/workload"
)

// upgradeFeature completes an upgrade at fault.Header.UpgradeBy, so that much of the run is at the new level.
type upgradeFeature struct {
	featureDefaults
	lastOld []int // by node: the last incarnation that may run the older release; nil before UpgradeBy
}

func (*upgradeFeature) configure(*brokerSetup) {}

func (f *upgradeFeature) hasUpgraded(n *node) bool {
	return f.lastOld != nil && n.incarnation > f.lastOld[n.id]
}

// afterEvent restarts the brokers of the older release one at a time, while a client tries to finalize the new level.
func (f *upgradeFeature) afterEvent(w *World) {
	if w.now < w.plan.Header.UpgradeBy || w.phase > phaseHeal {
		return
	}
	if f.lastOld == nil {
		for _, n := range w.nodes {
			f.lastOld = append(f.lastOld, n.incarnation)
		}
		w.startClient(workload.NewFinalizer(len(w.clients), &w.plan.Header))
	}
	for _, n := range w.nodes {
		if w.Release(n.id) < w.plan.Header.NewLevel() {
			if n.up && n.ready {
				n.requestStop(&fault.Fault{For: 50 * event.Millisecond})
			}
			return
		}
	}
}

// Release returns the newest feature level that a node's current incarnation supports. With fault.Header.Upgrade, the
// first start and one in five of the others use the older release, even after finalization.
func (w *World) Release(node int) event.Level {
	n, h := w.nodes[node], &w.plan.Header
	if h.UpgradeBy > 0 && featureOf[*upgradeFeature](w).hasUpgraded(n) {
		return h.NewLevel()
	}
	if h.Upgrade && (n.incarnation == 1 || rand.Mix3(h.Seed, uint64(node), uint64(n.incarnation))%5 == 0) {
		return event.MaxLevel
	}
	return h.NewLevel()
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
