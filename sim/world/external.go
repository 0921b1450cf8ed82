package world

import (
	"cmp"
	"io"
	"slices"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/coretest/brokertest"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/compact"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
)

// ExternalConfig configures an External.
type ExternalConfig struct {
	// Header, if not nil, gives the cluster the topology, limits and timeouts of a plan, in place of Seed, Addrs and
	// Configs.
	Header  *fault.Header
	Seed    uint64
	WallMs  int64               // roughly the time that SetWall will set, in Unix milliseconds
	Addrs   []string            // advertised HOST:PORT of each node
	Configs []event.ConfigEntry // static broker configs
	Shape   *Shape              // nil for brokers that all vote and have one disk
	Hooks   Hooks
	Trace   io.Writer // as in Options
	Probes  bool      // likewise
	Lenient bool      // likewise
	// Benchmark, which needs Header, returns the sizes and timeouts of a broker that starts. The world then measures
	// brokers under a load of empty records: its disks are sparse, and it has no digest and no check of durability.
	Benchmark func(seed uint64) broker.Config
	// CallMirror executes a request of a mirror. It must call respond once, at any later time.
	CallMirror func(call *event.MirrorCall, respond func(*event.MirrorResult))
}

// External is a world whose caller supplies the clock, the clients and the faults. By default its brokers have
// production limits and timeouts. It is deterministic given the calls made, and not safe for concurrent use.
type External struct {
	*World
	cfg      ExternalConfig
	conns    []*Conn
	minISR   map[event.TP]int // see lowestMinISR; never iterated
	keys     map[string]bool  // see KeyUsed; never iterated
	topics   map[string]int32 // see HadPartition; never iterated
	scanned  int64            // metadata offset at the last update of topics
	panicked bool
}

// externalIndexInterval is the production value of store.Config.IndexInterval.
const externalIndexInterval = 4096

// NewExternal boots a cluster and runs it until all nodes are ready. Failure reports whether that succeeded.
func NewExternal(cfg ExternalConfig) *External {
	const us = event.Microsecond
	network := fault.NetTime{Min: 100 * us, Tail: 100 * us, Buffer: connBuffer}
	plan := &fault.Plan{Header: fault.Header{
		Seed: cfg.Seed, Label: fault.LabelSurvive, Nodes: len(cfg.Addrs), Turn: 64, Net: network, PeerNet: network,
		WallMs: max(0, cfg.WallMs-int64(settleTime/event.Millisecond)), // so that SetWall moves the clock forward
		Disk:   fault.DiskTime{Read: 50 * us, Write: 50 * us, Flush: 300 * us, TailRatio: 50},
		Store:  fault.Store{IndexInterval: externalIndexInterval},
		Topics: []fault.Topic{{Replicas: int16(len(cfg.Addrs))}}, // stands for the topics that clients create
	}}
	if cfg.Header != nil {
		wallMs := plan.Header.WallMs
		plan.Header = *cfg.Header
		plan.Header.WallMs = wallMs
	}
	if cfg.Shape != nil {
		cfg.Shape.describe(&plan.Header)
	}
	x := &External{
		World: newWorld(plan, Options{Hooks: cfg.Hooks, Trace: cfg.Trace, Probes: cfg.Probes, Lenient: cfg.Lenient}),
		cfg:   cfg, minISR: map[event.TP]int{}, keys: map[string]bool{}, topics: map[string]int32{},
	}
	x.external = x
	x.trace.SkipPayloads = x.servesApplications()
	x.ledger = ledger.New(len(x.nodes), nil, &x.recorder) // no checker needs the timestamps of every record
	x.hooks = x.hooks.Then(Hooks{
		OnEvent: func(_ *World, _ int, ev *event.Event) { x.noteKeys(ev.Body) }, OnStepped: x.noteTopics,
	})
	x.electionsDue = false
	if x.isBenchmark() {
		x.trace.Disabled = cfg.Trace == nil
		for _, n := range x.nodes {
			n.disk.SetSparse()
		}
	}
	for node := range x.nodes {
		x.Boot(node)
	}
	x.Converge()
	return x
}

// IsExternal reports whether w belongs to an External. Its plan then says nothing about topics, requests or faults.
func (w *World) IsExternal() bool { return w.external != nil }

// servesApplications reports whether w tests applications rather than brokers. It then avoids work that no client sees.
func (w *World) servesApplications() bool { return w.external != nil && w.external.cfg.Header == nil }

// A worker that serves applications and has been idle for idleAfter rounds its timers up to a multiple of idleGrid, as
// an operating system does to save power. Its long polls and heartbeats then share their steps, which halves the cost
// of idle time.
const (
	idleAfter = 50 * event.Millisecond
	idleGrid  = 100 * event.Millisecond
)

// idleTickAt rounds the time of a tick up. Each node has its own phase, so that elections are not tied.
func (n *node) idleTickAt(at event.Time) event.Time {
	phase := idleGrid * event.Time(n.id) / event.Time(len(n.w.nodes))
	return (at-phase+idleGrid-1)/idleGrid*idleGrid + phase
}

// brokerConfig returns the production configuration with small journals, which are quick to format and recover.
func (x *External) brokerConfig(n *node, seed uint64) broker.Config {
	c := broker.Production(rand.New(seed))
	host, port := event.HostPort(x.cfg.Addrs[n.id])
	c.Node, c.Endpoints = event.NodeID(n.id), []event.Endpoint{{Name: "PLAINTEXT", Host: host, Port: port}}
	if x.quorum != nil {
		c.Quorum, c.Address = x.quorum, n.peerAddress()
	}
	if len(x.nodes) >= 3 {
		c.Replicas = 3
	}
	c.Configs, c.NewOffsetResolver = x.cfg.Configs, api.NewOffsetResolver
	c.NewCodec = func() compact.Codec { return kafka.NewRecompressor() }
	c.NewConverter = n.w.newConverter
	c.SetShards(n.shards(), rand.New(rand.Mix2(seed, rand.Label("shards"))))
	for _, s := range append(pointersTo(c.Shards), &c.Metadata) {
		s.MaxFrame, s.ChunkSize, s.MaxChunks, s.Reserve = 256<<10, 256<<10, 8, 128<<10
		s.WriteBehind, s.TailBytes = 16<<10, 4<<20
		s.SealAfter = event.Second // saves a write after each append; only the deletion of records waits for it
		s.IndexInterval, s.Alloc = externalIndexInterval, n.heap.alloc
	}
	brokertest.AllowAnyTimestamps(&c)
	c.SetDiskReserve(0)
	c.SetScrub(5*event.Second, scrubRate)
	c.Metadata.ScrubPeriod = 0 // no fault damages it
	if x.cfg.Shape != nil {
		x.cfg.Shape.configure(n, &c)
	}
	return c
}

// SetWall sets the wall clocks, in Unix milliseconds.
func (x *External) SetWall(ms int64) { x.plan.Header.WallMs += ms - x.trueWallMs() }

// Failure returns the first failure, as passed to Fail, or empty strings. Unless it was a panic, the world keeps
// running, so that clients can finish.
func (x *External) Failure() (checker property.Name, text string) {
	return x.result.Checker, x.result.Text
}

// AddTo ends the trace, and adds the world's digest, events, step costs, warnings and probes to r.
func (x *External) AddTo(r *Result) {
	x.trace.Close()
	r.Digest, r.Events = rand.Mix2(r.Digest, x.trace.Digest()), r.Events+x.event
	for kind, cost := range x.result.Costs {
		if kind == len(r.Costs) {
			r.Costs = append(r.Costs, 0)
		}
		r.Costs[kind] = max(r.Costs[kind], cost)
	}
	for _, warning := range x.result.Warnings {
		if !slices.ContainsFunc(r.Warnings, func(old Warning) bool { return old.Checker == warning.Checker }) {
			r.Warnings = append(r.Warnings, warning)
		}
	}
	for _, name := range x.result.Probes {
		if !slices.Contains(r.Probes, name) {
			r.Probes = append(r.Probes, name)
		}
	}
}

// Next returns the time of the next scheduled event, or event.Never.
func (x *External) Next() event.Time {
	if x.panicked || x.queue.len() == 0 {
		return event.Never
	}
	return x.queue.nextTime()
}

// AdvanceTo runs the world until time t.
func (x *External) AdvanceTo(t event.Time) {
	defer x.stopOnPanic()
	for x.Next() <= t {
		x.dispatchNext()
	}
	x.now = max(x.now, t)
}

func (x *External) stopOnPanic() {
	if r := recover(); r != nil {
		x.failOnPanic(r)
		x.panicked = true
		x.closeConns(func(*Conn) bool { return true })
	}
}

// RunUntil runs the world until done, which it calls about once per busy millisecond, returns true. It reports whether
// that happened without a failure. goal describes the condition, for the failure if it takes too long.
func (x *External) RunUntil(goal string, done func() bool) bool {
	defer x.stopOnPanic()
	for limit := x.now + 3*settleTime; !x.failed && !done(); {
		if x.now >= limit {
			x.Failf(property.Liveness, "timed out waiting for %s: %s", goal, x.describePending())
		}
		x.AdvanceTo(min(x.Next(), limit) + event.Millisecond)
	}
	return !x.failed
}

// Converge runs the world until all nodes serve and all replicas have caught up.
func (x *External) Converge() { x.RunUntil("the cluster to converge", x.checkConverged) }

// Converged reports whether Converge would return at once. It fails the run if replication makes no progress.
func (x *External) Converged() bool { return x.checkConverged() }

// Settle closes all connections and runs the heal, stop and rejoin phases. Afterwards the nodes serve again.
func (x *External) Settle() {
	defer x.stopOnPanic()
	x.closeConns(func(*Conn) bool { return true })
	if x.failed {
		return
	}
	x.enterPhase(phaseHeal)
	x.heal()
	x.RunUntil("the final restart", func() bool {
		x.advancePhase()
		return x.phase == phaseEnd
	})
	x.Converge()
}

// LatestImage returns the newest metadata of any running node, or nil.
func (x *External) LatestImage() (latest *metadata.Image) {
	for node := range x.nodes {
		if im := x.Image(node); im != nil && x.nodes[node].ready && (latest == nil || im.Offset() > latest.Offset()) {
			latest = im
		}
	}
	return latest
}

// maxKeys is the number of coordinator keys, or of topics, after which all count as used.
const maxKeys = 1 << 16

// KeyUsed reports whether a client has sent a request for a group or transactional ID.
func (x *External) KeyUsed(key string) bool { return x.keys[key] || len(x.keys) >= maxKeys }

func (x *External) noteKeys(body event.Body) {
	switch req := body.(type) {
	case *event.GroupBatch:
		for _, item := range req.Items {
			x.noteKeys(item)
		}
	case event.KeyedRequest:
		if key := req.CoordinatorKey(); !x.KeyUsed(key) {
			x.keys[key] = true
		}
	}
}

// HadPartition reports whether a partition exists or has existed.
func (x *External) HadPartition(topic string, partition int) bool {
	return partition < int(x.topics[topic]) || len(x.topics) >= maxKeys
}

func (x *External) noteTopics(_ *World, node int) {
	if im := x.Image(node); im != nil && im.Offset() > x.scanned && len(x.topics) < maxKeys {
		x.scanned = im.Offset()
		for t := range im.Topics() {
			x.topics[t.Name] = max(x.topics[t.Name], t.Count())
		}
	}
}

// lowestMinISR returns the lowest min.insync.replicas seen for tp, including current. A client may raise it between
// the commit of a batch and the response.
func (x *External) lowestMinISR(tp event.TP, current int) int {
	x.minISR[tp] = min(current, cmp.Or(x.minISR[tp], current))
	return x.minISR[tp]
}

// hasDeleted reports whether the node no longer has to store an offset of tp.
func (n *node) hasDeleted(tp event.TP, offset int64) bool {
	held, ok := n.broker.Replica(tp)
	return !ok || offset < held.Log.Start()
}
