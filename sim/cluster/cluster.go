package cluster

import (
	"cmp"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/netsim"
	"github.com/highwater-log/highwater/sim/trace"
	"github.com/highwater-log/highwater/sim/waiver"
)

// Cluster is a set of simulated hosts on one clock. It is deterministic given the calls made, and not safe for
// concurrent use.
type Cluster struct {
	cfg   Config
	hooks Hooks
	trace trace.Trace
	ties  fault.Rand

	now      event.Time
	event    uint64 // latest event number: the logical time of histories and faults
	arrivals uint64 // event numbers that deliveries of bytes have taken
	queue    queue
	pushed   uint64

	nodes     []*node
	quorum    []event.Voter // bootstrap voters; nil with a single node
	net       netsim.Config // between clients and brokers
	peerNet   netsim.Config // between brokers
	store     objectStore
	converter converter
	conns     []*Conn
	dials     uint64
	copy      *diskCopy // nil unless one runs

	phase      Phase
	faultsEnd  event.Time // see FaultsEnd
	inFlight   int        // items of the queue that are work
	idleTime   event.Time // see IdleTime
	hasLasting bool       // Some fault lasts until the heal phase.
	injections int        // calls of Inject
	maxDrift   int64      // see MaxDrift

	healthySince event.Time // when CheckElection has first found all nodes healthy in this phase, or 0
	leaderSeen   bool       // the quorum has had a leader since then
	quietSince   event.Time // when Converged first found only the replicas lagging; 0 if it has not
	catchUp      Goal       // of those replicas
	lagging      event.TP   // the partition that describeReplicaLag last described

	ledger         *ledger.Ledger
	recorder       recorder
	observer       futureFilter // passes a step to the recorder, and then to hooks.Observer
	waivers        waiver.Set
	elections      []uncleanElection
	uncleanElected map[event.TP]bool // an unclean election was allowed since a disk was last replaced
	electionsDue   bool              // see ChooseUncleanLeaders
	lostCopies     []lostCopies
	restoring      *node // see isRestoring

	outcome    Outcome
	probesSeen map[string]bool // never iterated
	panicked   bool

	buf   event.Buf
	bytes []byte           // scratch buffer for network reads
	done  event.Event      // scratch event for disk completions
	point fault.Occurrence // scratch argument of Hooks.OnPoint
	free  freeLists        // shared by all heaps
}

// New returns a cluster whose nodes are down and have empty disks.
func New(cfg Config) *Cluster {
	cl := &Cluster{
		cfg: cfg, ties: fault.NewRand(cfg.Seed, fault.StreamTieBreak, 0), net: networkOf(cfg.Seed, cfg.Net),
		peerNet: networkOf(cfg.Seed, cfg.PeerNet), probesSeen: map[string]bool{},
		uncleanElected: map[event.TP]bool{}, electionsDue: true,
		outcome: Outcome{Checks: map[property.Name]*Check{}},
	}
	cl.trace.Out = cfg.Trace
	cl.trace.Disabled = cfg.NoDigest && cfg.Trace == nil
	cl.trace.SkipPayloads = cfg.SkipPayloads
	cl.buf.Probing = cfg.Probes
	cl.recorder.cl = cl
	cl.observer.observerList = observerList{&cl.recorder}
	var codec *kafka.Codec
	if cfg.RecordTimestamps {
		codec = kafka.NewCodec(kafka.Limits{})
	}
	cl.ledger = ledger.New(len(cfg.Nodes), codec, &cl.recorder)
	cl.createNodes()
	return cl
}

func networkOf(seed uint64, t fault.NetTime) netsim.Config {
	return netsim.Config{Seed: seed, Delay: netsim.Delay{Min: t.Min, Tail: t.Tail}, Window: t.Buffer, Split: t.Split}
}

// Attach adds hooks after the earlier ones. The caller must do so before the first boot.
func (cl *Cluster) Attach(all ...Hooks) {
	cl.hooks = Combine(append([]Hooks{cl.hooks}, all...)...)
	cl.observer.observerList = *chainObservers(&observerList{&cl.recorder}, cl.hooks.Observer).(*observerList)
}

// NodeCount returns the number of brokers and dedicated controllers. Their IDs count from 0.
func (cl *Cluster) NodeCount() int { return len(cl.nodes) }

// BrokerCount returns the number of nodes that host partitions and serve clients. They have the lowest IDs.
func (cl *Cluster) BrokerCount() (brokers int) {
	for _, n := range cl.nodes {
		if !n.cfg.Dedicated {
			brokers++
		}
	}
	return brokers
}

// Seed returns the seed from which the cluster derives every random value.
func (cl *Cluster) Seed() uint64 { return cl.cfg.Seed }

// Now returns the simulated time.
func (cl *Cluster) Now() event.Time { return cl.now }

// Event returns the latest event number.
func (cl *Cluster) Event() uint64 { return cl.event }

// ReserveEvents takes the next n event numbers, for what the caller does within the current event.
func (cl *Cluster) ReserveEvents(n uint64) { cl.event += n }

// Disk returns a node's disk. The caller may read or clone it but must not modify it.
func (cl *Cluster) Disk(node int) *disk.Disk { return cl.nodes[node].disk }

// DiskOwner returns the node whose disk the given one has now. That is another node after a swap.
func (cl *Cluster) DiskOwner(node int) int { return cmp.Or(cl.nodes[node].swapped, cl.nodes[node]).id }

// MaxDrift returns the highest rate at which a monotonic clock has run fast so far, in parts per million.
func (cl *Cluster) MaxDrift() int64 { return cl.maxDrift }

// OnFastestClock returns the most that any monotonic clock can have advanced in the true time d, rounded up.
func (cl *Cluster) OnFastestClock(d event.Time) event.Time {
	return d + (d+999_999)/1_000_000*event.Time(cl.maxDrift)
}

// WallMs returns the correct wall time in Unix milliseconds.
func (cl *Cluster) WallMs() int64 { return cl.cfg.WallMs + int64(cl.now/event.Millisecond) }

// SetWall sets the correct wall time, in Unix milliseconds. The clocks of the nodes keep their errors.
func (cl *Cluster) SetWall(ms int64) { cl.cfg.WallMs += ms - cl.WallMs() }

// Work returns the number of events so far, without the arrivals of bytes. A network that splits messages and has a
// small window needs up to one arrival for each byte, however well the brokers behave.
func (cl *Cluster) Work() uint64 { return cl.event - cl.arrivals }

// Note adds a line about a node to the trace, and its action and value to the digest. detail may be nil.
func (cl *Cluster) Note(node int, action string, value uint64, detail func() string) {
	cl.trace.Note(cl.event, cl.now, node, cl.nodes[node].incarnation, action, value, 0, detail)
}

// Next returns the time of the next scheduled event, or event.Never.
func (cl *Cluster) Next() event.Time {
	if cl.panicked || cl.queue.len() == 0 {
		return event.Never
	}
	return cl.queue.nextTime()
}

// Step advances the clock to the next event, which must exist, and handles it. It returns false if the event has only
// filled the inbox of a worker. The caller must pass a panic to FailOnPanic.
func (cl *Cluster) Step() (visible bool) {
	var x item
	cl.queue.pop(&x)
	if cl.inFlight == 0 && x.at > cl.now {
		cl.noteIdle(x.at - cl.now)
	} else if x.kind.isWork() {
		cl.inFlight--
	}
	cl.now = max(cl.now, x.at)
	cl.event++
	cl.dispatch(&x)
	return x.kind != dueIO && x.kind != dueTick && x.kind != dueMessage
}

// AdvanceTo runs the cluster until time t. A panic fails the cluster, which then has no more events.
func (cl *Cluster) AdvanceTo(t event.Time) {
	defer cl.stopOnPanic()
	for cl.Next() <= t {
		cl.Step()
	}
	cl.now = max(cl.now, t)
}

func (cl *Cluster) stopOnPanic() {
	if r := recover(); r != nil {
		cl.FailOnPanic(r)
		cl.panicked = true
		cl.CloseConns()
	}
}

// Schedule adds an event at the given time, which calls run with that time. If run is nil, the event only advances the
// clock.
func (cl *Cluster) Schedule(at event.Time, run func(at event.Time)) {
	cl.schedule(item{at: at, kind: dueTimer, run: run})
}

// schedule adds x to the event queue.
func (cl *Cluster) schedule(x item) {
	if x.kind.isWork() {
		cl.inFlight++
	}
	cl.pushed++
	x.id = cl.pushed
	x.tie = cl.ties.At(cl.pushed)
	cl.queue.push(&x)
}

func (cl *Cluster) dispatch(x *item) {
	switch x.kind {
	case dueTimer:
		if x.run != nil {
			x.run(x.at)
		}
	case dueArrival:
		cl.onArrival(x.link, netsim.Direction(x.a), x.at)
	case dueTransmit:
		cl.onTransmit(x.link, x.at)
	case dueIO:
		x.node.completeIO(x.a, event.IOID(x.b))
	case dueTick, dueTurn, dueMessage, dueTask:
		if x.node.up && x.node.halted == 0 && uint64(x.node.incarnation) == x.a {
			cl.dispatchWorker(x)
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
			x.node.requestStop(50 * event.Millisecond)
		}
	case dueResume:
		if x.node.up && x.node.halted == 0 && uint64(x.node.incarnation) == x.a {
			x.node.resume()
		}
	case dueBoot:
		if !x.node.up && uint64(x.node.incarnation) == x.a && cl.phase != PhaseEnd {
			x.node.boot()
		}
	case duePeerDial, duePeerDialDone, duePeerTick, duePeerTimeout:
		if x.node.up && x.node.halted == 0 && uint64(x.node.incarnation) == x.a {
			x.node.dispatchPeer(x)
		}
	}
}

func (cl *Cluster) dispatchWorker(x *item) {
	if x.kind == dueTick || x.kind == dueTurn {
		if w := x.node.workers[x.b]; cl.now < w.pausedUntil {
			cl.postpone(w, x)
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
