package check

import (
	"cmp"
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
	outages []firstOutage                // by node
	hadRoom []bool                       // by node: some report has shown room for a replica
	disks   []diskWait                   // by node
	leftISR map[placedReplica]event.Time // since when a replica has been out of sync
	// byHand holds the partitions that an operator has reassigned, and that have lost no replica since.
	byHand map[event.TP]bool
}

type placedReplica struct {
	tp   event.TP
	node event.NodeID
}

// diskWait is the latest period in which a node was waiting for its disk at every report.
type diskWait struct {
	since event.Time // 0 if that period is over
	hung  bool       // some period has lasted for the timeout
}

// firstOutage is when a registration was first fenced or had an offline disk.
type firstOutage struct {
	epoch int64
	at    event.Time
}

func attachHealing(r *run) world.Hooks {
	nodes := r.plan.Header.NodeCount()
	c := &healingChecker{
		outages: make([]firstOutage, nodes), hadRoom: make([]bool, nodes), disks: make([]diskWait, nodes),
		byHand: map[event.TP]bool{},
	}
	return world.Hooks{OnEvent: c.onEvent, OnStepped: c.onStepped}
}

func (c *healingChecker) onEvent(w *world.World, node int, ev *event.Event) {
	if space, ok := ev.Body.(*event.DiskSpace); ok {
		c.hadRoom[node] = c.hadRoom[node] ||
			slices.ContainsFunc(space.Dirs, func(d event.DirSpace) bool { return d.Free >= d.Size/100*15 })
		switch d := &c.disks[node]; {
		case !w.WaitsForDisk(node):
			d.since = 0
		case d.since == 0:
			d.since = w.Now()
		case timeoutHasPassed(w, d.since):
			d.hung = true
		}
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
	c.trackReplicas(w, im)
	for b := range im.Brokers() {
		if o := &c.outages[b.Node]; (b.Fenced || len(b.Offline) > 0) && (o.at == 0 || o.epoch != b.Epoch) {
			*o = firstOutage{b.Epoch, w.Now()}
		}
	}
}

// trackReplicas notes which replicas are out of sync in im, and who has placed them.
func (c *healingChecker) trackReplicas(w *world.World, im *metadata.Image) {
	leftISR := map[placedReplica]event.Time{}
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			tp := t.TP(p.Number)
			for _, id := range without(p.Replicas, p.ISR) {
				leftISR[placedReplica{tp, id}] = cmp.Or(c.leftISR[placedReplica{tp, id}], w.Now())
			}
			switch {
			case p.Cause == event.MoveLostReplica:
				delete(c.byHand, tp)
			case len(p.Removing) > 0 && !p.IsHealing():
				c.byHand[tp] = true
			}
		}
	}
	c.leftISR = leftISR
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
	case p.Cause == event.MoveRacks && c.byHand[t.TP(p.Number)]:
		problem = "although an operator has chosen its racks"
	case p.Cause == event.MoveLostReplica && slices.ContainsFunc(without(p.Removing, old.Removing),
		func(n event.NodeID) bool { return !c.isOverdue(w, before.Broker(n), t.TP(p.Number)) }):
		problem = "before the former have been down or out of sync for the timeout"
	default:
		return violation{}
	}
	return violated(property.HealingCautious, "the controller moves %s-%d from brokers %v to %v %s", t.Name, p.Number,
		p.Removing, p.Adding, problem)
}

// isOverdue reports whether b is unregistered, or could have been down for the timeout. If b runs, it is enough that
// it has waited for its disk, or that its replica of tp has been out of sync, for so long.
func (c *healingChecker) isOverdue(w *world.World, b *metadata.Broker, tp event.TP) bool {
	if b == nil {
		return true
	}
	o := c.outages[b.Node]
	return o.epoch == b.Epoch && timeoutHasPassed(w, o.at) ||
		!b.Fenced && (c.disks[b.Node].hung || timeoutHasPassed(w, c.leftISR[placedReplica{tp, b.Node}]))
}

// timeoutHasPassed reports whether since, which is 0 for never, is a replacement timeout ago by any broker's clock.
func timeoutHasPassed(w *world.World, since event.Time) bool {
	elapsed := w.Now() - since
	elapsed += elapsed * event.Time(w.MaxDrift()) / 1_000_000
	return since != 0 && elapsed >= event.Time(w.Plan().Header.Healing.TimeoutMs)*event.Millisecond
}
