package world

import (
	"slices"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/quorum"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/workload"
)

const (
	// reportInterval is half of the server's, to match the short timeouts.
	reportInterval = event.LoadInterval / 2
	// healingDeadline is how long the controller may take to heal a lasting fault, once the timeout has passed and
	// besides the time that the throttles impose.
	healingDeadline = 60 * event.Second
	// reactionTime is how long the controller may take to act on a report: it looks once a second.
	reactionTime = 2*event.Second + 2*reportInterval
	// fencingTime is enough for an election, the fencing of a broker and a look of the controller.
	fencingTime = 7 * event.Second
	// slowFlush is what fault.HealSlow adds to each flush.
	slowFlush = 100 * event.Millisecond
	// The percentages of a disk in use that docs/operating/self-healing.md gives for the default configuration.
	fullPercent, crampedPercent, replacePercent, roomyPercent = 90, 87, 85, 80
)

// healingFeature sends the brokers the reports of disk space that drive self-healing. Once the cluster has converged,
// it injects a lasting fault, and requires the controller to heal it (healing-converges).
type healingFeature struct {
	featureDefaults
	followUpState
	stage      healingStage
	room       topicRoom
	nextReport event.Time
	canaries   []*workload.Canary

	victims    []int
	hung       []int             // the victims that run with a disk that does not respond
	voters     []event.NodeID    // when the fault began
	otherFiles map[diskRef]int64 // bytes, until the lasting fault is healed; never iterated
	tight      *tightDisks       // nil without fault.HealingSetup.TightPercent
	before     *metadata.Image   // when the fault began
	struckAt   event.Time        // of the last part of the fault
	moves      int               // in progress at the last event of healingEnding
	healedAt   event.Time        // since when nothing has been left to heal; 0 if something is

	noted    *metadata.Image   // the last that noteReplacements has seen
	replaced map[event.TP]bool // its result; never iterated
	racks    *rackCheck        // nil until checkRacks applies
}

type healingStage uint8

const (
	healingNotStarted healingStage = iota
	healingSetup                   // the topic of the canaries is being created
	healingActive
	healingEnding // the fault is over, and the controller undoes what it can
	healingOver   // the reports have ended, so that the final reads see no move
)

func (f *healingFeature) configure(c *brokerSetup) {
	x := c.header.Healing
	c.setInt(metadata.ReplacementTimeout, x.TimeoutMs)
	c.setInt(metadata.HealingRate, x.Rate)
	c.setInt(metadata.HealingLostPercent, x.LostPercent)
	c.setInt(metadata.HealingSlowFlush, 20)
	c.setInt(metadata.HealingSlowTimeout, 500)
	if x.Balance {
		c.set(metadata.AutoBalanceEnable, "true")
		c.setInt(metadata.AutoBalanceInterval, 1000)
	}
	if x.Maintenance {
		c.setInt(metadata.HealingPausedUntil, 1<<50)
	}
	if x.Fault == fault.HealHung || x.Then == fault.ThenTargetHangs {
		for i := range c.Shards {
			c.Shards[i].ProbeAfter = broker.DiskProbeInterval
		}
	}
	f.room = topicRoom{c.MaxTopics, c.MaxPartitions}
}

func (f *healingFeature) afterEvent(w *World) {
	if f.stage == healingActive {
		f.noteReplacements(w.ledger.Image())
		f.checkRacks(w, w.ledger.Image())
	}
	if f.stage == healingActive && !f.followedUp && w.plan.Header.Healing.Then != "" {
		f.followUp(w)
	}
	if f.stage == healingEnding {
		// Throttled moves that keep finishing are no livelock, however many events they take. Their time is limited.
		moves := w.ledger.Image().HealingMoves()
		if moves < f.moves {
			w.restartEventLimit()
		}
		f.moves = moves
	}
	if f.stage == healingOver && w.phase == phaseHeal && hasSlowBroker(w.Image(0)) {
		// The last reports have demoted a broker, and the controller needs further ones to restore it. In a later
		// phase, no report can explain a demotion.
		f.stage = healingEnding
	}
	if w.now < f.nextReport || f.stage == healingOver {
		return
	}
	f.nextReport = w.now + reportInterval
	for _, n := range w.nodes {
		if n.listening() && n.ready && w.now >= n.workers[0].pausedUntil {
			n.workers[0].push(event.Event{Kind: event.KindMessage, To: event.MetadataManager, Body: f.measure(n)})
		}
	}
	if f.stage == healingActive {
		f.checkProgress(w)
	}
}

// hasSlowBroker reports whether im, which may be nil, has a demoted broker.
func hasSlowBroker(im *metadata.Image) bool {
	if im == nil {
		return false
	}
	for b := range im.Brokers() {
		if b.Slow {
			return true
		}
	}
	return false
}

// logBytes returns the size of a node's replica of tp, or 0 if it has none.
func (w *World) logBytes(node int, tp event.TP) int64 {
	if held, ok := w.Replica(event.NodeID(node), tp); ok && held.Log != nil {
		return sizeOf(&held)
	}
	return 0
}

// pending moves to the next stage each time the clients have finished and the cluster has converged.
func (f *healingFeature) pending(w *World) string {
	switch {
	case f.stage == healingOver && w.now >= f.nextReport:
		return ""
	case f.stage == healingOver:
	case !w.allNodes((*node).healthy) || w.now < w.pausesEnd:
		return "a pause or a clock drift must end before the fault that must be healed"
	case hasSlowBroker(w.Image(0)):
		return "a broker is still marked as slow"
	case f.stage == healingEnding && f.describeSharedRack(w) != "":
		return f.describeSharedRack(w)
	case f.tight != nil && w.now < f.tight.reportedAt:
	case f.stage == healingEnding || !f.isPossible(w):
		f.otherFiles = nil
		f.stage, f.nextReport = healingOver, w.now+2*reportInterval+4*w.peerRoundTrip()
	case f.stage == healingNotStarted:
		f.stage = healingSetup
		w.restartPhaseLimits()
		w.resetSilentPeers()
		setup := &workload.Canary{Op: workload.CanaryTopicSetup}
		w.startClient(workload.NewCanary(len(w.clients), &w.plan.Header, setup))
	case w.plan.Header.Healing.TightPercent > 0 && f.tight == nil:
		f.tighten(w)
	default:
		f.begin(w)
	}
	return "self-healing has not been tested"
}

// isPossible reports whether the topic of the canaries fits, and the cluster is able to heal the fault.
func (f *healingFeature) isPossible(w *World) bool {
	fits := f.stage != healingNotStarted || f.room.fits(w, 1, len(w.nodes))
	return w.plan.Header.Healing.Fault != "" && fits && !w.skipsForLoss("healing") &&
		w.Image(0).Level() == w.plan.Header.NewLevel() && f.nextVictim(w) >= 0
}

// nextVictim returns a further node that the fault can hit, or -1.
func (f *healingFeature) nextVictim(w *World) int {
	x := w.plan.Header.Healing
	for i := range w.nodes {
		if id := (x.Victim + i) % len(w.nodes); x.Fault == fault.HealFilling || f.canSpare(w, id) {
			return id
		}
	}
	return -1
}

// canSpare reports whether the metadata quorum has a majority without the victims and node id.
func (f *healingFeature) canSpare(w *World, id int) bool {
	leader := w.activeController()
	if leader < 0 || slices.Contains(f.victims, id) {
		return false
	}
	log, _ := w.nodes[leader].broker.Quorum()
	left := 0
	for _, v := range log.Voters() {
		replaced := !v.Directory.IsZero() && v.Directory != MetadataHardState(w.nodes[v.Node].disk).Directory
		if !replaced && int(v.Node) != id && !slices.Contains(f.victims, int(v.Node)) {
			left++
		}
	}
	return left >= quorum.Majority(len(log.Voters())) && len(log.RejoiningVoters()) == 0
}

// begin starts a producer for each partition of the canary topic, and injects the fault.
func (f *healingFeature) begin(w *World) {
	x := w.plan.Header.Healing
	f.victims, f.before = []int{f.nextVictim(w)}, w.Image(0)
	f.stage, f.struckAt = healingActive, w.now
	f.voters = w.currentVoters()
	f.measureRoom(w)
	w.enterPhase(phaseLiveness)
	for p := range f.before.TopicNamed(workload.CanaryTopic).Partitions() {
		k := &workload.Canary{Op: workload.CanaryProduce, Partitions: []int32{p.Number}}
		client := workload.NewCanary(len(w.clients), &w.plan.Header, k)
		k.Repeat(w.now, int(p.Number)%w.plan.Header.BrokerCount())
		f.canaries = append(f.canaries, k)
		w.startClient(client)
	}
	switch x.Fault {
	case fault.HealSlow:
		w.nodes[f.victims[0]].delays.flushDelay = slowFlush
	case fault.HealHung:
		f.hang(w, f.victims[0])
	case fault.HealFilling:
		for _, d := range w.nodes[f.victims[0]].disks() {
			f.setOtherFiles(d, x.DiskBytes/100*fullPercent-d.logBytes()/2)
		}
	case fault.HealLostPair:
		if second := f.nextVictim(w); second >= 0 {
			f.victims = append(f.victims, second)
		}
		fallthrough
	default:
		for _, id := range f.victims {
			f.crash(w, id, 100*settleTime)
		}
	}
}

func (f *healingFeature) crash(w *World, id int, downtime event.Time) {
	x := &fault.Fault{Do: fault.DoKill, For: downtime, Seed: w.event}
	if w.event%2 == 0 {
		x.Do = fault.DoPowerLoss
	}
	f.struckAt = w.now
	w.nodes[id].inject(x, fault.Occurrence{Point: fault.AtEvent}, 0)
}

func (f *healingFeature) hang(w *World, id int) {
	d, lasts := &w.plan.Header.Disk, 10*settleTime
	x := &fault.Fault{Do: fault.DoSlow, For: lasts, Factor: int(lasts / max(1, min(d.Read, d.Write, d.Flush)))}
	f.hung = append(f.hung, id)
	f.struckAt = w.now
	w.nodes[id].inject(x, fault.Occurrence{Point: fault.AtEvent}, 0)
}

// works reports whether a node runs, and its disk responds.
func (f *healingFeature) works(w *World, id event.NodeID) bool {
	return w.nodes[id].up && !slices.Contains(f.hung, int(id))
}

// checkProgress ends the fault once it is healed and has stayed so, and fails the run if that takes too long.
func (f *healingFeature) checkProgress(w *World) {
	x := w.plan.Header.Healing
	w.renewPhaseLimits()
	timeout := event.Time(x.TimeoutMs) * event.Millisecond
	stable := 2 * event.Second
	switch {
	case x.Fault == fault.HealSlow:
		stable = 11 * event.Second // two checks for preferred leaders
	case x.Balance:
		stable = timeout + 3*event.Second
	}
	f.checkFollowUp(w, w.ledger.Image())
	problem := f.describeUnhealed(w, w.ledger.Image())
	switch {
	case problem != "" && w.isOverdue(f.struckAt+timeout+healingDeadline):
		w.Failf(property.HealingConverges, "%d s after the fault %q of brokers %v, %s",
			(w.now-f.struckAt)/event.Second, x.Fault, f.victims, problem)
	case problem != "":
		f.healedAt = 0
	case x.Then == fault.ThenReturns && !f.followedUp && f.isPaused(w, w.ledger.Image()) && !w.nodes[f.victims[0]].up:
	case f.healedAt == 0:
		f.healedAt = w.now
	case w.now >= max(f.healedAt, f.struckAt+timeout)+stable:
		f.checkRoom(w)
		f.witness(w)
		f.stage, f.otherFiles = healingEnding, nil
		w.nodes[f.victims[0]].delays.flushDelay = 0
		f.hung = nil
		for _, k := range f.canaries {
			k.Stop()
		}
		w.enterPhase(phaseHeal)
		w.heal()
	}
}

// witness records that the controller has healed the lasting fault with a move.
func (f *healingFeature) witness(w *World) {
	if len(f.replaced) > 0 && slices.ContainsFunc(w.ledger.Partitions(), func(p *ledger.Partition) bool {
		_, old := f.before.StoredPartition(p.TP)
		return old != nil && f.replaced[p.TP] && slices.Contains(old.Replicas, event.NodeID(f.victims[0]))
	}) {
		w.hit("world/lasting-fault-healed")
	}
}
