// Package outage is the scenario in which a minority of the brokers stays broken, while canary clients must progress.
package outage

import (
	"fmt"
	"slices"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/quorum"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/scenario"
	"github.com/highwater-log/highwater/sim/workload"
)

const (
	// promisedStall is how long docs/operating/fault-model.md lets an operation take on a fast network. The brokers of
	// a run have the default timeouts for fencing, elections and the ISR.
	promisedStall = 10 * event.Second
	// stallRoundTrips is the number of round trips between brokers that is added to it: those of an election, a
	// fencing and an ISR change, of new connections, and of the replicated writes of two transactions.
	stallRoundTrips = 40
	// pauseStep is the time by which the pause of an outage is extended, because a pause cannot be shortened.
	pauseStep = 2 * event.Second
)

// Scenario runs the liveness phase (docs/internals/design/simulator.md#progress). It starts from a converged cluster,
// so that the metadata alone decides which partitions must stay available.
type Scenario struct {
	scenario.Base
	stage      outageStage
	room       scenario.Room
	canaries   []canary
	unserved   []event.TP // partitions that must get a working leader, and have yet to
	nextSearch event.Time // for their leaders
	rand       *fault.Seq
	broken     []int      // for fault.OutageLink, the two ends
	begins     event.Time // when the fault is due or was injected
}

type outageStage uint8

const (
	outageNotStarted outageStage = iota
	outageSetup                  // the topics are being created
	outageWarmUp                 // each canary runs once
	outageDue                    // the canaries run, and the fault is about to be injected
	outageActive
	outageEnding // the canaries finish their last operations, and a pause runs out
	outageOver
)

// canary is a client of the liveness phase, and the partition that it depends on.
type canary struct {
	*workload.Canary
	client    int
	topic     string
	partition int32
}

// writesAnywhere reports whether the canary also depends on the available partitions of the canary topic, in turn.
func (k canary) writesAnywhere() bool {
	return k.Op == workload.CanaryTransaction || k.Op == workload.CanaryShare
}

// Configure implements scenario.Scenario.
func (sc *Scenario) Configure(c *scenario.BrokerConfig) {
	c.SetGroupCoordinator()
	c.Set("transaction.state.log.num.partitions", "2")
	if h := c.Header; h.Outage.Share && h.Share == nil && h.Erratic == nil { // otherwise their scenarios do it
		c.SetShareGroups()
	}
	if c.Header.Outage.Kind == fault.OutageHungDisk {
		c.DetectHungDisks()
	}
	sc.room = c.Room()
}

// Pending moves to the next stage each time the clients have finished and the cluster has converged.
func (sc *Scenario) Pending(r *scenario.Run) string {
	switch {
	case sc.stage == outageOver:
		return ""
	case !r.CanAct():
		return "a pause or a clock drift must end before the liveness phase"
	case !sc.isPossible(r):
		r.Hit("world/outage-skipped")
		sc.stage = outageOver
		return ""
	case sc.stage == outageNotStarted:
		sc.stage = outageSetup
		r.RestartLimits()
		r.ResetSilentPeers()
		r.StartClient(workload.NewCanary(r.NextClientID(), r.Header(), &workload.Canary{Op: workload.CanarySetup}))
	case sc.stage == outageSetup:
		sc.stage = outageWarmUp
		sc.addCanaries(r)
	default:
		sc.stage = outageDue
		sc.startCanaries(r)
	}
	return "the liveness phase has not ended"
}

// isPossible reports whether the canaries' topics fit, and the cluster can spare a broker.
func (sc *Scenario) isPossible(r *scenario.Run) bool {
	fits := sc.stage != outageNotStarted || sc.room.Fits(r.Image(0), 3, r.NodeCount()+4)
	return fits && !r.SkipsForLoss(property.BoundedStall) && len(findBroken(r, 0)) > 0
}

// addCanaries adds a client for each partition of the canary topic and of the coordinators.
func (sc *Scenario) addCanaries(r *scenario.Run) {
	for _, kind := range []struct {
		op    workload.CanaryOp
		topic string
	}{
		{workload.CanaryProduce, workload.CanaryTopic},
		{workload.CanaryCommit, metadata.OffsetsTopic},
		{workload.CanaryRebalance, metadata.OffsetsTopic},
		{workload.CanaryTransaction, metadata.TransactionsTopic},
		{workload.CanaryShare, metadata.OffsetsTopic},
	} {
		if kind.op == workload.CanaryShare && !r.Header().Outage.Share {
			continue
		}
		t := r.Image(0).TopicNamed(kind.topic)
		for p := range t.Partitions() {
			k := &workload.Canary{Op: kind.op}
			if kind.op == workload.CanaryProduce {
				k.Partitions = []int32{p.Number}
			} else {
				k.Key = keyOf(t, p, r.NextClientID())
			}
			sc.canaries = append(sc.canaries, canary{k, r.NextClientID(), t.Name, p.Number})
			r.StartClient(workload.NewCanary(r.NextClientID(), r.Header(), k))
		}
	}
}

// keyOf returns a client's own group or transactional ID, whose coordinator leads p.
func keyOf(t *metadata.Topic, p *metadata.Partition, client int) string {
	for i := 0; ; i++ {
		if key := fmt.Sprintf("canary-%d-%d", client, i); t.PartitionFor(key).Number == p.Number {
			return key
		}
	}
}

// startCanaries chooses the broken brokers, and starts the canaries that must progress without them. The fault follows
// while their first requests are in flight. Half of them look for leaders and coordinators on a broken broker.
func (sc *Scenario) startCanaries(r *scenario.Run) {
	h, im := r.Header(), r.Image(0)
	sc.rand = fault.KnobOutageFaults.Rand(h.Seed).Seq()
	sc.broken = findBroken(r, sc.preferredVictim(r))
	sc.canaries = slices.DeleteFunc(sc.canaries, func(k canary) bool {
		t := im.TopicNamed(k.topic)
		p := t.Partition(k.partition)
		if survives(r.Header().Outage.Kind, sc.broken, p.ISR, im.MinISR().Of(t, p)) {
			return false
		}
		r.Hit("world/outage-takes-partition")
		return true
	})
	var available []int32
	for _, k := range sc.canaries {
		if k.Op == workload.CanaryProduce {
			available = append(available, k.partition)
		}
	}
	// On a slow network, a transactional ID that expires quickly does so before its first batch, even without a fault.
	expiresFirst := h.Erratic != nil && h.Erratic.IDExpirationMs > 0 &&
		event.Time(h.Erratic.IDExpirationMs)*event.Millisecond < 10*r.PeerRoundTrip()
	sc.canaries = slices.DeleteFunc(sc.canaries, func(k canary) bool {
		return k.writesAnywhere() && len(available) == 0 || k.Op == workload.CanaryTransaction && expiresFirst
	})
	sc.findAffected(r)
	r.Enter(cluster.PhaseLiveness)
	sc.begins = r.Now() + event.Time(sc.rand.LogBetween(1, 50))*r.PeerRoundTrip()/10
	for _, k := range sc.canaries {
		if k.writesAnywhere() {
			first := sc.rand.Below(len(available))
			k.Partitions = slices.Concat(available[first:], available[:first])
		}
		k.Repeat(r.Now(), fault.Pick(sc.rand, sc.broken[0], sc.rand.Below(r.NodeCount()))%h.BrokerCount())
		r.TickClient(k.client)
	}
}

// survives reports whether enough of the members work during the outage. A broken link costs only one of its ends,
// but the controller chooses which.
func survives(kind string, broken []int, members []event.NodeID, needed int) bool {
	lost := 0
	for _, n := range members {
		if slices.Contains(broken, int(n)) {
			lost++
		}
	}
	if kind == fault.OutageLink {
		lost = min(lost, 1)
	}
	return len(members)-lost >= needed
}

func (sc *Scenario) preferredVictim(r *scenario.Run) int {
	topic := metadata.OffsetsTopic
	switch r.Header().Outage.Victim {
	case fault.VictimController:
		return r.ActiveController()
	case fault.VictimAny:
		return sc.rand.Below(r.NodeCount())
	case fault.VictimTxnCoordinator:
		topic = metadata.TransactionsTopic
	}
	return max(0, int(r.Image(0).TopicNamed(topic).Partition(0).Leader))
}

// findBroken is chooseBroken for the current quorum of a run.
func findBroken(r *scenario.Run, first int) []int {
	log, _ := r.Broker(r.ActiveController()).Quorum()
	var voters []event.NodeID
	for _, v := range log.Voters() {
		// A broker that has lost its metadata store cannot vote until the controller has replaced its directory.
		lost := !v.Directory.IsZero() && v.Directory != cluster.MetadataHardState(r.Disk(int(v.Node))).Directory
		if !lost && !slices.Contains(log.RejoiningVoters(), v.Node) {
			voters = append(voters, v.Node)
		}
	}
	return chooseBroken(r.Header().Outage, r.NodeCount(), first, voters, quorum.Majority(len(log.Voters())))
}

// chooseBroken returns the nodes to break, from first on. It passes over those without which the working voters would
// be no majority, and returns nil if that leaves too few.
func chooseBroken(o *fault.Outage, nodes, first int, voters []event.NodeID, majority int) (broken []int) {
	least, most := 1, min(o.Brokers, (nodes-1)/2)
	if o.Kind == fault.OutageLink {
		least, most = 2, 2
	}
	for i := 0; i < nodes && len(broken) < most; i++ {
		if more := append(slices.Clip(broken), (first+i)%nodes); survives(o.Kind, more, voters, majority) {
			broken = more
		}
	}
	if len(broken) < least {
		return nil
	}
	return broken
}

// Step implements scenario.Scenario.
func (sc *Scenario) Step(r *scenario.Run) {
	switch sc.stage {
	case outageDue:
		if r.Now() >= sc.begins {
			sc.stage, sc.begins = outageActive, r.Now()
			sc.inject(r)
		}
	case outageActive:
		sc.extendPause(r)
		sc.checkProgress(r)
		sc.checkLeaders(r)
		// The first success may have been on its way before the fault.
		waiting := slices.ContainsFunc(sc.canaries, func(k canary) bool { return k.Successes < 3 })
		recovered := !waiting && len(sc.unserved) == 0
		if recovered && r.Now() >= sc.begins+r.Header().Outage.For {
			sc.stage = outageEnding
			sc.witness(r)
			for _, k := range sc.canaries {
				k.Stop()
			}
		}
	case outageEnding:
		sc.checkProgress(r)
		if r.ClientsDone() && !isAnyPaused(r) {
			sc.stage = outageOver
			r.Heal()
		}
	}
}

func isAnyPaused(r *scenario.Run) bool {
	for node := range r.NodeCount() {
		if r.Now() < r.Status(node).PausedUntil {
			return true
		}
	}
	return false
}

// witness records that clients have progressed during the outage.
func (sc *Scenario) witness(r *scenario.Run) {
	if len(sc.canaries) == 0 {
		return
	}
	r.Count(property.BoundedStall)
	r.Hit("world/outage-survived")
	if r.HasDamagedDisk() {
		r.Hit("world/outage-after-damage")
	}
}

func (sc *Scenario) inject(r *scenario.Run) {
	o := r.Header().Outage
	all := fault.UpTo(r.NodeCount())
	for _, id := range sc.broken {
		self, others := []int{id}, slices.Delete(slices.Clone(all), id, id+1)
		x := &fault.Fault{
			Do: fault.DoBlock, For: cluster.SettleTime, OneWay: true, Refuse: o.Refuse, Seed: sc.rand.Next(),
		}
		switch o.Kind {
		case fault.OutageDown:
			x.Do = fault.Pick(sc.rand, fault.DoKill, fault.DoPowerLoss)
		case fault.OutagePaused:
			x.Do, x.For = fault.DoPause, pauseStep
		case fault.OutageIsolated:
			x.Side, x.Other, x.OneWay = self, others, false
		case fault.OutageInbound:
			x.Side, x.Other = others, self
		case fault.OutageOutbound:
			x.Side, x.Other = self, others
		case fault.OutageHungDisk:
			d := &r.Header().Disk
			x.Do, x.Factor = fault.DoSlow, int(cluster.SettleTime/max(1, min(d.Read, d.Write, d.Flush)))
		case fault.OutageLink:
			if id != sc.broken[0] && sc.rand.OneIn(2) {
				continue
			}
			x.Side, x.Other = self, []int{sc.broken[0] + sc.broken[1] - id}
		}
		r.Inject(x, cluster.On(id))
	}
}

func (sc *Scenario) extendPause(r *scenario.Run) {
	for _, id := range sc.broken {
		if r.Header().Outage.Kind == fault.OutagePaused && r.Status(id).PausedUntil < r.Now()+pauseStep/2 {
			r.Extend(fault.NewPause(pauseStep), id)
		}
	}
}

// bound returns how long an operation or a failover may take. The promise is for one broken broker. Each further one
// can mislead a client three times, before it closes the connection.
func (sc *Scenario) bound(r *scenario.Run) event.Time {
	further := event.Time(len(sc.broken) - 1)
	if r.Header().Outage.Kind == fault.OutageLink {
		further = 0
	}
	return promisedStall + stallRoundTrips*r.PeerRoundTrip() + further*3*workload.CanaryTimeout
}

func (sc *Scenario) fail(r *scenario.Run, what string) {
	r.Failf(property.BoundedStall, "after %v of an outage (%s) of brokers %v, which leaves a working majority, %s",
		time.Duration(sc.bound(r)).Round(time.Millisecond), r.Header().Outage.Kind, sc.broken, what)
}

// checkProgress fails the run if an operation takes too long.
func (sc *Scenario) checkProgress(r *scenario.Run) {
	r.RenewLimits()
	overdue := r.Now() - sc.bound(r)
	for _, k := range sc.canaries {
		if max(k.Since, sc.begins) < overdue {
			sc.fail(r, fmt.Sprintf("the %s of client %d, which needs %s, has not finished: %s", k.Op, k.client,
				k.describeNeeds(), k.Problem))
		}
	}
}

// describeNeeds names the partitions that may be delaying k. That of its current request comes first, because a
// timeline is mainly about the first partition in a verdict.
func (k canary) describeNeeds() string {
	own := fmt.Sprintf("%s-%d", k.topic, k.partition)
	partition, ok := k.AwaitedPartition()
	if awaited := fmt.Sprintf("%s-%d", workload.CanaryTopic, partition); ok && awaited != own {
		return awaited + " and " + own
	}
	return own
}

// findAffected lists the partitions of all topics whose leadership must move, even though no client uses them: their
// leader cannot serve, and a working replica is in sync. A leader that other brokers cannot connect to may stay, until
// a write shows that it cannot commit.
func (sc *Scenario) findAffected(r *scenario.Run) {
	im, kind := r.Image(0), r.Header().Outage.Kind
	if kind == fault.OutageInbound || kind == fault.OutageLink {
		return
	}
	for t := range im.Topics() {
		for p := range t.Partitions() {
			if slices.Contains(sc.broken, int(p.Leader)) && survives(kind, sc.broken, p.ISR, im.MinISR().Of(t, p)) {
				sc.unserved = append(sc.unserved, t.TP(p.Number))
			}
		}
	}
}

// checkLeaders fails the run if no working broker takes over a partition in time.
func (sc *Scenario) checkLeaders(r *scenario.Run) {
	if r.Now() < sc.nextSearch {
		return
	}
	sc.nextSearch = r.Now() + 100*event.Millisecond
	overdue := r.Now() > sc.begins+sc.bound(r)
	serves := func(node int) bool {
		// The active controller needs no outbound connection to stay unfenced or to commit. It learns only of the
		// broken links that it tries to use, and may have demoted their other ends.
		needsNoConnection := r.Header().Outage.Kind == fault.OutageOutbound && node == r.ActiveController()
		return !slices.Contains(sc.broken, node) || overdue && needsNoConnection
	}
	sc.unserved = slices.DeleteFunc(sc.unserved, func(tp event.TP) bool {
		for node := range r.NodeCount() {
			held, ok := r.Replica(event.NodeID(node), tp)
			if ok && held.Replica.Role() == replica.Leader && serves(node) {
				return true
			}
		}
		return r.Ledger().Image().Topic(tp.Topic) == nil
	})
	if len(sc.unserved) > 0 && overdue {
		sc.fail(r, fmt.Sprintf("no working broker leads %s", sc.unserved[0]))
	}
}
