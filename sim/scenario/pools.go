package scenario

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

// Pools runs hoarders, at the start and again after the final restart. That the other clients finish shows that
// the hoarders leave them room.
type Pools struct {
	Base
	hoarders []*workload.Client
	hoarded  int // their total at the last check
}

// Configure implements Scenario.
func (*Pools) Configure(c *BrokerConfig) {
	c.Pools = fair.Policy{Share: fault.PoolShare}
	c.MinTransactionalIDIdle = fault.PoolMinIdle
	c.SetInt(metadata.MaxGroupsConfig, fault.PoolKeys)
	c.SetInt(metadata.MaxTransactionalIDsConfig, fault.PoolKeys)
}

// StartFinalClients implements Scenario.
func (sc *Pools) StartFinalClients(r *Run) { sc.startHoarders(r) }

func (sc *Pools) startHoarders(r *Run) {
	h := r.Header()
	start := func(transactional bool) {
		c := workload.NewHoarder(r.NextClientID(), h, transactional)
		sc.hoarders = append(sc.hoarders, c)
		r.StartClient(c)
	}
	start(h.Transactions != nil)
	if h.Transactions != nil && h.Groups {
		start(false)
	}
}

// Step checks every coordinator whenever a hoarder has created a key.
func (sc *Pools) Step(r *Run) {
	if sc.hoarders == nil {
		sc.startHoarders(r)
	}
	hoarded := 0
	for _, c := range sc.hoarders {
		hoarded += c.Hoarded()
	}
	if hoarded == sc.hoarded {
		return
	}
	sc.hoarded = hoarded
	for node := range r.NodeCount() {
		// A node that changes its number of shards has a worker, but no broker yet.
		s, b := r.Status(node), r.Broker(node)
		for i := 0; s.Running && b != nil && i < s.Workers; i++ {
			groups, txns, _ := b.Coordinators(i)
			checkHoard(r, node, groups, "groups")
			checkHoard(r, node, txns, "transactional IDs")
		}
	}
}

// checkHoard checks the hoarder's share of each partition of a coordinator (pool-share). It counts the keys by their
// names, and so does not depend on the owners that the coordinator knows.
func checkHoard(r *Run, node int, runtime *coordinator.Runtime, kind string) {
	const share = fault.PoolKeys * fault.PoolShare / 100
	for p := range runtime.Loaded() {
		held := 0
		for _, id := range p.State().(interface{ IDs() []string }).IDs() {
			if strings.HasPrefix(id, fault.Hoarder) {
				held++
			}
		}
		if held == share {
			r.Count(property.PoolShare)
			r.Hit("world/pool-share-filled")
		}
		if held > share {
			r.Failf(property.PoolShare, "%s has %d %s on node %d, but its share is at most %d of %d",
				fault.Hoarder, held, kind, node, share, fault.PoolKeys)
		}
	}
}
