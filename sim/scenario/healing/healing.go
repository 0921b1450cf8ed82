// Package healing is the scenario in which the controller must heal a lasting fault by itself.
//
// healing.go has the stages, and goal.go the rules that say what the controller must achieve. The rules see the cluster
// only as a state, which is a value. follow_up.go adds a second fault, and space.go models the space of the disks.
package healing

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/quorum"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/scenario"
	"github.com/highwater-log/highwater/sim/workload"
)

const (
	// reportInterval is half of the server's, to match the short timeouts.
	reportInterval = event.LoadInterval / 2
	// healingTimeout is how long no replica may copy anything while a lasting fault is not healed, once the timeout
	// has passed.
	healingTimeout = 60 * event.Second
	// reactionTime is how long the controller may take to act on a report: it looks once a second.
	reactionTime = 2*event.Second + 2*reportInterval
	// fencingTime is enough for an election, the fencing of a broker and a look of the controller.
	fencingTime = 7 * event.Second
	// slowFlush is what fault.HealSlow adds to each flush.
	slowFlush = 100 * event.Millisecond
	// The percentages of a disk in use that docs/operating/self-healing.md gives for the default configuration.
	fullPercent, crampedPercent, replacePercent, roomyPercent = 90, 87, 85, 80
)

// Scenario sends the brokers the reports of disk space that drive self-healing. Once the cluster has converged,
// it injects a lasting fault, and requires the controller to heal it (healing-converges).
type Scenario struct {
	scenario.Base
	followUpState
	stage      healingStage
	room       scenario.Room
	nextReport event.Time
	canaries   []*workload.Canary

	victims    []int
	hung       []int             // the victims that run with a disk that does not respond
	voters     []event.NodeID    // when the fault began
	otherFiles map[diskRef]int64 // bytes, until the lasting fault is healed; never iterated
	tight      *tightDisks       // nil without fault.HealingSetup.TightPercent
	before     *metadata.Image   // when the fault began
	struckAt   event.Time        // of the last part of the fault
	goal       cluster.Goal      // the end of all moves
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

// Configure implements scenario.Scenario.
func (sc *Scenario) Configure(c *scenario.BrokerConfig) {
	x := c.Header.Healing
	c.SetInt(metadata.ReplacementTimeout, x.TimeoutMs)
	c.SetInt(metadata.HealingRate, x.Rate)
	c.SetInt(metadata.HealingLostPercent, x.LostPercent)
	c.SetInt(metadata.HealingSlowFlush, 20)
	c.SetInt(metadata.HealingSlowTimeout, 500)
	if x.Balance {
		c.Set(metadata.AutoBalanceEnable, "true")
		c.SetInt(metadata.AutoBalanceInterval, 1000)
	}
	if x.Maintenance {
		c.SetInt(metadata.HealingPausedUntil, 1<<50)
	}
	if x.Fault == fault.HealHung || x.Then == fault.ThenTargetHangs {
		c.DetectHungDisks()
	}
	sc.room = c.Room()
}

// Step implements scenario.Scenario.
func (sc *Scenario) Step(r *scenario.Run) {
	if sc.stage == healingActive {
		sc.noteReplacements(r.Ledger().Image())
		sc.checkRacks(r, r.Ledger().Image())
	}
	if sc.stage == healingActive && !sc.followedUp && r.Header().Healing.Then != "" {
		sc.followUp(r)
	}
	if sc.stage == healingOver && needsMoreReports(r.Phase(), r.Image(0)) {
		sc.stage = healingEnding
	}
	if r.Now() < sc.nextReport || sc.stage == healingOver {
		return
	}
	sc.nextReport = r.Now() + reportInterval
	for node := range r.NodeCount() {
		if s := r.Status(node); s.Listening && s.Ready && r.Now() >= s.ManagerPausedUntil {
			r.ReportSpace(node, sc.measure(r, node)...)
		}
	}
	if sc.stage == healingActive {
		sc.checkProgress(r)
	}
}

// needsMoreReports reports whether the last reports have demoted a broker in im, so that the controller needs further
// ones to restore it. After the heal phase, no report can explain a demotion.
func needsMoreReports(p cluster.Phase, im *metadata.Image) bool {
	return p == cluster.PhaseHeal && hasSlowBroker(im)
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

// Pending moves to the next stage each time the clients have finished and the cluster has converged.
func (sc *Scenario) Pending(r *scenario.Run) string {
	switch {
	case sc.stage == healingOver && r.Now() >= sc.nextReport:
		return ""
	case sc.stage == healingOver:
	case !r.CanAct():
		return "a pause or a clock drift must end before the fault that must be healed"
	case hasSlowBroker(r.Image(0)):
		return "a broker is still marked as slow"
	case sc.stage == healingEnding && sc.describeSharedRack(r) != "":
		return sc.describeSharedRack(r)
	case sc.tight != nil && r.Now() < sc.tight.reportedAt:
	case sc.stage == healingEnding || !sc.isPossible(r):
		sc.otherFiles = nil
		sc.stage, sc.nextReport = healingOver, r.Now()+2*reportInterval+4*r.PeerRoundTrip()
	case sc.stage == healingNotStarted:
		sc.stage = healingSetup
		r.RestartLimits()
		r.ResetSilentPeers()
		setup := &workload.Canary{Op: workload.CanaryTopicSetup}
		r.StartClient(workload.NewCanary(r.NextClientID(), r.Header(), setup))
	case r.Header().Healing.TightPercent > 0 && sc.tight == nil:
		sc.tighten(r)
	default:
		sc.begin(r)
	}
	return "self-healing has not been tested"
}

// isPossible reports whether the topic of the canaries fits, and the cluster is able to heal the fault.
func (sc *Scenario) isPossible(r *scenario.Run) bool {
	fits := sc.stage != healingNotStarted || sc.room.Fits(r.Image(0), 1, r.NodeCount())
	return r.Header().Healing.Fault != "" && fits && !r.SkipsForLoss(property.HealingConverges) &&
		r.Image(0).Level() == r.Header().NewLevel() && sc.nextVictim(r) >= 0
}

// nextVictim returns a further node that the fault can hit, or -1.
func (sc *Scenario) nextVictim(r *scenario.Run) int {
	x := r.Header().Healing
	for i := range r.NodeCount() {
		if id := (x.Victim + i) % r.NodeCount(); x.Fault == fault.HealFilling || sc.canSpare(r, id) {
			return id
		}
	}
	return -1
}

// canSpare reports whether the metadata quorum has a majority without the victims and node id.
func (sc *Scenario) canSpare(r *scenario.Run, id int) bool {
	leader := r.ActiveController()
	if leader < 0 || slices.Contains(sc.victims, id) {
		return false
	}
	log, _ := r.Broker(leader).Quorum()
	left := 0
	for _, v := range log.Voters() {
		replaced := !v.Directory.IsZero() && v.Directory != cluster.MetadataHardState(r.Disk(int(v.Node))).Directory
		if !replaced && int(v.Node) != id && !slices.Contains(sc.victims, int(v.Node)) {
			left++
		}
	}
	return left >= quorum.Majority(len(log.Voters())) && len(log.RejoiningVoters()) == 0
}

// begin starts a producer for each partition of the canary topic, and injects the fault.
func (sc *Scenario) begin(r *scenario.Run) {
	x := r.Header().Healing
	sc.victims, sc.before = []int{sc.nextVictim(r)}, r.Image(0)
	sc.stage, sc.struckAt = healingActive, r.Now()
	sc.voters = currentVoters(r)
	sc.measureRoom(r)
	r.Enter(cluster.PhaseLiveness)
	for p := range sc.before.TopicNamed(workload.CanaryTopic).Partitions() {
		k := &workload.Canary{Op: workload.CanaryProduce, Partitions: []int32{p.Number}}
		client := workload.NewCanary(r.NextClientID(), r.Header(), k)
		k.Repeat(r.Now(), int(p.Number)%r.Header().BrokerCount())
		sc.canaries = append(sc.canaries, k)
		r.StartClient(client)
	}
	switch x.Fault {
	case fault.HealSlow:
		r.SetFlushDelay(sc.victims[0], slowFlush)
	case fault.HealHung:
		sc.hang(r, sc.victims[0])
	case fault.HealFilling:
		for _, d := range disksOf(r, sc.victims[0]) {
			sc.setOtherFiles(d, x.DiskBytes/100*fullPercent-d.logBytes()/2)
		}
	case fault.HealLostPair:
		if second := sc.nextVictim(r); second >= 0 {
			sc.victims = append(sc.victims, second)
		}
		fallthrough
	default:
		for _, id := range sc.victims {
			sc.crash(r, id, 100*cluster.SettleTime)
		}
	}
}

func (sc *Scenario) crash(r *scenario.Run, id int, downtime event.Time) {
	x := &fault.Fault{Do: fault.DoKill, For: downtime, Seed: r.Event()}
	if r.Event()%2 == 0 {
		x.Do = fault.DoPowerLoss
	}
	sc.struckAt = r.Now()
	r.Inject(x, cluster.On(id))
}

func (sc *Scenario) hang(r *scenario.Run, id int) {
	d, lasts := &r.Header().Disk, 10*cluster.SettleTime
	x := &fault.Fault{Do: fault.DoSlow, For: lasts, Factor: int(lasts / max(1, min(d.Read, d.Write, d.Flush)))}
	sc.hung = append(sc.hung, id)
	sc.struckAt = r.Now()
	r.Inject(x, cluster.On(id))
}

// checkProgress ends the fault once it is healed and has stayed so, and fails the run if that takes too long.
func (sc *Scenario) checkProgress(r *scenario.Run) {
	x := r.Header().Healing
	r.RenewLimits()
	timeout := event.Time(x.TimeoutMs) * event.Millisecond
	stable := 2 * event.Second
	switch {
	case x.Fault == fault.HealSlow:
		stable = 11 * event.Second // two checks for preferred leaders
	case x.Balance:
		stable = timeout + 3*event.Second
	}
	sc.checkFollowUp(r, r.Ledger().Image())
	problem := sc.observe(r).unhealed()
	sc.goal.ObserveCopies(r.Cluster)
	switch {
	// The fault is in effect, so the cluster's gate does not apply.
	case problem != "" && r.Now() > max(sc.struckAt+timeout, sc.goal.AdvancedAt())+healingTimeout:
		r.Failf(property.HealingConverges, "%d s after the fault %q of brokers %v, %s",
			(r.Now()-sc.struckAt)/event.Second, x.Fault, sc.victims, problem)
	case problem != "":
		sc.healedAt = 0
	case x.Then == fault.ThenReturns && !sc.followedUp && isPaused(r) && !r.Status(sc.victims[0]).Running:
	case sc.healedAt == 0:
		sc.healedAt = r.Now()
	case r.Now() >= max(sc.healedAt, sc.struckAt+timeout)+stable:
		sc.checkRoom(r)
		sc.witness(r)
		sc.stage, sc.otherFiles = healingEnding, nil
		r.SetFlushDelay(sc.victims[0], 0)
		sc.hung = nil
		for _, k := range sc.canaries {
			k.Stop()
		}
		r.Heal()
	}
}

// witness records that the controller has healed the lasting fault with a move.
func (sc *Scenario) witness(r *scenario.Run) {
	if len(sc.replaced) > 0 && slices.ContainsFunc(r.Ledger().Partitions(), func(p *ledger.Partition) bool {
		_, old := sc.before.StoredPartition(p.TP)
		return old != nil && sc.replaced[p.TP] && slices.Contains(old.Replicas, event.NodeID(sc.victims[0]))
	}) {
		r.Count(property.HealingConverges)
		r.Hit("world/lasting-fault-healed")
	}
}

// noteReplacements remembers which partitions have left the first victim.
func (sc *Scenario) noteReplacements(im *metadata.Image) {
	if im == sc.noted || len(sc.victims) == 0 {
		return
	}
	if sc.noted == nil {
		sc.replaced = map[event.TP]bool{}
	}
	sc.noted = im
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			if !p.IsReassigning() && !slices.Contains(p.Replicas, event.NodeID(sc.victims[0])) {
				sc.replaced[t.TP(p.Number)] = true
			}
		}
	}
}

// isPaused reports whether the controller must hold back because too many brokers are down.
func isPaused(r *scenario.Run) bool {
	return cluster.TooManyDown(r.Ledger().Image(), r.Header().Healing.LostPercent)
}

// describeSharedRack applies state.describeSharedRack once a cluster with racks has had its lasting fault.
func (sc *Scenario) describeSharedRack(r *scenario.Run) string {
	if sc.before == nil || r.Header().Racks == 0 {
		return ""
	}
	return sc.observe(r).describeSharedRack(sc.before, sc.voters)
}
