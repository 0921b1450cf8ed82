package world

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/load"
	"github.com/highwater-log/highwater/sim/workload"
)

const (
	// overloadDelay lets the sessions expire that have lapsed during the faults.
	overloadDelay = 2 * event.Second
	// overloadTime is long enough for a leader that admits all writes to leave its followers 3 s behind.
	overloadTime = 6 * event.Second
	// overloadGoodput is the percentage of the link's limit that must be acknowledged.
	overloadGoodput = 80
)

// capacityFeature degrades a node again and again during the faults, and overloads a leader after them (ADR 0142). The
// links and disks themselves are devices of the world; see hardware.go.
type capacityFeature struct {
	featureDefaults
	degraded bool
	changeAt event.Time // when degraded changes next; 0 before the first event

	room      topicRoom
	stage     overloadStage
	stageEnd  event.Time
	load      *load.Load
	producers *load.Producers
	wakeAt    event.Time // of the load
}

type overloadStage uint8

const (
	overloadNotStarted overloadStage = iota
	overloadSetup                    // the topic is being created
	overloadActive
	overloadDraining
	overloadOver
)

func (f *capacityFeature) configure(c *brokerSetup) { f.room = topicRoom{c.MaxTopics, c.MaxPartitions} }

func (f *capacityFeature) afterEvent(w *World) {
	if d := w.plan.Header.Capacity.Degradation; d != nil {
		f.recur(w, d)
	}
	if f.stage == overloadActive {
		f.driveOverload(w)
	}
}

// recur begins or ends the degradation, if that is due.
func (f *capacityFeature) recur(w *World, d *fault.Degradation) {
	switch n := w.nodes[d.Node]; {
	case f.changeAt == 0, f.degraded && (w.now >= f.changeAt || w.phase != phaseChaos):
		f.degraded, f.changeAt = false, w.now+d.Interval
		n.degrade("")
	case w.phase == phaseChaos && w.now >= f.changeAt:
		f.degraded, f.changeAt = true, w.now+d.For
		w.hit("world/node-degraded")
		w.trace.Note(w.event, w.now, n.id, n.incarnation, "degrade", uint64(d.For), 0, func() string { return d.Kind })
		n.degrade(d.Kind)
		if d.Kind == fault.DegradePause && n.listening() {
			n.inject(&fault.Fault{Do: fault.DoPause, For: d.For}, fault.Occurrence{Point: fault.AtEvent}, 0)
		}
	}
}

// degrade gives n the plan's hardware with one kind of fault.Degradation, or with none.
func (n *node) degrade(kind string) {
	c, loss, mtu := *n.w.plan.Header.Capacity, 0, 0
	switch kind {
	case fault.DegradeLink:
		c.LinkRate /= 10
	case fault.DegradeDisk:
		c.DiskRate /= 10
		c.DiskOperations /= 10
	case fault.DegradeLoss:
		loss = 100_000
	case fault.DegradeMTU:
		mtu = 1400
	}
	n.host.Link.Rate = c.LinkRate
	for i := range n.host.Disks {
		n.host.Disks[i].Rate, n.host.Disks[i].Operations = c.DiskRate, c.DiskOperations
	}
	for _, other := range n.w.nodes {
		path := &n.host.Paths[other.id]
		path.Loss, path.MTU = loss, mtu
		other.host.Paths[n.id] = *path
	}
}

// pending moves to the next stage of the overload each time the clients have finished and the cluster has converged.
func (f *capacityFeature) pending(w *World) string {
	h := &w.plan.Header
	switch {
	case !h.HasOverload() || f.stage == overloadOver:
		return ""
	case f.stage == overloadActive || w.now < f.stageEnd:
	case !w.allNodes((*node).healthy) || w.now < w.pausesEnd:
		return "a pause or a clock drift must end before the overload"
	case f.stage == overloadDraining, w.skipsForLoss("overload"),
		f.stage == overloadNotStarted && !f.room.fits(w, 1, 1):
		f.stage = overloadOver
		return ""
	case f.stage == overloadNotStarted:
		f.stage, f.stageEnd = overloadSetup, w.now+overloadDelay
		w.restartPhaseLimits()
		w.resetSilentPeers()
		w.startClient(workload.NewCanary(len(w.clients), h, &workload.Canary{Op: workload.CanaryOverloadSetup}))
	case awaitsPreferredLeader(w.Ledger().Image().TopicNamed(workload.OverloadTopic)):
		return "the preferred leader of " + workload.OverloadTopic + " must return before the overload"
	default:
		f.stage, f.stageEnd = overloadActive, w.now+overloadTime
		f.load = (&External{World: w}).NewLoad()
		f.producers = f.load.Produce(load.Writes{
			Topic: workload.OverloadTopic, Rate: h.Capacity.LinkRate, Clients: h.Capacity.Overload.Producers,
			Record: 8000, Batch: 8000, InFlight: 64, NotIdempotent: true, AcksOne: h.Capacity.Overload.AcksOne,
		})
		f.driveOverload(w)
	}
	return "the overload has not ended"
}

// awaitsPreferredLeader reports whether the leader of t will change without a cause in the overload. A broker may be
// demoted for an earlier fault just after t is created.
func awaitsPreferredLeader(t *metadata.Topic) bool {
	if t == nil {
		return false
	}
	p := t.Partition(0)
	return p.Leader != p.Replicas[0]
}

func (f *capacityFeature) driveOverload(w *World) {
	w.renewPhaseLimits()
	f.load.Step()
	if w.now >= f.stageEnd {
		checkOverload(w, f.producers.Figures())
		f.producers.Stop()
		f.stage, f.stageEnd = overloadDraining, w.now+event.Second
		w.quietSince = 0
	} else if next := f.load.Next(); next < f.wakeAt || f.wakeAt <= w.now {
		f.wakeAt = next
		w.schedule(item{at: next, kind: dueCompanion})
	}
}

// checkOverload requires that the overload has only slowed its producers. The leader sends each byte to two followers.
func checkOverload(w *World, got load.Figures) {
	w.hit("world/overload-measured")
	limit := w.plan.Header.Capacity.LinkRate / 2
	if got.BelowMinISR > 0 || got.Fencings > 0 || got.Rejected > 0 || got.Rate*100 < limit*overloadGoodput {
		w.Failf(property.Overload, "producers offered %s-0 twice its limit of %d bytes per second without a fault, "+
			"and got %v; expected %d%% of the limit, and no ISR below its minimum, fencing or rejected batch",
			workload.OverloadTopic, limit, got, overloadGoodput)
	}
}
