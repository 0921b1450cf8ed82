package check

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
)

// healingChecker checks each change of a partition that the controller makes on its own. The controller decides on a
// committed image, which is the one that the ledger had before the change.
type healingChecker struct {
	setup    *fault.HealingSetup
	image    *metadata.Image
	outages  []firstOutage                 // by node
	activeAt map[event.NodeID]event.Time   // when each registration was unfenced; never iterated
	hadRoom  []bool                        // by node: some report has shown room for a replica
	disks    []diskWait                    // by node
	lagging  map[placedReplica]*replicaLag // the replicas that are out of sync; never iterated
	// stallEnded holds when each replica last joined the ISR after a stall that lasted for the timeout. Never iterated.
	stallEnded map[placedReplica]event.Time
	// byHand holds the partitions that an operator has reassigned, and that have lost no replica since.
	byHand map[event.TP]bool
}

type placedReplica struct {
	tp   event.TP
	node event.NodeID
}

// replicaLag is the progress of a replica that is out of sync, as its fetches have shown it.
type replicaLag struct {
	flushed int64
	since   event.Time // when it left the ISR, or flushed last changed
	stalled bool       // an earlier period without a change has lasted for the timeout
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

func attachHealing(r *run) cluster.Hooks {
	nodes := r.header.NodeCount()
	c := &healingChecker{
		setup:   r.header.Healing,
		outages: make([]firstOutage, nodes), hadRoom: make([]bool, nodes), disks: make([]diskWait, nodes),
		byHand: map[event.TP]bool{}, activeAt: map[event.NodeID]event.Time{},
		stallEnded: map[placedReplica]event.Time{},
	}
	return cluster.Hooks{OnEvent: c.onEvent, OnRequest: c.onRequest, OnStepped: c.onStepped}
}

func (c *healingChecker) onEvent(cl *cluster.Cluster, node int, ev *event.Event) {
	if space, ok := ev.Body.(*event.DiskSpace); ok {
		c.hadRoom[node] = c.hadRoom[node] ||
			slices.ContainsFunc(space.Dirs, func(d event.DirSpace) bool { return d.Free >= d.Size/100*15 })
		switch d := &c.disks[node]; {
		case !cl.WaitsForDisk(node):
			d.since = 0
		case d.since == 0:
			d.since = cl.Now()
		case c.timeoutHasPassed(cl, d.since):
			d.hung = true
		}
	}
}

func (c *healingChecker) onRequest(cl *cluster.Cluster, _ int, ev *event.Event) {
	fetch, ok := ev.Body.(*event.ReplicaFetch)
	if !ok || len(c.lagging) == 0 {
		return
	}
	for i := range fetch.Partitions {
		p := &fetch.Partitions[i]
		// A leader takes no progress from a follower that has yet to match its log or inherit its producers.
		matches := p.Offset >= 0 && p.ProducersCursor == 0
		if l := c.lagging[placedReplica{p.TP, fetch.Node}]; l != nil && matches && p.Flushed > l.flushed {
			*l = replicaLag{flushed: p.Flushed, since: cl.Now(), stalled: c.hasStalled(cl, l)}
		}
	}
}

func (c *healingChecker) onStepped(cl *cluster.Cluster, _ int) {
	before, im := c.image, cl.Ledger().Image()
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
				report(cl, checkCopies(cl, t, old, p))
				report(cl, c.checkCause(cl, before, t, old, p))
			}
		}
	}
	c.trackReplicas(cl, im)
	for b := range im.Brokers() {
		if before != nil && before.Broker(b.Node) != nil && before.Broker(b.Node).Epoch != b.Epoch {
			delete(c.activeAt, b.Node)
		}
		if !b.Fenced {
			c.activeAt[b.Node] = cmp.Or(c.activeAt[b.Node], cl.Now())
		}
		if o := &c.outages[b.Node]; (b.Fenced || len(b.Offline) > 0) && (o.at == 0 || o.epoch != b.Epoch) {
			*o = firstOutage{b.Epoch, cl.Now()}
		}
	}
}

// trackReplicas notes which replicas are out of sync in im, and who has placed them.
func (c *healingChecker) trackReplicas(cl *cluster.Cluster, im *metadata.Image) {
	lagging := map[placedReplica]*replicaLag{}
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			tp := t.TP(p.Number)
			for _, id := range p.Replicas {
				r := placedReplica{tp, id}
				switch lag, inSync := c.lagging[r], slices.Contains(p.ISR, id); {
				case !inSync && lag == nil:
					lagging[r] = &replicaLag{since: cl.Now(), stalled: c.mayContinueStall(cl, r)}
				case !inSync:
					lagging[r] = lag
				case lag != nil && c.hasStalled(cl, lag):
					c.stallEnded[r] = cl.Now()
				}
			}
			switch {
			case p.Cause == event.MoveLostReplica:
				delete(c.byHand, tp)
			case len(p.Removing) > 0 && !p.IsHealing():
				c.byHand[tp] = true
			}
		}
	}
	c.lagging = lagging
}

// mayContinueStall reports whether r, which has just left the ISR, was stalled so recently that no load report need
// have shown it in sync.
func (c *healingChecker) mayContinueStall(cl *cluster.Cluster, r placedReplica) bool {
	ended := c.stallEnded[r]
	if ended == 0 || cl.Now()-ended >= event.LoadInterval {
		return false
	}
	cl.Hit("check/stall-briefly-interrupted")
	cl.Exempt(property.HealingCautious, "stall-interrupted")
	return true
}

func (c *healingChecker) hasStalled(cl *cluster.Cluster, lag *replicaLag) bool {
	return lag.stalled || c.timeoutHasPassed(cl, lag.since)
}

func without(list, other []event.NodeID) []event.NodeID {
	return slices.DeleteFunc(slices.Clone(list), func(n event.NodeID) bool { return slices.Contains(other, n) })
}

// checkCopies checks that a move keeps the replication factor, and drops a replica with all committed records only if a
// full set of others remains (healing-keeps-copies). The reference model checks that ISR and ELR members have them.
func checkCopies(cl *cluster.Cluster, t *metadata.Topic, old, p *metadata.Partition) violation {
	finishes := old.IsHealing() && slices.Equal(p.Replicas, without(old.Replicas, old.Removing))
	if !p.IsHealing() && !finishes {
		return violation{}
	}
	cl.Count(property.HealingKeepsCopies)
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

// checkCause checks that the controller was entitled to add replicas to p (healing-cautious, healing-policy).
func (c *healingChecker) checkCause(
	cl *cluster.Cluster, before *metadata.Image, t *metadata.Topic, old, p *metadata.Partition,
) violation {
	added, setup := without(p.Adding, old.Adding), c.setup
	if !p.IsHealing() || len(added) == 0 {
		return violation{}
	}
	cl.Count(property.HealingCautious, property.HealingPolicy)
	name, problem := property.HealingCautious, ""
	switch {
	case setup.Maintenance:
		problem = "during maintenance"
	case old.IsReassigning() && !old.IsHealing():
		problem = "during another reassignment"
	case cluster.TooManyDown(before, setup.LostPercent):
		problem = "while too many brokers are down"
	case slices.ContainsFunc(added, func(n event.NodeID) bool { return !c.hadRoom[n] }):
		problem = "although a target has never had room"
	case slices.ContainsFunc(added, before.IsCordoned):
		problem = "although a target is cordoned"
	case p.Cause != event.MoveLostReplica && !old.IsReassigning() &&
		mostInOneRack(before, without(p.Replicas, p.Removing)) > mostInOneRack(before, old.Replicas):
		problem = "although more of its replicas then share a rack"
	case p.Cause == event.MoveRacks && c.byHand[t.TP(p.Number)]:
		problem = "although an operator has chosen its racks"
	case p.Cause == event.MoveLostReplica && slices.ContainsFunc(without(p.Removing, old.Removing),
		func(n event.NodeID) bool { return !c.isOverdue(cl, before.Broker(n), t.TP(p.Number)) }):
		problem = "before the former have been down or stalled for the timeout"
	case p.Cause == event.MoveRacks && !old.IsReassigning() &&
		!hasPassed(cl, c.activeAt[added[0]], min(60_000, setup.TimeoutMs)):
		name, problem = property.HealingPolicy, "before the target has worked for a minute or for the timeout"
	default:
		return violation{}
	}
	return violated(name, "the controller moves %s-%d from brokers %v to %v %s", t.Name, p.Number,
		p.Removing, p.Adding, problem)
}

// mostInOneRack returns the highest number of the given brokers that share a rack.
func mostInOneRack(im *metadata.Image, nodes []event.NodeID) (most int) {
	inRack := map[string]int{} // never iterated
	for _, id := range nodes {
		if b := im.Broker(id); b != nil {
			inRack[b.Rack]++
			most = max(most, inRack[b.Rack])
		}
	}
	return most
}

// isOverdue reports whether b is unregistered, or could have been down for the timeout. If b runs, it is enough that
// it has waited for its disk, or that its replica of tp has been out of sync without advancing, for so long.
func (c *healingChecker) isOverdue(cl *cluster.Cluster, b *metadata.Broker, tp event.TP) bool {
	if b == nil {
		return true
	}
	o, lag := c.outages[b.Node], c.lagging[placedReplica{tp, b.Node}]
	return o.epoch == b.Epoch && c.timeoutHasPassed(cl, o.at) ||
		!b.Fenced && (c.disks[b.Node].hung || lag != nil && c.hasStalled(cl, lag))
}

// timeoutHasPassed reports whether since, which is 0 for never, is a replacement timeout ago by any broker's clock.
func (c *healingChecker) timeoutHasPassed(cl *cluster.Cluster, since event.Time) bool {
	return hasPassed(cl, since, c.setup.TimeoutMs)
}

func hasPassed(cl *cluster.Cluster, since event.Time, ms int64) bool {
	return since != 0 && cl.OnFastestClock(cl.Now()-since) >= event.Time(ms)*event.Millisecond
}
