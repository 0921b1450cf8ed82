package heal

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// Healer is the state of one active controller. Create a new one for each epoch of the quorum.
type Healer struct {
	controller *controller.Controller
	started    event.Time
	skip       int // calls of Begin to pass over

	reports map[event.NodeID]*report
	loads   map[event.TP]event.PartitionLoad // as their leaders last reported them
	holds   map[event.TP]hold
	moves   []*move
	balance balanceState

	lags       map[event.TP]lag
	presence   map[event.NodeID]presence
	lastPass   event.Time
	lastOffset int64 // of the image in the last pass
	voterProbe int64 // the offset of the record that a spare must flush before it gets a vote, or 0
	spare      event.VoterID

	stranded   []event.NodeID // brokers that have been overdue since too many are down
	graceUntil event.Time     // no broker is overdue before this, because others have just returned

	status  *event.HealingStatus
	actions uint64
}

// report is what the controller knows about one incarnation of a broker.
type report struct {
	epoch    int64
	since    event.Time // when the first report arrived
	at       event.Time
	disks    []event.DiskLoad
	filling  []event.UUID // the first store of each disk that is being relieved
	speed    diskSpeed
	work     brokerWork
	demotion demotion
	// wasInSync is set once all replicas of the broker have been in sync. Any later lag is not due to its start.
	wasInSync bool
	hung      []event.HungStore
	diverged  bool
	full      bool
}

const (
	// reportLifetime is for how long a report of free space is trusted.
	reportLifetime = 5 * event.LoadInterval
	// partitionsPerRun spaces the passes in a large cluster, since each visits all partitions.
	partitionsPerRun = 10_000
	// maxRecords limits the changes of one pass.
	maxRecords = 1024
)

// New returns the Healer of a controller that takes over at now.
func New(c *controller.Controller, now event.Time) *Healer {
	return &Healer{
		controller: c, started: now, reports: map[event.NodeID]*report{}, loads: map[event.TP]event.PartitionLoad{},
		balance: balanceState{calmSince: now}, lags: map[event.TP]lag{},
	}
}

// Report records the load of the registered broker b. It retains load.
func (h *Healer) Report(now event.Time, b *metadata.Broker, load *event.LoadReport) {
	r := h.reports[b.Node]
	if r == nil || r.epoch != b.Epoch {
		r = &report{epoch: b.Epoch, since: now}
		h.reports[b.Node] = r
	}
	r.at, r.disks = now, load.Disks
	r.hung, r.diverged = load.Hung, load.Diverged
	r.full = load.Full
	r.work.observe(now, &load.Work, b.Slow)
	if load.Flush > 0 {
		r.speed.flush, r.speed.measuredAt = load.Flush, now
	}
	for _, p := range load.Partitions {
		h.loads[p.TP] = p
		h.observeLag(now, b.Node, &p)
	}
}

// Status returns the result of the last pass, or nil before the first. h may be nil.
func (h *Healer) Status() *event.HealingStatus {
	if h == nil {
		return nil
	}
	return h.status
}

// IsDamaged reports whether the leader of tp has last reported corruption. h may be nil.
func (h *Healer) IsDamaged(tp event.TP) bool { return h != nil && h.loads[tp].Damaged }

// Actions counts the actions that this controller has taken. h may be nil.
func (h *Healer) Actions() uint64 {
	if h == nil {
		return 0
	}
	return h.actions
}

// Input is what a pass decides on.
type Input struct {
	Now      event.Time
	WallMs   int64
	Image    *metadata.Image    // all of the metadata log, committed
	Settings *metadata.Settings // with the dynamic configs of Image
	Outages  *Outages
	Links    controller.Links
	// Isolated lists the brokers that are demoted for a link that is still broken. Links.Demoted keeps a broker for a
	// while longer, which is no reason to put a replica in a worse rack for good.
	Isolated []event.NodeID
	Quorum   Quorum // used only by Healer.Begin and Pass.ChangeVoters
}

// Pass is one search for something to heal. The caller calls Survey, ChangeVoters, Plan and End, in this order. Survey
// and Plan visit every partition, and may run on another thread. Until End, the caller must therefore leave the Input
// alone, and use no method of the Healer but Status and Actions.
type Pass struct {
	Input
	h       *Healer
	members []Member // of the quorum, when the pass began
	out     *event.Buf
	timeout event.Time // replica.replacement.timeout.ms
	rate    int64      // self.healing.throttled.rate
	// stallTimeout adds to timeout the time for which the throttles may keep a replica from advancing.
	stallTimeout event.Time

	nodes      []*node // the registered brokers by ID, then the unregistered ones that have replicas
	byID       map[event.NodeID]*node
	partitions []partition

	records       []metadata.Record
	status        event.HealingStatus
	actions       uint64
	changesVoters bool // The quorum takes no other record until that is committed.
}

// node is a broker as one pass sees it.
type node struct {
	id     event.NodeID
	broker *metadata.Broker // nil if it is not registered
	report *report          // nil if there is none from this incarnation
	disks  []disk           // empty without a recent report
	shards []int            // where the controller chooses: those that get new replicas, all on one disk
	hung   []event.UUID     // its stores whose disk does not respond
	outage event.Time       // for how long it has been fenced or has had an offline or hung disk
	down   int              // its replicas that this affects
	behind int              // its other replicas that are not in sync
	// copies and copyBytes describe the replicas that reassignments are adding to it.
	copies    int
	copyBytes int64
	// sending and receiving are the parts of its throttles that new records of the controller's moves use up.
	sending, receiving int64

	links  [2][]link // by direction, and sorted by delay
	delays linkDelays
}

type partition struct {
	*metadata.Partition
	topic   *metadata.Topic
	load    event.PartitionLoad
	sized   bool // its leader has reported load
	hold    hold
	stalls  []stall
	changed bool // this pass has moved it or changed its leader
}

// Begin returns the next pass, or nil if a large cluster skips this one.
func (h *Healer) Begin(in Input) *Pass {
	if h.skip > 0 && !h.IsSpareReady(in.Image, in.Quorum) {
		h.skip--
		return nil
	}
	h.skip = in.Image.PartitionCount() / partitionsPerRun
	v := &Pass{Input: in, h: h, members: in.Quorum.Members(), byID: map[event.NodeID]*node{}}
	v.timeout, v.rate = v.duration(metadata.ReplacementTimeout), v.Settings.Int64(metadata.HealingRate)
	if h.status != nil {
		v.status.Actions = slices.Clone(h.status.Actions)
	}
	return v
}

// Survey finds out which brokers and replicas are lost or make no progress.
func (v *Pass) Survey(out *event.Buf) {
	v.out = out
	v.survey()
	out.Touch(len(v.partitions))
	v.trackPresence()
	v.trackStalls()
	v.trackMoves()
	v.checkPause()
	v.describeVoterRacks()
}

// ChangeVoters may change the voters through Input.Quorum. Plan then returns no records.
func (v *Pass) ChangeVoters(out *event.Buf) {
	v.out = out
	v.changesVoters = v.replaceVoter()
}

// Plan returns the records to commit.
func (v *Pass) Plan(out *event.Buf) []metadata.Record {
	v.out = out
	if v.changesVoters {
		v.keepWaits()
		return v.records
	}
	v.demoteSlowBrokers()
	v.withdrawMoves()
	v.redirectStalledMoves()
	v.replaceLostReplicas()
	v.relieveDisks()
	v.spreadReplicas()
	v.balance()
	v.describeOutages()
	v.describeStalls()
	return v.records
}

// End makes the results of the pass those of Status and Actions.
func (v *Pass) End(out *event.Buf) {
	v.out = out
	v.h.actions += v.actions
	v.publish()
}

func (v *Pass) duration(config string) event.Time {
	return event.Time(v.Settings.Int64(config)) * event.Millisecond
}

// survey lists the brokers and the partitions, and drops what is remembered about those that no longer exist.
func (v *Pass) survey() {
	h, reports := v.h, map[event.NodeID]*report{}
	for b := range v.Image.Brokers() {
		n := v.node(b.Node)
		n.broker, n.outage = b, v.Outages.of(b)
		if r := h.reports[b.Node]; r != nil && r.epoch == b.Epoch {
			reports[b.Node], n.report = r, r
		}
		if v.hasReported(n) {
			n.noteHungStores()
			for _, d := range n.report.disks {
				n.disks = append(n.disks, disk{DiskLoad: d})
			}
			n.shards = n.emptiestShards(controller.ShardChoices(v.Image, b))
		}
	}
	h.reports, v.partitions = reports, make([]partition, 0, v.Image.PartitionCount())
	for t := range v.Image.StoredTopics() {
		for meta := range t.Partitions() {
			p := partition{Partition: meta, topic: t, hold: h.holds[t.TP(meta.Number)]}
			p.load, p.sized = h.loads[p.tp()]
			for _, id := range p.Replicas {
				if n := v.node(id); v.isDown(n, &p) {
					n.down++
				} else if !slices.Contains(p.ISR, id) {
					n.behind++
				}
			}
			v.partitions = append(v.partitions, p)
		}
	}
	if len(h.loads) > len(v.partitions)+len(v.partitions)/8 {
		h.loads = map[event.TP]event.PartitionLoad{}
		for i := range v.partitions {
			if p := &v.partitions[i]; p.sized {
				h.loads[p.tp()] = p.load
			}
		}
	}
}

func (v *Pass) hasReported(n *node) bool {
	return n.report != nil && v.Now-n.report.at <= reportLifetime
}

func (v *Pass) node(id event.NodeID) *node {
	if v.byID[id] == nil {
		v.byID[id] = &node{id: id}
		v.nodes = append(v.nodes, v.byID[id])
	}
	return v.byID[id]
}

func (p *partition) tp() event.TP { return p.topic.TP(p.Number) }

// isActive reports whether n runs, and is not shutting down.
func (n *node) isActive() bool {
	return n.broker != nil && !n.broker.Fenced && !n.broker.InControlledShutdown
}

// isDown reports whether n's replica of p is on a broker that does not run, or on an offline or hung disk.
func (v *Pass) isDown(n *node, p *partition) bool {
	return n.broker == nil || n.broker.Fenced || len(n.broker.Offline) > 0 && v.Image.IsOffline(n.id, p.tp()) ||
		len(n.hung) > 0 && slices.Contains(n.hung, v.storeOf(n, p))
}

// isOverdue reports whether the outage of n, if it has one, has lasted too long. An operator who unregisters a broker
// declares that it will not return.
func (v *Pass) isOverdue(n *node) bool {
	if mutant.Enabled(mutant.HealIgnoresTimeout) {
		return true
	}
	return n.broker == nil || n.outage >= v.timeout && v.Now >= v.h.graceUntil
}

// isLost reports whether broker id's replica of p should be given up.
func (v *Pass) isLost(id event.NodeID, p *partition) bool {
	n := v.node(id)
	return v.isDown(n, p) && v.isOverdue(n) || v.isStalled(id, p)
}

// faultLimit returns how many brokers may be down at once, and how many there are. A broker that is down counts only
// while it has replicas.
func (v *Pass) faultLimit() (limit, brokers int) {
	for _, n := range v.nodes {
		if n.broker != nil && !n.broker.ControllerOnly() && (!n.broker.Fenced || n.down > 0) {
			brokers++
		}
	}
	return max(1, brokers*int(v.Settings.Int64(metadata.HealingLostPercent))/100), brokers
}

// checkPause sets the first reason, if any, for which the pass takes no new action.
func (v *Pass) checkPause() {
	newest, down := event.BaseLevel, []event.NodeID(nil)
	for _, n := range v.nodes {
		if n.broker == nil {
			continue
		}
		newest = max(newest, event.SupportedLevel(n.broker.Features))
		if n.down > 0 {
			down = append(down, n.id)
		}
	}
	limit, brokers := v.faultLimit()
	if mutant.Enabled(mutant.HealIgnoresMassLoss) {
		limit = brokers
	}
	if v.h.status == nil {
		v.inheritMassLoss(down, limit)
	}
	v.trackMassLoss(down, len(down) > limit)
	leftMs := v.Settings.Int64(metadata.HealingPausedUntil) - max(v.WallMs, 0) // 0 is no pause, even before 1970
	if mutant.Enabled(mutant.HealIgnoresMaintenance) {
		leftMs = 0
	}
	switch {
	case !v.Settings.Bool(metadata.HealingEnable):
		v.pause(PauseDisabled, "%s is false", metadata.HealingEnable)
	case v.Image.Level() < newest:
		v.pause(PauseUpgrade, "the upgrade from %s %d to %d is not finalized. Upgrade every broker, then run: "+
			"highwater cluster finalize", event.LevelFeature, v.Image.Level(), newest)
	case leftMs > 0:
		v.pause(PauseMaintenance, "maintenance continues for %s. To end it, run: highwater cluster maintenance end",
			formatSeconds(leftMs/1000))
	case len(down) > limit:
		v.out.Hit("heal/mass-loss")
		v.pause(PauseMassLoss, "%d of %d brokers are down or have a failed disk: %v. Bring them back, unregister "+
			"those that are gone for good, or raise %s", len(down), brokers, down, metadata.HealingLostPercent)
	}
}

// trackMassLoss restarts the timeout if a mass loss ends because brokers return from a long outage. The others are
// probably starting too, as when a rack gets its power back. The restart of a healthy broker delays nothing.
func (v *Pass) trackMassLoss(down []event.NodeID, tooMany bool) {
	h := v.h
	if tooMany {
		for _, id := range except(down, h.stranded) {
			if v.node(id).outage >= v.timeout {
				h.stranded = append(h.stranded, id)
			}
		}
		return
	}
	returned := func(id event.NodeID) bool { return v.byID[id] != nil && v.byID[id].isActive() }
	if slices.ContainsFunc(except(h.stranded, down), returned) {
		h.graceUntil = v.Now + v.timeout
	}
	h.stranded = nil
}

// inheritMassLoss lets a new controller continue where trackMassLoss of the previous one has stopped. Controllers
// often change just when brokers return, and the timeout must then start over all the same.
func (v *Pass) inheritMassLoss(down []event.NodeID, limit int) {
	if mutant.Enabled(mutant.HealForgetsMassLoss) {
		return
	}
	var returned []event.NodeID
	for _, c := range v.Outages.comebacks {
		if c.lasted >= v.timeout && v.Now < c.at+v.timeout {
			returned = append(returned, c.node)
		}
	}
	for _, o := range v.Outages.list { // The image of the pass may be newer than the last observation.
		if o.lasted >= v.timeout {
			returned = append(returned, o.node)
		}
	}
	returned = except(returned, down)
	if len(down)+len(returned) > limit {
		v.h.stranded = returned
	}
}

func (v *Pass) isPaused() bool { return v.status.Paused.Kind != "" }

// describeOutages adds a note for each broker that is down, unless the pass has already explained why it waits.
func (v *Pass) describeOutages() {
	for _, n := range v.nodes {
		what := "has been down"
		if len(n.hung) > 0 {
			what = "has had a disk that does not respond"
		} else if n.broker != nil && !n.broker.Fenced {
			what = "has had an offline disk"
		}
		switch {
		case n.down > 0 && !v.isOverdue(n):
			outlook := "its replicas are replaced in %s"
			if v.lacksSpareBroker(n) {
				outlook = "its replicas are due for replacement in %s, but a spare broker is missing"
			}
			v.waitFor(WaitOutage, n.id, n.down, "broker %d %s%s; "+outlook, n.id, what, formatOutage(n.outage),
				formatTime(max(v.timeout-n.outage, v.h.graceUntil-v.Now)))
		case n.down > 0 && v.isPaused():
			v.waitFor(WaitPaused, n.id, n.down, "the replicas of broker %d are lost, but self-healing is paused", n.id)
		case n.down == 0 && n.broker != nil && n.broker.Fenced && v.isOverdue(n):
			v.waitFor(WaitUnregister, n.id, 0, "broker %d is down and has no replicas. If it will not return, run: "+
				"highwater cluster unregister-broker %d", n.id, n.id)
		}
	}
}

// lacksSpareBroker reports whether a replica of n is down, and every active broker has that partition already.
func (v *Pass) lacksSpareBroker(n *node) bool {
	for i := range v.partitions {
		p := &v.partitions[i]
		isSpare := func(other *node) bool {
			return other.isActive() && !other.broker.ControllerOnly() && !slices.Contains(p.Replicas, other.id)
		}
		if slices.Contains(p.Replicas, n.id) && v.isDown(n, p) && !slices.ContainsFunc(v.nodes, isSpare) {
			return true
		}
	}
	return false
}

// byUrgency returns the indexes of the partitions that match, those with the fewest in-sync replicas first and those in
// the trash last.
func (v *Pass) byUrgency(match func(*partition) bool) (indexes []int) {
	for i := range v.partitions {
		if match(&v.partitions[i]) {
			indexes = append(indexes, i)
		}
	}
	slices.SortStableFunc(indexes, func(i, k int) int {
		p, q := &v.partitions[i], &v.partitions[k]
		return cmp.Or(cmp.Compare(min(p.topic.DeletedMs, 1), min(q.topic.DeletedMs, 1)), len(p.ISR)-len(q.ISR))
	})
	return indexes
}
