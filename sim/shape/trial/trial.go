package trial

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/server/clusterfile"
	"github.com/highwater-log/highwater/sim/check/external"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/shape"
	"github.com/highwater-log/highwater/sim/shape/analysis"
)

// Result is the outcome of one seed. At most one of Invalid, Unknown and Bug is set, and Effects is then incomplete.
type Result struct {
	Seed    uint64
	Invalid string // why the brokers have rejected the cluster
	Unknown string // why the run shows nothing
	Bug     *Bug
	Effects []Effect
}

// Bug is a violation by Highwater, whatever the configuration.
type Bug struct {
	Property property.Name `json:"property,omitempty"`
	Text     string        `json:"text"`
	Timeline []Entry       `json:"timeline,omitempty"`
}

// Effect is what one canary has observed.
type Effect struct {
	Class     analysis.Class // for which the canary stands
	Observed  analysis.Class // with the replicas and min.insync.replicas of the simulated brokers, and its own acks
	Partition string         // the observed one, as TOPIC-NUMBER
	Acked     int
	Lost      int           // acknowledged writes that cannot be read after the repair
	Stall     time.Duration // the longest wait for a commit
	Lasting   bool          // The stall did not end while the failure lasted.
	Timeline  []Entry
}

// Entry is a line of a timeline.
type Entry struct {
	At    float64 `json:"at_s"` // simulated seconds since the failure began
	Text  string  `json:"text"`
	Fault bool    `json:"fault,omitempty"` // It is a part of the failure or its repair.
}

// trial is a run in progress.
type trial struct {
	plan     *Plan
	file     *clusterfile.File // of the plan
	c        *analysis.Case    // likewise
	rand     *rand.Source
	cluster  *cluster.Cluster
	canaries []*canary
	quorum   quorumCanary
	cutOff   []int  // the nodes that a split separates from the others
	lagging  []int  // the nodes that are down until the failure, so that their replicas lag
	silent   []bool // by node: it has no power, so a client's connection times out

	began      event.Time // when the failure began
	timeline   []Entry    // what concerns all partitions
	controller int
	image      *metadata.Image // the newest that any broker has had
	halted     bool            // No repair follows the failure.
	unknown    string
}

// Times of a run.
const (
	wallMs       = 1_700_000_000_000
	pollInterval = 20 * event.Millisecond // the resolution of measurements
	// recoveryLimit is how long a run waits for a cluster without a failure to serve all canaries.
	recoveryLimit = 120 * event.Second
)

func newTrial(p *Plan) *trial {
	return &trial{
		plan: p, file: &p.File, c: &p.Case, rand: rand.New(p.Seed), silent: make([]bool, len(p.File.Nodes)),
		controller: -1,
	}
}

// Run simulates a plan.
func Run(p *Plan) *Result {
	t, r := newTrial(p), &Result{Seed: p.Seed}
	err := t.start()
	if err == nil && t.awaitHealth("before the failure") {
		t.runFor(t.between(0, event.Second))
		t.fail()
		if t.isRunning() && (t.halted || t.awaitHealth("after the repair")) {
			r.Effects = t.collect()
		}
	}
	switch name, text := t.cluster.Failure(); {
	case name == property.InvalidPlan:
		r.Invalid = text
	case name != "":
		r.Bug = &Bug{Property: name, Text: text + t.numbering(), Timeline: t.timeline}
	case err != nil:
		r.Invalid = err.Error()
	case t.unknown != "":
		r.Unknown = t.unknown
	default:
		r.Bug = p.compare(r.Effects)
	}
	return r
}

// numbering explains the node IDs in the messages of the checkers.
func (t *trial) numbering() string {
	var ids []int32
	for _, n := range t.file.Nodes {
		ids = append(ids, n.ID)
	}
	return fmt.Sprintf(" (the simulator numbers the nodes %v from 0)", ids)
}

// start boots the cluster, creates its topics and chooses the canaries.
func (t *trial) start() error {
	var configs []event.ConfigEntry
	for _, name := range analysis.CoordinatorTopics {
		key := metadata.TopicConfigPrefix(name) + metadata.SuffixPartitions
		configs = append(configs, event.ConfigEntry{Key: key, Value: strconv.Itoa(t.plan.spreadPartitions())})
	}
	cfg := cluster.Production(t.plan.Seed, wallMs, make([]string, len(t.file.Nodes)), configs)
	production := cfg.Broker
	cfg.Broker = func(s cluster.Start) broker.Config {
		c := production(s)
		// The static values stay, so that the brokers decide whether the stored ones replace them.
		c.Configs = slices.Concat(c.Configs, t.file.Nodes[s.Node].Core)
		c.SetScrub(0, broker.ScrubRate) // No failure corrupts a disk.
		return c
	}
	shape.Apply(&cfg, t.file)
	t.cluster = cluster.New(cfg)
	t.cluster.Attach(external.New(event.Never).Hooks())
	t.cluster.Launch()
	if !t.isRunning() {
		return nil
	}
	if err := shape.StoreConfigs(t.cluster, t.file); err != nil {
		return fmt.Errorf("set dynamic_configs: %w", err)
	}
	if err := shape.CreateTopics(t.cluster, t.file); err != nil {
		return err
	}
	t.createCoordinatorTopics()
	for i := 0; i < len(t.plan.Targets) && t.isRunning(); i++ {
		t.chooseCanaries(&t.plan.Targets[i])
	}
	return nil
}

func (t *trial) isRunning() bool {
	name, _ := t.cluster.Failure()
	return name == "" && t.unknown == ""
}

func (t *trial) between(lo, hi event.Time) event.Time {
	return lo + event.Time(t.rand.Uint64N(uint64(hi-lo)))
}

// runUntil runs the cluster and the canaries until done returns true, and reports whether it did so within limit.
func (t *trial) runUntil(limit event.Time, done func() bool) bool {
	for end := t.cluster.Now() + limit; t.isRunning(); {
		t.observe()
		for _, p := range t.canaries {
			p.poll()
		}
		if done() {
			return true
		}
		if t.cluster.Now() >= end {
			break
		}
		t.cluster.AdvanceTo(min(end, t.cluster.Now()+pollInterval))
	}
	return false
}

func (t *trial) runFor(d event.Time) { t.runUntil(d, func() bool { return false }) }

// awaitHealth waits until all replicas are in sync, and each canary has succeeded again or has no leader to wait for.
func (t *trial) awaitHealth(when string) bool {
	since := t.cluster.Now()
	failing := func(p *canary) bool {
		return p.ackedAt <= since && (t.began == 0 || p.partition().Leader != metadata.NoLeader)
	}
	healthy := t.runUntil(recoveryLimit, func() bool {
		return !slices.ContainsFunc(t.canaries, failing) && t.cluster.Converged()
	})
	if !healthy && t.isRunning() {
		what := "the replicas were not in sync"
		if i := slices.IndexFunc(t.canaries, failing); i >= 0 {
			what = fmt.Sprintf("%s acknowledged nothing (%s)", t.canaries[i].name, t.canaries[i].lastError)
		}
		t.unknown = fmt.Sprintf("%s within %s %s", what, time.Duration(recoveryLimit), when)
	}
	return healthy
}

func (t *trial) entry(format string, args ...any) Entry {
	ms := (t.cluster.Now() - t.began) / event.Millisecond
	return Entry{At: float64(ms) / 1000, Text: fmt.Sprintf(format, args...)}
}

// noteFault adds an action of the failure or its repair to the timeline.
func (t *trial) noteFault(format string, args ...any) {
	t.began = cmp.Or(t.began, t.cluster.Now())
	e := t.entry(format, args...)
	e.Fault = true
	t.timeline = append(t.timeline, e)
}

// observe notes changes of the controller, and of the leaders and in-sync replicas of the observed partitions.
func (t *trial) observe() {
	controller, newest := -1, int32(-1)
	for node := range t.file.Nodes {
		if epoch, leads := t.cluster.Leads(node); leads && epoch > newest {
			controller, newest = node, epoch
		}
	}
	switch {
	case controller == t.controller || t.began == 0:
	case controller < 0:
		t.timeline = append(t.timeline, t.entry("no controller is active"))
	default:
		t.timeline = append(t.timeline, t.entry("%s is the active controller", analysis.NameNodes(t.file, controller)))
	}
	t.controller = controller
	t.observeQuorum()
	known := t.image
	for node := range t.file.Brokers() { // No client can ask a dedicated controller, which may be cut off.
		im := t.cluster.Image(node)
		if im != nil && (t.image == nil || im.Offset() > t.image.Offset()) {
			t.image = im
		}
	}
	if t.image != known {
		for _, p := range t.canaries {
			p.observe()
		}
	}
}
