// Package overload is the scenario of a run with finite hardware. It degrades a node during the faults, and afterwards
// requires that an overload only slows its producers.
package overload

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/load"
	"github.com/highwater-log/highwater/sim/scenario"
	"github.com/highwater-log/highwater/sim/workload"
)

const (
	// overloadDelay lets the sessions expire that have lapsed during the faults, and the controller's averages forget
	// the delays that they have caused. Otherwise a broker may be demoted for those during the overload.
	overloadDelay = 6 * event.Second
	// overloadTime is long enough for a leader that admits all writes to leave its followers 3 s behind.
	overloadTime = 6 * event.Second
	// overloadGoodput is the percentage of the link's limit that must be acknowledged.
	overloadGoodput = 80
	// readTime is the length of each stage with readers.
	readTime = 4 * event.Second
	// finishTime is for the requests that are in flight when the overload ends. They take up to 20 s of the link.
	finishTime = 40 * event.Second
	// lightDelay is how long the writes of a connection that sends little may usually wait: for the leader's window,
	// but behind no other connection's requests.
	lightDelay = event.Second
	// bulkDivisor gives the least rate of the readers under overload, as a fraction of the link's.
	bulkDivisor = 21
	// limitedDivisor replaces it if the bandwidth is set. docs/operating/network.md then promises a sixteenth, which is
	// three grants in readTime. Each of the two readers may still hold one at the end.
	limitedDivisor = 50
	// easedDivisor gives the rate of the writes on which the readers must gain, as a fraction of the link's.
	easedDivisor = 32
)

// Scenario degrades a node again and again during the faults, and overloads a leader after them. The
// links and disks themselves are devices of the cluster.
type Scenario struct {
	scenario.Base
	degraded bool
	changeAt event.Time // when degraded changes next; 0 before the first event

	room      scenario.Room
	stage     overloadStage
	stageEnd  event.Time
	load      *load.Load
	producers *load.Producers
	light     *load.Producers // sends little; nil without fault.Overload.Readers
	readers   *load.Consumers
	wakeAt    event.Time // of the load
}

type overloadStage uint8

const (
	overloadNotStarted overloadStage = iota
	overloadSetup                    // the topic is being created
	overloadActive
	overloadRead      // the readers compete with it
	overloadFinishing // the leader appends the requests that it has received
	overloadEased     // the producers send little, so the readers must gain on them
	overloadDraining
	overloadOver
)

// Configure implements scenario.Scenario.
func (sc *Scenario) Configure(c *scenario.BrokerConfig) {
	sc.room = c.Room()
	if bandwidth := c.Header.Capacity.Bandwidth; bandwidth > 0 {
		c.SetInt(metadata.NetworkBandwidth, bandwidth)
	}
	if h := c.Header; h.HasOverload() && h.Capacity.Overload.Readers != nil {
		c.MaxResponseBytes = 0 // A tiny limit would make the readers slower than the writes.
	}
}

func (sc *Scenario) isLoaded() bool { return overloadActive <= sc.stage && sc.stage < overloadDraining }

// Step implements scenario.Scenario.
func (sc *Scenario) Step(r *scenario.Run) {
	if d := r.Header().Capacity.Degradation; d != nil {
		sc.recur(r, d)
	}
	if sc.isLoaded() {
		sc.driveOverload(r)
	}
}

// recur begins or ends the degradation, if that is due.
func (sc *Scenario) recur(r *scenario.Run, d *fault.Degradation) {
	switch {
	case sc.changeAt == 0, sc.degraded && (r.Now() >= sc.changeAt || r.Phase() != cluster.PhaseChaos):
		sc.degraded, sc.changeAt = false, r.Now()+d.Interval
		degrade(r, d.Node, "")
	case r.Phase() == cluster.PhaseChaos && r.Now() >= sc.changeAt:
		sc.degraded, sc.changeAt = true, r.Now()+d.For
		r.Hit("world/node-degraded")
		r.Note(d.Node, "degrade", uint64(d.For), func() string { return d.Kind })
		degrade(r, d.Node, d.Kind)
		if d.Kind == fault.DegradePause && r.Up(d.Node) {
			r.Inject(fault.NewPause(d.For), cluster.On(d.Node))
		}
	}
}

// degrade gives a node the plan's hardware with one kind of fault.Degradation, or with none.
func degrade(r *scenario.Run, node int, kind string) {
	host, c, loss, mtu := r.Host(node), *r.Header().Capacity, 0, 0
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
	host.Link.Rate = c.LinkRate
	for i := range host.Disks {
		host.Disks[i].Rate, host.Disks[i].Operations = c.DiskRate, c.DiskOperations
	}
	for other := range r.NodeCount() {
		path := &host.Paths[other]
		path.Loss, path.MTU = loss, mtu
		r.Host(other).Paths[node] = *path
	}
}

// Pending moves to the next stage of the overload each time the clients have finished and the cluster has converged.
func (sc *Scenario) Pending(r *scenario.Run) string {
	h := r.Header()
	switch {
	case !h.HasOverload() || sc.stage == overloadOver:
		return ""
	case sc.isLoaded() || r.Now() < sc.stageEnd:
	case !r.CanAct():
		return "a pause or a clock drift must end before the overload"
	case sc.stage == overloadDraining, r.SkipsForLoss(property.Overload),
		sc.stage == overloadNotStarted && !sc.room.Fits(r.Image(0), 1, 1):
		sc.stage = overloadOver
		return ""
	case sc.stage == overloadNotStarted:
		sc.stage, sc.stageEnd = overloadSetup, r.Now()+overloadDelay
		r.RestartLimits()
		r.ResetSilentPeers()
		r.StartClient(workload.NewCanary(r.NextClientID(), h, &workload.Canary{Op: workload.CanaryOverloadSetup}))
	case awaitsPreferredLeader(r.Ledger().Image().TopicNamed(workload.OverloadTopic)):
		return "the preferred leader of " + workload.OverloadTopic + " must return before the overload"
	default:
		sc.stage, sc.stageEnd = overloadActive, r.Now()+overloadTime
		sc.load = load.New(r.Cluster)
		sc.producers = sc.load.Produce(load.Writes{
			Topic: workload.OverloadTopic, Rate: h.Capacity.LinkRate, Clients: h.Capacity.Overload.Producers,
			Record: 8000, Batch: 8000, InFlight: 64, NotIdempotent: true, AcksOne: h.Capacity.Overload.AcksOne,
		})
		if h.Capacity.Overload.Readers != nil {
			sc.light = sc.load.Produce(load.Writes{
				Topic: workload.OverloadTopic, Rate: 1000, Record: 200, Batch: 200, NotIdempotent: true,
			})
		}
		sc.driveOverload(r)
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

func (sc *Scenario) driveOverload(r *scenario.Run) {
	r.RenewLimits()
	r.RestartCatchUp()
	sc.load.Step()
	if r.Now() >= sc.stageEnd || sc.stage == overloadFinishing && sc.producers.Backlog() == 0 {
		sc.endStage(r)
	}
	if next := sc.load.Next(); sc.isLoaded() && (next < sc.wakeAt || sc.wakeAt <= r.Now()) {
		sc.wakeAt = next
		r.Schedule(next, nil)
	}
}

// endStage checks a stage with load, and begins the next.
func (sc *Scenario) endStage(r *scenario.Run) {
	c := r.Header().Capacity
	x, eased := c.Overload.Readers, c.LinkRate/easedDivisor
	switch sc.stage {
	case overloadActive:
		r.Count(property.Overload)
		r.Hit("world/overload-measured")
		if problem := describeHarm(sc.producers.Figures(), c.LinkRate); problem != "" {
			r.Fail(property.Overload, problem)
		}
		if x == nil {
			sc.producers.Stop()
			sc.drain(r)
			return
		}
		if got := sc.light.Figures(); got.P50 > lightDelay {
			r.Failf(property.Overload, "a connection that sends little beside an overload got %v, expected a median "+
				"delay of at most %d ms", got, int64(lightDelay/event.Millisecond))
		}
		sc.readers = sc.load.Consume(load.Reads{
			Topic: workload.OverloadTopic, Clients: 2, History: true, RoundTrip: x.RoundTrip, Processing: x.Processing,
		})
	case overloadRead:
		least := c.LinkRate / bulkDivisor
		if c.Bandwidth > 0 {
			least = c.Bandwidth / limitedDivisor
		}
		if got := sc.readers.Figures(); got.Rate < least {
			r.Failf(property.Overload, "consumers of history beside an overload got %v, expected at least %d bytes "+
				"per second", got, least)
		}
		sc.producers.Finish()
		sc.stage = overloadFinishing
		sc.stageEnd = r.Now() + finishTime
		return
	case overloadFinishing:
		if backlog := sc.producers.Backlog(); backlog > 0 {
			r.Failf(property.Overload, "writes of %d bytes have no response %s after an overload, expected none",
				backlog, finishTime)
		}
		sc.producers.Stop()
		sc.producers = sc.load.Produce(load.Writes{
			Topic: workload.OverloadTopic, Rate: eased, Record: 8000, Batch: 8000, NotIdempotent: true,
		})
		sc.readers.Pause(x.Pause)
		sc.load.ResetMeters()
	case overloadEased:
		r.Hit("world/readers-measured")
		if got := sc.readers.Figures(); got.Rate <= 2*eased {
			r.Failf(property.Overload, "two consumers of history got %v together, expected each to gain on writes of "+
				"%d bytes per second that leave most of the link idle", got, eased)
		}
		sc.producers.Stop()
		sc.light.Stop()
		sc.readers.Stop()
		sc.drain(r)
		return
	}
	sc.stage++
	sc.stageEnd = r.Now() + readTime
}

func (sc *Scenario) drain(r *scenario.Run) {
	sc.stage, sc.stageEnd = overloadDraining, r.Now()+event.Second
	r.RestartCatchUp()
}

// describeHarm describes how the overload has done more than slow its producers, or returns "". The leader sends each
// byte to two followers, over a link of the given rate in bytes per second.
func describeHarm(got load.Figures, linkRate int64) string {
	limit := linkRate / 2
	if got.BelowMinISR == 0 && got.Fencings == 0 && got.Rejected == 0 && got.Rate*100 >= limit*overloadGoodput {
		return ""
	}
	return fmt.Sprintf("producers offered %s-0 twice its limit of %d bytes per second without a fault, and got %v; "+
		"expected %d%% of the limit, and no ISR below its minimum, fencing or rejected batch",
		workload.OverloadTopic, limit, got, overloadGoodput)
}
