package world

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/netsim"
	"github.com/highwater-log/highwater/sim/trace"
	"github.com/highwater-log/highwater/sim/waiver"
	"github.com/highwater-log/highwater/sim/workload"
)

// Limits on simulated time and events per phase.
const (
	chaosEvents  = 60_000             // the chaos phase ends here even if clients are unfinished
	chaosTime    = 120 * event.Second // likewise
	settleTime   = 120 * event.Second // a later phase that exceeds a settle limit fails the liveness check
	settleEvents = 400_000            // as World.work counts them
)

// Options controls how a run is observed. It does not affect what happens in the run.
//
// Stable API: only Lenient, NoDigest, Pin, Probes and Trace. The rest may change in any release.
type Options struct {
	Hooks  Hooks
	Trace  io.Writer // receives one line per step; may be nil
	Probes bool      // collect coverage probes
	Pin    bool      // compute Result.Pinned
	// Companion is nil unless the plan has a mirror. Unlike the other options, it takes part in the run.
	Companion Companion
	// Operator takes part in the run too. If it is nil, the operator's lines of the plan are ignored.
	Operator Operator
	// MirrorHooks are like Hooks, for the other clusters of a plan with a mirror, by name. It may be nil.
	MirrorHooks map[string]Hooks
	// Lenient turns the violations of properties of class property.Prediction into Result.Warnings. A run without
	// such a violation is the same either way.
	Lenient bool
	// NoDigest saves the time to hash the run, unless Trace is set. Result.Digest and Result.Points are then
	// meaningless. No checker depends on them.
	NoDigest bool
	// Arena, which may be nil, holds the run's disks and buffers. The Result does not refer to it.
	Arena *disk.Arena
	// Misconfigure, if not nil, changes the configuration of each broker of an aged run, for tests of the checkers.
	// Like Companion, it takes part in the run.
	Misconfigure func(*broker.Config)
}

// World is the state of a running simulation.
type World struct {
	dials uint64 // the connections that External.Dial has opened

	plan   *fault.Plan
	hooks  Hooks
	trace  trace.Trace
	net    netsim.Config
	faults *fault.Scheduler
	pinner *fault.Pinner // nil without Options.Pin
	ties   fault.Rand

	external *External // nil if the plan supplies the clients and faults

	now    event.Time
	event  uint64 // latest event number: the logical time of histories and plans
	queue  queue
	pushed uint64

	nodes         []*node
	quorum        []event.Voter // bootstrap voters; nil in a single-node run
	peerNet       netsim.Config // the inter-broker network
	clients       []*client
	unfinished    int // see clientsDone
	phase         phase
	phaseAt       event.Time
	phaseWork     uint64     // the result of work when the limits of the phase last began
	phaseProgress int        // likewise, of clientProgress
	arrivals      uint64     // event numbers that deliveries of bytes have taken
	healedAt      event.Time // end of the chaos phase; 0 until then
	healthySince  event.Time // when all nodes became healthy in this phase; 0 if not yet
	leaderSeen    bool       // the quorum has had a leader since then
	quietSince    event.Time // start of the current catch-up period; 0 if none
	lagging       event.TP   // the partition that describeReplicaLag last described
	lastFlushed   int64      // totalFlushed at quietSince
	caughtUp      bool       // the replicas have converged since then, so any lag is that of a later write

	reserve        int64             // bytes that each store reserves for a full disk
	pausesEnd      event.Time        // end of the last pause that began in the chaos phase
	deletesData    bool              // the run may delete records, topics or replicas
	uncleanElected map[event.TP]bool // an unclean election was allowed since a disk was last replaced
	electionsDue   bool              // see startUncleanElections

	ledger     *ledger.Ledger
	recorder   recorder
	observer   event.Observer // the recorder, and then hooks.Observer
	waivers    waiver.Set
	elections  []uncleanElection
	lostCopies []lostCopies
	maxDrift   int64 // see MaxDrift

	store objectStore

	features       []feature      // in the order of allFeatures
	watchers       []eventWatcher // those of the features that are one
	featurePending string         // what a feature last reported as pending

	buf        event.Buf
	bytes      []byte      // scratch buffer for network reads
	done       event.Event // scratch event for disk completions
	free       freeLists   // shared by all heaps
	arena      *disk.Arena // may be nil
	result     Result
	failed     bool
	lenient    bool
	probesSeen map[string]bool // never iterated
}

// Run executes a plan until it completes or fails. A plan that Validate rejects violates property.InvalidPlan.
func Run(plan *fault.Plan, opt Options) *Result {
	err := Validate(plan)
	if err == nil && plan.IsMirror() && opt.Companion == nil {
		err = errors.New("the plan has two clusters: run it with package mirroring")
	}
	if err != nil {
		return &Result{Seed: plan.Header.Seed, Verdict: VerdictFail, Checker: property.InvalidPlan, Text: err.Error()}
	}
	w := newWorld(plan, opt)
	if opt.Pin {
		w.pinner = &fault.Pinner{}
	}
	w.run()
	w.finish()
	return &w.result
}

func newWorld(plan *fault.Plan, opt Options) *World {
	h := &plan.Header
	w := &World{
		plan: plan, hooks: opt.Hooks, faults: fault.NewScheduler(plan.Faults), probesSeen: map[string]bool{},
		net: netsim.Config{
			Seed: h.Seed, Delay: netsim.Delay{Min: h.Net.Min, Tail: h.Net.Tail}, Window: h.Net.Buffer,
			Split: h.Net.Split,
		},
		ties: fault.NewRand(h.Seed, fault.StreamTieBreak, 0),
	}
	w.faults.HasRole = w.hasRole
	w.faults.Leads = func(node int) bool {
		_, leads := w.Leads(node)
		return leads
	}
	w.reserve = diskReserveOf(plan)
	w.trace.Out = opt.Trace
	w.trace.Disabled = opt.NoDigest && opt.Trace == nil
	w.lenient = opt.Lenient
	w.arena = opt.Arena
	w.buf.Probing = opt.Probes || w.faults.NeedsProbes
	w.result = Result{Seed: h.Seed, Label: h.Label, Verdict: VerdictOK}
	// A plan without operations belongs to an External, which runs for too long to keep the history of its disks.
	// A large cluster writes too much for that, and removes no replica.
	w.deletesData = plan.DeletesData() || h.Replicated() && len(plan.Ops) > 0 && h.Large == nil
	w.deletesData = w.deletesData && h.Aged == nil // An aged run is too long, and deletes no batch in flight.
	w.uncleanElected, w.electionsDue = map[event.TP]bool{}, true
	w.features = newFeatures(h)
	if h.Aged != nil {
		w.features = []feature{&policyFeature{}, &agedFeature{misconfigure: opt.Misconfigure}}
	}
	if opt.Operator != nil {
		w.features = slices.Insert(w.features, 0, feature(&operatorFeature{operator: opt.Operator}))
	}
	if opt.Companion != nil {
		w.features = append(w.features, &companionFeature{companion: opt.Companion})
	}
	for _, f := range w.features {
		if watcher, ok := f.(eventWatcher); ok {
			w.watchers = append(w.watchers, watcher)
		}
	}
	w.recorder.w = w
	w.ledger = ledger.New(h.NodeCount(), kafka.NewCodec(kafka.Limits{}), &w.recorder)
	w.observer = chainObservers(&w.recorder, opt.Hooks.Observer)
	w.createNodes()
	ops := make([][]fault.Op, len(h.Clients))
	for _, op := range plan.Ops {
		if !op.Operator {
			ops[op.Client] = append(ops[op.Client], op)
		}
	}
	for id := range h.Clients {
		w.addClient(workload.New(id, h, ops[id]), id)
	}
	return w
}

// Now returns the simulated time.
func (w *World) Now() event.Time { return w.now }

// Event returns the latest event number.
func (w *World) Event() uint64 { return w.event }

// Acks returns the number of batches that the brokers have acknowledged.
func (w *World) Acks() int { return w.faults.Acks() }

// Plan returns the plan being run.
func (w *World) Plan() *fault.Plan { return w.plan }

// Disk returns a node's disk. The caller may read or clone it but must not modify it.
func (w *World) Disk(node int) *disk.Disk { return w.nodes[node].disk }

// DiskOwner returns the node whose disk the given one has now. That is another node after a swap.
func (w *World) DiskOwner(node int) int { return cmp.Or(w.nodes[node].swapped, w.nodes[node]).id }

// MaxDrift returns the highest rate at which a monotonic clock has run fast so far, in parts per million.
func (w *World) MaxDrift() int64 { return w.maxDrift }

// trueWallMs returns the correct wall time in Unix milliseconds.
func (w *World) trueWallMs() int64 { return w.plan.Header.WallMs + int64(w.now/event.Millisecond) }

// Fail ends the run with a violation of the named property, which text describes. Only the first failure is kept.
// In a lenient run, a violated prediction is a warning instead, so its checker must be able to continue.
func (w *World) Fail(name property.Name, text string) {
	if w.failed {
		return
	}
	if w.lenient && name.Describe().Class == property.Prediction {
		w.warn(name, text)
		return
	}
	w.failed = true
	w.result.Verdict = VerdictFail
	w.result.Checker = name
	w.result.Text = w.nameTopics(text)
	w.result.Event = w.event
}

// Failf is Fail with a formatted description.
func (w *World) Failf(name property.Name, format string, args ...any) {
	w.Fail(name, fmt.Sprintf(format, args...))
}

// run executes all phases. A panic, whether a failed assertion or an ordinary bug, becomes a failed verdict.
func (w *World) run() {
	defer w.closeClients()
	defer func() { w.failOnPanic(recover()) }()
	for _, n := range w.nodes {
		n.boot()
	}
	for id := range w.clients {
		w.tickClient(id)
	}
	for w.phase != phaseEnd && !w.failed {
		if w.queue.len() == 0 {
			before := w.phase
			w.advancePhase()
			if w.phase != before {
				continue // the phase was complete
			}
			w.Failf(property.Liveness, "deadlock: work is unfinished but no event is scheduled in phase %s: %s",
				w.phase, w.describePending())
			return
		}
		handled := w.dispatchNext()
		if handled != dueIO && handled != dueTick && handled != dueMessage { // These only fill a worker's inbox.
			w.advancePhase()
		}
	}
}

// failOnPanic fails the run if recovered, a result of recover, is not nil.
func (w *World) failOnPanic(recovered any) {
	switch r := recovered.(type) {
	case nil:
	case invariant.Violation:
		number, _, _ := strings.Cut(r.Text, ":")
		w.Fail(property.Assertion(number), r.Text)
	default:
		w.Fail(property.Panic, DescribePanic(r))
	}
}

// dispatchNext advances the clock to the earliest scheduled item, handles it and returns its kind.
func (w *World) dispatchNext() kind {
	var x item
	w.queue.pop(&x)
	w.now = max(w.now, x.at)
	w.event++
	w.dispatch(&x)
	return x.kind
}

// schedule adds x to the event queue.
func (w *World) schedule(x item) {
	w.pushed++
	x.id = w.pushed
	x.tie = w.ties.At(w.pushed)
	w.queue.push(&x)
}

func (w *World) dispatch(x *item) {
	switch x.kind {
	case dueClient:
		w.onClientTimer(int(x.a), x.at)
	case dueDial:
		w.onDialArrived(int(x.a), x.b, x.node)
	case dueDialDone:
		w.onDialDone(int(x.a), x.b, x.node, x.link)
	case dueArrival:
		w.onArrival(x.link, netsim.Direction(x.a), x.at)
	case dueTransmit:
		w.onTransmit(x.link, x.at)
	case dueIO:
		x.node.completeIO(x.a, event.IOID(x.b))
	case dueTick, dueTurn, dueMessage, dueTask:
		if x.node.up && x.node.halted == 0 && uint64(x.node.incarnation) == x.a {
			w.dispatchWorker(x)
		}
	case dueObjectEffect, dueObjectResult:
		x.node.dispatchObject(x)
	case dueGate:
		x.link.gate.onWake()
	case dueSweep:
		if x.node.listening() && uint64(x.node.incarnation) == x.a {
			x.node.budgets.sweep()
		}
	case dueFreeSpace:
		x.node.restoreCapacity()
	case dueRestart:
		if x.node.up && uint64(x.node.incarnation) == x.a {
			x.node.requestStop(&fault.Fault{For: 50 * event.Millisecond})
		}
	case dueResume:
		if x.node.up && x.node.halted == 0 && uint64(x.node.incarnation) == x.a {
			x.node.resume()
		}
	case dueBoot:
		if !x.node.up && uint64(x.node.incarnation) == x.a && w.phase != phaseEnd {
			x.node.boot()
		}
	case duePeerDial, duePeerDialDone, duePeerTick, duePeerTimeout:
		if x.node.up && x.node.halted == 0 && uint64(x.node.incarnation) == x.a {
			x.node.dispatchPeer(x)
		}
	}
}

func (w *World) dispatchWorker(x *item) {
	if x.kind == dueTick || x.kind == dueTurn {
		if c := x.node.workers[x.b]; w.now < c.pausedUntil {
			w.postpone(c, x)
			return
		}
	}
	switch x.kind {
	case dueTick:
		x.node.workers[x.b].onTick(x.at)
	case dueTurn:
		x.node.workers[x.b].runTurn()
	case dueTask:
		x.node.workers[x.b].completeTask()
	case dueMessage:
		x.node.deliverMessage(x.b>>8, x.b&0xff)
	}
}

func (w *World) finish() {
	r := &w.result
	for _, c := range w.clients {
		c.attributeResponses()
		r.History = append(r.History, c.History()...)
		if err := c.Err(); err != nil {
			w.Fail(property.Protocol, err.Error())
		}
	}
	for _, op := range r.History {
		if op.Acked() || op.Commit != 0 && op.Outcome == history.OK {
			r.Acked++
		}
		switch {
		case op.Commit != 0 && op.Outcome == history.OK:
			w.hit("world/transaction-committed")
		case op.Kind == history.Fetch && !op.Final && len(op.Records) > 0:
			w.hit("world/records-fetched")
		}
	}
	r.Stale = append(r.Stale, w.faults.Stale()...)
	r.Faults = len(w.plan.Faults) - len(r.Stale)
	if w.hooks.OnEnd != nil && !w.failed {
		w.hooks.OnEnd(w, r)
	}
	for kind, n := range w.waivers.Counts() {
		count(&r.Excused, kind, n)
	}
	if w.pinner != nil {
		r.Pinned = w.pinnedPlan()
	}
	w.trace.Close()
	r.Digest, r.Points, r.Events, r.Simulated = w.trace.Digest(), w.trace.Checkpoints(), w.event, w.now
}

// recordCost tracks the highest step cost for each event kind.
func (w *World) recordCost(ev *event.Event) {
	for len(w.result.Costs) <= int(ev.Kind) {
		w.result.Costs = append(w.result.Costs, 0)
	}
	w.result.Costs[ev.Kind] = max(w.result.Costs[ev.Kind], w.buf.Cost())
}

// collectProbes records the probes that the last step hit.
func (w *World) collectProbes() {
	for _, name := range w.buf.Probes() {
		w.hit(name)
	}
}

// Hit records a probe on behalf of a checker.
func (w *World) Hit(name string) { w.hit(name) }

// hit records a simulator probe, as event.Buf.Hit does for the core.
func (w *World) hit(name string) {
	if w.buf.Probing && !w.probesSeen[name] {
		w.probesSeen[name] = true
		w.result.Probes = append(w.result.Probes, name)
	}
}

// SortHistory sorts operations by invocation, the order used in history files.
func SortHistory(ops []*history.Op) {
	slices.SortStableFunc(ops, func(a, b *history.Op) int {
		switch {
		case a.Invoke < b.Invoke:
			return -1
		case a.Invoke > b.Invoke:
			return 1
		}
		return a.Client - b.Client
	})
}
