package scenario

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/workload"
)

// Upgrade lets the brokers switch between two releases. The first start and one in five of the others use the older
// one, even after finalization. It completes the upgrade at fault.Header.UpgradeBy, if that is set, so that much of the
// run is at the new level.
type Upgrade struct {
	Base
	lastOld []int // by node: the last incarnation that may run the older release; nil before UpgradeBy
}

// Configure chooses the release.
func (sc *Upgrade) Configure(c *BrokerConfig) {
	s := c.Start
	upgraded := sc.lastOld != nil && s.Incarnation > sc.lastOld[s.Node]
	if !upgraded && (s.Incarnation == 1 || rand.Mix3(c.Header.Seed, uint64(s.Node), uint64(s.Incarnation))%5 == 0) {
		c.MaxLevel = event.MaxLevel
	}
}

// Step restarts the brokers of the older release one at a time, while a client tries to finalize the new level.
func (sc *Upgrade) Step(r *Run) {
	h := r.Header()
	if h.UpgradeBy == 0 || r.Now() < h.UpgradeBy || r.Phase() > cluster.PhaseHeal {
		return
	}
	if sc.lastOld == nil {
		sc.lastOld = incarnations(r)
		r.StartClient(workload.NewFinalizer(r.NextClientID(), h))
	}
	for node := range r.NodeCount() {
		if r.Release(node) < h.NewLevel() {
			if s := r.Status(node); s.Running && s.Ready {
				r.Restart(node, restartDowntime)
			}
			return
		}
	}
}
