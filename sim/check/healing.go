package check

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/world"
)

// healingChecker checks each change of a partition that the controller makes on its own. The controller decides on a
// committed image, which is the one that the ledger had before the change.
type healingChecker struct {
	image   *metadata.Image
	outages []firstOutage // by node
	hadRoom []bool        // by node: some report has shown room for a replica
}

// firstOutage is when a registration was first fenced or had an offline disk.
type firstOutage struct {
	epoch int64
	at    event.Time
}

func attachHealing(r *run) world.Hooks {
	nodes := r.plan.Header.NodeCount()
	c := &healingChecker{outages: make([]firstOutage, nodes), hadRoom: make([]bool, nodes)}
	return world.Hooks{OnEvent: c.onEvent, OnStepped: c.onStepped}
}

func (c *healingChecker) onEvent(_ *world.World, node int, ev *event.Event) {
	if space, ok := ev.Body.(*event.DiskSpace); ok {
		c.hadRoom[node] = c.hadRoom[node] ||
			slices.ContainsFunc(space.Dirs, func(d event.DirSpace) bool { return d.Free >= d.Size/100*15 })
	}
}

func (c *healingChecker) onStepped(w *world.World, _ int) {
	before, im := c.image, w.Ledger().Image()
	if im == before {
		return
	}
	c.image = im
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			if before == nil || before.HealingMoves()+im.HealingMoves() == 0 {
				break
			}
			// Several changes in one batch may include an operator's.
			_, old := before.StoredPartition(t.TP(p.Number))
			if old != nil && p.PartitionEpoch == old.PartitionEpoch+1 {
				report(w, checkCopies(t, old, p))
				report(w, c.checkCause(w, before, t, old, p))
			}
		}
	}
	for b := range im.Brokers() {
		if o := &c.outages[b.Node]; (b.Fenced || len(b.Offline) > 0) && (o.at == 0 || o.epoch != b.Epoch) {
			*o = firstOutage{b.Epoch, w.Now()}
		}
	}
}

func without(list, other []event.NodeID) []event.NodeID {
	return slices.DeleteFunc(slices.Clone(list), func(n event.NodeID) bool { return slices.Contains(other, n) })
}

// checkCopies checks that a move keeps the replication factor, and drops a replica with all committed records only if a
// full set of others remains (healing-keeps-copies). The reference model checks that ISR and ELR members have them.
func checkCopies(t *metadata.Topic, old, p *metadata.Partition) violation {
	finishes := old.IsHealing() && slices.Equal(p.Replicas, without(old.Replicas, old.Removing))
	if !p.IsHealing() && !finishes {
		return violation{}
	}
	factor := len(old.Replicas) - len(old.Adding)
	if dropped := without(slices.Concat(old.ISR, old.ELR), p.Replicas); len(dropped) > 0 && len(p.ISR) < factor {
		return violated(property.HealingKeepsCopies, "the controller drops the good replicas %v of %s-%d while only "+
			"%v are in sync, expected %d", dropped, t.Name, p.Number, p.ISR, factor)
	}
	if len(p.Replicas)-len(p.Removing) != factor {
		return violated(property.HealingKeepsCopies, "the controller moves %s-%d from %v to %v, expected %d replicas",
			t.Name, p.Number, old.Replicas, without(p.Replicas, p.Removing), factor)
	}
	return violation{}
}

// checkCause checks that the controller was entitled to add replicas to p (healing-cautious).
func (c *healingChecker) checkCause(
	w *world.World, before *metadata.Image, t *metadata.Topic, old, p *metadata.Partition,
) violation {
	added, setup := without(p.Adding, old.Adding), w.Plan().Header.Healing
	if !p.IsHealing() || len(added) == 0 {
		return violation{}
	}
	problem := ""
	switch {
	case setup.Maintenance:
		problem = "during maintenance"
	case old.IsReassigning() && !old.IsHealing():
		problem = "during another reassignment"
	case world.TooManyDown(before, setup.LostPercent):
		problem = "while too many brokers are down"
	case slices.ContainsFunc(added, func(n event.NodeID) bool { return !c.hadRoom[n] }):
		problem = "although a target has never had room"
	case slices.ContainsFunc(added, before.IsCordoned):
		problem = "although a target is cordoned"
	case p.Cause == event.MoveLostReplica && slices.ContainsFunc(without(p.Removing, old.Removing),
		func(n event.NodeID) bool { return !c.isOverdue(w, before.Broker(n)) }):
		problem = "before the former have been down for the timeout"
	default:
		return violation{}
	}
	return violated(property.HealingCautious, "the controller moves %s-%d from brokers %v to %v %s", t.Name, p.Number,
		p.Removing, p.Adding, problem)
}

// isOverdue reports whether b is unregistered, or could have been down for the timeout by any broker's clock.
func (c *healingChecker) isOverdue(w *world.World, b *metadata.Broker) bool {
	if b == nil {
		return true
	}
	o := c.outages[b.Node]
	elapsed := w.Now() - o.at
	elapsed += elapsed * event.Time(w.MaxDrift()) / 1_000_000
	return o.at != 0 && o.epoch == b.Epoch && elapsed >= event.Time(w.Plan().Header.Healing.TimeoutMs)*event.Millisecond
}
