package world

import (
	"fmt"
	"slices"
	"time"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/quorum"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/netsim"
	"github.com/highwater-log/highwater/sim/waiver"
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

// outageFeature runs the liveness phase (ADR 0072). It starts from a converged cluster, so that the metadata alone
// decides which partitions must stay available.
type outageFeature struct {
	featureDefaults
	stage      outageStage
	room       topicRoom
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

func (f *outageFeature) configure(c *brokerSetup) {
	c.configureGroupCoordinator()
	c.set("transaction.state.log.num.partitions", "2")
	if h := c.header; h.Outage.Share && h.Share == nil && h.Erratic == nil { // otherwise their features do it
		c.configureShareGroups()
	}
	if c.header.Outage.Kind == fault.OutageHungDisk {
		for i := range c.Shards {
			c.Shards[i].ProbeAfter = broker.DiskProbeInterval
		}
	}
	f.room = topicRoom{c.MaxTopics, c.MaxPartitions}
}

// pending moves to the next stage each time the clients have finished and the cluster has converged.
func (f *outageFeature) pending(w *World) string {
	switch {
	case f.stage == outageOver:
		return ""
	case !w.allNodes((*node).healthy) || w.now < w.pausesEnd:
		return "a pause or a clock drift must end before the liveness phase"
	case !f.isPossible(w):
		w.hit("world/outage-skipped")
		f.stage = outageOver
		return ""
	case f.stage == outageNotStarted:
		f.stage = outageSetup
		w.restartPhaseLimits()
		w.resetSilentPeers()
		w.startClient(workload.NewCanary(len(w.clients), &w.plan.Header, &workload.Canary{Op: workload.CanarySetup}))
	case f.stage == outageSetup:
		f.stage = outageWarmUp
		f.addCanaries(w)
	default:
		f.stage = outageDue
		f.startCanaries(w)
	}
	return "the liveness phase has not ended"
}

// isPossible reports whether the canaries' topics fit, and the cluster can spare a broker.
func (f *outageFeature) isPossible(w *World) bool {
	fits := f.stage != outageNotStarted || f.room.fits(w, 3, len(w.nodes)+4)
	return fits && !w.skipsForLoss("liveness-phase") && len(f.chooseBroken(w, 0)) > 0
}

// hasDamagedDisk reports whether a fault has damaged the disk of any node.
func (w *World) hasDamagedDisk() bool { return !w.allNodes(func(n *node) bool { return !n.damaged }) }

// skipsForLoss reports whether damage may have destroyed the last copy of data that the named goal needs, and counts
// the goal as skipped if so. One bad disk among intact replicas does not qualify.
func (w *World) skipsForLoss(goal string) bool {
	return w.waivers.Skips(goal, waiver.Of(waiver.Damage|waiver.Quorum|waiver.Halt).During(w.event, w.event))
}

// topicRoom is how many topics and partitions the brokers allow.
type topicRoom struct{ topics, partitions int }

// fits reports whether the cluster has room for more topics and partitions.
func (r topicRoom) fits(w *World, topics, partitions int) bool {
	for t := range w.Image(0).Topics() {
		topics++
		for range t.Partitions() {
			partitions++
		}
	}
	return topics <= r.topics && partitions <= r.partitions
}

// renewPhaseLimits restarts the limits of the phase every second. Canaries have tighter limits on time, and the events
// of a busy cluster say nothing about their progress.
func (w *World) renewPhaseLimits() {
	if w.now > w.phaseAt+event.Second {
		w.restartPhaseLimits()
	}
}

// resetSilentPeers ends the last faults of the chaos phase: an idle connection stays silent until it is used.
func (w *World) resetSilentPeers() {
	for _, n := range w.nodes {
		for _, pc := range n.peerConns {
			if pc.link != nil && pc.link.wire.Blackholed(netsim.ToClient) {
				pc.client.Close(n.now())
				pc.tick()
			}
		}
	}
}

// addCanaries adds a client for each partition of the canary topic and of the coordinators.
func (f *outageFeature) addCanaries(w *World) {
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
		if kind.op == workload.CanaryShare && !w.plan.Header.Outage.Share {
			continue
		}
		t := w.Image(0).TopicNamed(kind.topic)
		for p := range t.Partitions() {
			k := &workload.Canary{Op: kind.op}
			if kind.op == workload.CanaryProduce {
				k.Partitions = []int32{p.Number}
			} else {
				k.Key = keyOf(t, p, len(w.clients))
			}
			f.canaries = append(f.canaries, canary{k, len(w.clients), t.Name, p.Number})
			w.startClient(workload.NewCanary(len(w.clients), &w.plan.Header, k))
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
func (f *outageFeature) startCanaries(w *World) {
	h, im := &w.plan.Header, w.Image(0)
	f.rand = fault.NewRand(h.Seed, fault.StreamKnobs, 73).Seq()
	f.broken = f.chooseBroken(w, f.preferredVictim(w))
	f.canaries = slices.DeleteFunc(f.canaries, func(k canary) bool {
		t := im.TopicNamed(k.topic)
		p := t.Partition(k.partition)
		if f.survives(w, p.ISR, im.MinISR().Of(t, p)) {
			return false
		}
		w.hit("world/outage-takes-partition")
		return true
	})
	var available []int32
	for _, k := range f.canaries {
		if k.Op == workload.CanaryProduce {
			available = append(available, k.partition)
		}
	}
	// On a slow network, a transactional ID that expires quickly does so before its first batch, even without a fault.
	expiresFirst := h.Erratic != nil && h.Erratic.IDExpirationMs > 0 &&
		event.Time(h.Erratic.IDExpirationMs)*event.Millisecond < 10*w.peerRoundTrip()
	f.canaries = slices.DeleteFunc(f.canaries, func(k canary) bool {
		return k.writesAnywhere() && len(available) == 0 || k.Op == workload.CanaryTransaction && expiresFirst
	})
	f.findAffected(w)
	w.enterPhase(phaseLiveness)
	f.begins = w.now + event.Time(f.rand.LogBetween(1, 50))*w.peerRoundTrip()/10
	for _, k := range f.canaries {
		if k.writesAnywhere() {
			first := f.rand.Below(len(available))
			k.Partitions = slices.Concat(available[first:], available[:first])
		}
		k.Repeat(w.now, fault.Pick(f.rand, f.broken[0], f.rand.Below(len(w.nodes)))%h.BrokerCount())
		w.tickClient(k.client)
	}
}

// survives reports whether enough of the members work during the outage. A broken link costs only one of its ends,
// but the controller chooses which.
func (f *outageFeature) survives(w *World, members []event.NodeID, needed int) bool {
	lost := 0
	for _, n := range members {
		if slices.Contains(f.broken, int(n)) {
			lost++
		}
	}
	if w.plan.Header.Outage.Kind == fault.OutageLink {
		lost = min(lost, 1)
	}
	return len(members)-lost >= needed
}

// activeController returns the leader of the metadata quorum. The cluster must have converged.
func (w *World) activeController() int {
	return slices.IndexFunc(w.nodes, func(n *node) bool {
		_, leads := w.Leads(n.id)
		return leads
	})
}

func (f *outageFeature) preferredVictim(w *World) int {
	topic := metadata.OffsetsTopic
	switch w.plan.Header.Outage.Victim {
	case fault.VictimController:
		return w.activeController()
	case fault.VictimAny:
		return f.rand.Below(len(w.nodes))
	case fault.VictimTxnCoordinator:
		topic = metadata.TransactionsTopic
	}
	return max(0, int(w.Image(0).TopicNamed(topic).Partition(0).Leader))
}

// chooseBroken returns the brokers to break, from first on. It passes over those that the metadata quorum needs, and
// returns nil if that leaves too few.
func (f *outageFeature) chooseBroken(w *World, first int) []int {
	log, _ := w.nodes[w.activeController()].broker.Quorum()
	var voters []event.NodeID
	for _, v := range log.Voters() {
		// A broker that has lost its metadata store cannot vote until the controller has replaced its directory.
		lost := !v.Directory.IsZero() && v.Directory != MetadataHardState(w.nodes[v.Node].disk).Directory
		if !lost && !slices.Contains(log.RejoiningVoters(), v.Node) {
			voters = append(voters, v.Node)
		}
	}
	o := w.plan.Header.Outage
	least, most := 1, min(o.Brokers, (len(w.nodes)-1)/2)
	if o.Kind == fault.OutageLink {
		least, most = 2, 2
	}
	trial := outageFeature{}
	for i := 0; i < len(w.nodes) && len(trial.broken) < most; i++ {
		trial.broken = append(trial.broken, (first+i)%len(w.nodes))
		if !trial.survives(w, voters, quorum.Majority(len(log.Voters()))) {
			trial.broken = trial.broken[:len(trial.broken)-1]
		}
	}
	if len(trial.broken) < least {
		return nil
	}
	return trial.broken
}

// peerRoundTrip returns the longest round trip between two brokers, with a flush.
func (w *World) peerRoundTrip() event.Time {
	h := &w.plan.Header
	return 2*h.PeerDelay() + h.Disk.Flush
}

func (f *outageFeature) afterEvent(w *World) {
	switch f.stage {
	case outageDue:
		if w.now >= f.begins {
			f.stage, f.begins = outageActive, w.now
			f.inject(w)
		}
	case outageActive:
		f.extendPause(w)
		f.checkProgress(w)
		f.checkLeaders(w)
		// The first success may have been on its way before the fault.
		waiting := slices.ContainsFunc(f.canaries, func(k canary) bool { return k.Successes < 3 })
		recovered := !waiting && len(f.unserved) == 0
		if recovered && w.now >= f.begins+w.plan.Header.Outage.For {
			f.stage = outageEnding
			f.witness(w)
			for _, k := range f.canaries {
				k.Stop()
			}
		}
	case outageEnding:
		f.checkProgress(w)
		if w.clientsDone() && w.allNodes(func(n *node) bool { return w.now >= n.pausedUntil }) {
			f.stage = outageOver
			w.enterPhase(phaseHeal)
			w.heal()
		}
	}
}

// witness records that clients have progressed during the outage.
func (f *outageFeature) witness(w *World) {
	if len(f.canaries) == 0 {
		return
	}
	w.hit("world/outage-survived")
	if w.hasDamagedDisk() {
		w.hit("world/outage-after-damage")
	}
}

func (f *outageFeature) inject(w *World) {
	o := w.plan.Header.Outage
	var all []int
	for id := range w.nodes {
		all = append(all, id)
	}
	for _, id := range f.broken {
		self, others := []int{id}, slices.Delete(slices.Clone(all), id, id+1)
		x := &fault.Fault{Do: fault.DoBlock, For: settleTime, OneWay: true, Refuse: o.Refuse, Seed: f.rand.Next()}
		switch o.Kind {
		case fault.OutageDown:
			x.Do = fault.Pick(f.rand, fault.DoKill, fault.DoPowerLoss)
		case fault.OutagePaused:
			x.Do, x.For = fault.DoPause, pauseStep
		case fault.OutageIsolated:
			x.Side, x.Other, x.OneWay = self, others, false
		case fault.OutageInbound:
			x.Side, x.Other = others, self
		case fault.OutageOutbound:
			x.Side, x.Other = self, others
		case fault.OutageHungDisk:
			d := &w.plan.Header.Disk
			x.Do, x.Factor = fault.DoSlow, int(settleTime/max(1, min(d.Read, d.Write, d.Flush)))
		case fault.OutageLink:
			if id != f.broken[0] && f.rand.OneIn(2) {
				continue
			}
			x.Side, x.Other = self, []int{f.broken[0] + f.broken[1] - id}
		}
		w.nodes[id].inject(x, fault.Occurrence{Point: fault.AtEvent}, 0)
	}
}

func (f *outageFeature) extendPause(w *World) {
	for _, id := range f.broken {
		if n := w.nodes[id]; w.plan.Header.Outage.Kind == fault.OutagePaused && n.pausedUntil < w.now+pauseStep/2 {
			n.pause(&fault.Fault{For: pauseStep})
		}
	}
}

// bound returns how long an operation or a failover may take. The promise is for one broken broker. Each further one
// can mislead a client three times, before it closes the connection.
func (f *outageFeature) bound(w *World) event.Time {
	further := event.Time(len(f.broken) - 1)
	if w.plan.Header.Outage.Kind == fault.OutageLink {
		further = 0
	}
	return promisedStall + stallRoundTrips*w.peerRoundTrip() + further*3*workload.CanaryTimeout
}

func (f *outageFeature) fail(w *World, what string) {
	w.Failf(property.BoundedStall, "after %v of an outage (%s) of brokers %v, which leaves a working majority, %s",
		time.Duration(f.bound(w)).Round(time.Millisecond), w.plan.Header.Outage.Kind, f.broken, what)
}

// checkProgress fails the run if an operation takes too long.
func (f *outageFeature) checkProgress(w *World) {
	w.renewPhaseLimits()
	overdue := w.now - f.bound(w)
	for _, k := range f.canaries {
		if max(k.Since, f.begins) < overdue {
			f.fail(w, fmt.Sprintf("the %s of client %d, which needs %s, has not finished: %s", k.Op, k.client,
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
func (f *outageFeature) findAffected(w *World) {
	im, kind := w.Image(0), w.plan.Header.Outage.Kind
	if kind == fault.OutageInbound || kind == fault.OutageLink {
		return
	}
	for t := range im.Topics() {
		for p := range t.Partitions() {
			if slices.Contains(f.broken, int(p.Leader)) && f.survives(w, p.ISR, im.MinISR().Of(t, p)) {
				f.unserved = append(f.unserved, t.TP(p.Number))
			}
		}
	}
}

// checkLeaders fails the run if no working broker takes over a partition in time.
func (f *outageFeature) checkLeaders(w *World) {
	if w.now < f.nextSearch {
		return
	}
	f.nextSearch = w.now + 100*event.Millisecond
	overdue := w.now > f.begins+f.bound(w)
	serves := func(node int) bool {
		// The active controller needs no outbound connection to stay unfenced or to commit. It learns only of the
		// broken links that it tries to use, and may have demoted their other ends.
		needsNoConnection := w.plan.Header.Outage.Kind == fault.OutageOutbound && node == w.activeController()
		return !slices.Contains(f.broken, node) || overdue && needsNoConnection
	}
	f.unserved = slices.DeleteFunc(f.unserved, func(tp event.TP) bool {
		deleted := w.ledger.Image().Topic(tp.Topic) == nil
		return deleted || slices.ContainsFunc(w.nodes, func(n *node) bool {
			held, ok := w.Replica(event.NodeID(n.id), tp)
			return ok && held.Replica.Role() == replica.Leader && serves(n.id)
		})
	})
	if len(f.unserved) > 0 && overdue {
		f.fail(w, fmt.Sprintf("no working broker leads %s", f.unserved[0]))
	}
}
