package world

import (
	"strings"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/fair"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/workload"
)

// hoarderIdentity is never modified.
var hoarderIdentity = &event.Identity{Listener: "PLAINTEXT", Principal: fault.Hoarder, Host: "127.0.0.1"}

// poolFeature runs hoarders, at the start and again after the final restart. That the other clients finish shows that
// the hoarders leave them room.
type poolFeature struct {
	featureDefaults
	hoarders []*workload.Client
	hoarded  int // their total at the last check
}

func (*poolFeature) configure(c *brokerSetup) {
	c.Pools = fair.Policy{Share: fault.PoolShare}
	c.setInt(metadata.MaxGroupsConfig, fault.PoolKeys)
	c.setInt(metadata.MaxTransactionalIDsConfig, fault.PoolKeys)
}

func (f *poolFeature) startFinalClients(w *World) { f.startHoarders(w) }

func (f *poolFeature) startHoarders(w *World) {
	h := &w.plan.Header
	start := func(transactional bool) {
		c := workload.NewHoarder(len(w.clients), h, transactional)
		f.hoarders = append(f.hoarders, c)
		w.startClient(c)
	}
	start(h.Transactions != nil)
	if h.Transactions != nil && h.Groups {
		start(false)
	}
}

// afterEvent checks every coordinator whenever a hoarder has created a key.
func (f *poolFeature) afterEvent(w *World) {
	if f.hoarders == nil {
		f.startHoarders(w)
	}
	hoarded := 0
	for _, c := range f.hoarders {
		hoarded += c.Hoarded()
	}
	if hoarded == f.hoarded {
		return
	}
	f.hoarded = hoarded
	for _, n := range w.nodes {
		// A node that changes its number of shards has a worker, but no broker yet.
		for i := 0; n.up && n.broker != nil && i < len(n.workers); i++ {
			groups, txns, _ := n.broker.Coordinators(i)
			checkHoard(n, groups, "groups")
			checkHoard(n, txns, "transactional IDs")
		}
	}
}

// checkHoard checks the hoarder's share of each partition of a coordinator (pool-share). It counts the keys by their
// names, and so does not depend on the owners that the coordinator knows.
func checkHoard(n *node, r *coordinator.Runtime, kind string) {
	const share = fault.PoolKeys * fault.PoolShare / 100
	for p := range r.Loaded() {
		held := 0
		for _, id := range p.State().(interface{ IDs() []string }).IDs() {
			if strings.HasPrefix(id, fault.Hoarder) {
				held++
			}
		}
		if held == share {
			n.w.hit("world/pool-share-filled")
		}
		if held > share {
			n.w.Failf(property.PoolShare, "%s has %d %s on node %d, but its share is at most %d of %d",
				fault.Hoarder, held, kind, n.id, share, fault.PoolKeys)
		}
	}
}
