package check

import (
	"strings"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/tier"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
)

// ownerChecker checks that a shard relies on the object store only while it has last seen that its cluster owns the
// prefix (prefix-owner).
type ownerChecker struct {
	cluster.NopObserver
	cl     *cluster.Cluster
	shards [][]ownerView // by node and shard
	node   int
}

// ownerView is what a shard has learned about the owner of the prefix since its start.
type ownerView struct {
	read            *event.ObjectRequest // of the owner; nil unless it is in flight
	owned, wasOwned bool
}

func attachTierOwner(r *run) cluster.Hooks {
	c := &ownerChecker{shards: make([][]ownerView, r.header.NodeCount())}
	return cluster.Hooks{
		Observer: c, OnEvent: c.onEvent,
		OnBoot: func(_ *cluster.Cluster, node int) { c.shards[node] = nil },
	}
}

// view returns what a shard of the current node knows.
func (c *ownerChecker) view(shard int) *ownerView {
	for len(c.shards[c.node]) <= shard {
		c.shards[c.node] = append(c.shards[c.node], ownerView{})
	}
	return &c.shards[c.node][shard]
}

func (c *ownerChecker) onEvent(cl *cluster.Cluster, node int, ev *event.Event) {
	c.cl, c.node = cl, node
	result, ok := ev.Body.(*event.ObjectResult)
	if !ok {
		return
	}
	if v := c.view(broker.WorkerOf(ev.To)); v.read != nil && v.read.ID == result.ID {
		owner := strings.TrimSpace(string(v.read.Data[:result.N]))
		v.owned = result.Error == "" && owner == cl.Image(node).ClusterID()
		v.wasOwned = v.wasOwned || v.owned
		v.read = nil
	}
}

// Stepped implements event.Observer.
func (c *ownerChecker) Stepped(ev *event.Event, effects []event.Effect) {
	for i := range effects {
		if effects[i].Op != event.OpObject {
			continue
		}
		req, v := effects[i].Body.(*event.ObjectRequest), c.view(broker.WorkerOf(ev.To))
		switch modifies := req.Op == event.ObjectPut || req.Op == event.ObjectDelete; {
		case req.Key != tier.OwnerKey:
			c.cl.Count(property.PrefixOwner)
			if modifies && !v.owned {
				c.cl.Failf(property.PrefixOwner,
					"broker %d sends a %s of %q %q, although it has not found its cluster "+
						"to own the prefix", c.node, req.Op, req.Key, req.Keys)
			}
		case !modifies:
			v.read = req
		case v.wasOwned || !req.IfAbsent:
			c.cl.Failf(property.PrefixOwner, "broker %d claims a prefix that has had an owner", c.node)
		}
	}
}

// Trimming implements event.Observer.
func (c *ownerChecker) Trimming(tp event.TP, start int64) {
	for i := range c.cl.Broker(c.node).Workers() {
		held, ok := c.cl.Broker(c.node).Shard(i).Replica(tp)
		if ok && held.Replica.Role() == replica.Leader && held.Tier.Active && start > held.Tier.Start &&
			!c.view(i).owned {
			report(c.cl, violated(property.PrefixOwner, "broker %d deletes its local records of %s below offset %d, "+
				"although it has not found its cluster to own the prefix", c.node, tp, start),
				c.cl.Ledger().Partition(tp).Damage())
		}
	}
}
