package world

import (
	"cmp"
	"fmt"
	"math"
	"strconv"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/coretest/brokertest"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/netsim"
	"github.com/highwater-log/highwater/sim/resource"
	"github.com/highwater-log/highwater/sim/waiver"
)

// node is one simulated host: a persistent disk and a broker process that can crash and restart.
type node struct {
	w     *World
	id    int
	disk  *disk.Disk
	host  *resource.Host // nil without fault.Header.Capacity
	clock clock
	dirs  dirFaults
	added addedDisks
	roles knownRoles

	incarnation      int // counts boots, starting at 1
	up               bool
	ready            bool
	halted           event.HaltCode // 0 while running
	broker           *broker.Broker
	reshard          *broker.Reshard // runs before the broker if the shard count changed
	stages           uint64          // calls of createWorkers in this incarnation
	api              *api.API        // for clients
	peerAPI          *api.API        // for other brokers; nil in a single-node run
	workers          []*worker
	accepted         uint64
	budgets          *nodeBudgets // nil without fault.Header.Budgets
	links            []*link
	peerConns        []*peerConn  // outgoing connections to other brokers
	partitionedUntil []event.Time // by destination node
	blocks           []linkBlock  // likewise
	exchange         addressExchange
	pausedUntil      event.Time     // end of a whole-process pause
	wiped            bool           // the disk was replaced with an empty one at some point
	swapped          *node          // the node whose disk this one has; nil normally
	dropped          *waiver.Waiver // set if a sync has dropped data in this incarnation
	diskTime         fault.Rand
	heap             *heap
	killed           bool                     // the last crash was a kill, so recovery may read unflushed data
	failing          map[event.IOID]ioFailure // operations that will fail; never iterated

	syncFsOps    []event.IOID   // syncfs operations of this incarnation
	syncFsFailed bool           // one has failed, so all later ones fail
	readOnly     bool           // a store is read-only or offline until the next boot
	stopping     bool           // a fault caused a clean shutdown
	restartDelay event.Time     // downtime after that shutdown
	noSpace      bool           // this incarnation has seen ENOSPC
	backups      map[int]backup // by ID of the fault that took them; never iterated
	restore      *staleRestore  // nil unless stale files are in place
	unrepaired   []damagedBlock
	corruptions  []corruption
	corrupting   corruption // the one being injected
	damages      fileDamage
	damaged      bool // the disk has unrepairable damage
	deadUntil    event.Time
	failedWrites *failedWrites
	fullUntil    event.Time
	delays       diskDelays
}

func newNode(w *World, id int) *node {
	n := &node{
		w: w, id: id, disk: disk.NewIn(w.arena), backups: map[int]backup{}, host: newHost(&w.plan.Header, id),
		partitionedUntil: make([]event.Time, w.plan.Header.NodeCount()),
		blocks:           make([]linkBlock, w.plan.Header.NodeCount()),
	}
	if skews := w.plan.Header.Skews; id < len(skews) {
		n.clock.skewMs = skews[id]
	}
	return n
}

// isBroker reports whether the node is not a dedicated controller.
func (n *node) isBroker() bool { return n.id < n.w.plan.Header.BrokerCount() }

// listening reports whether the node accepts connections.
func (n *node) listening() bool { return n.up && n.halted == 0 && n.reshard == nil }

// boot starts a process on the node's disk.
func (n *node) boot() {
	w := n.w
	seed := w.plan.Header.Seed
	n.incarnation++
	randKey := rand.Mix2(uint64(n.id), uint64(n.incarnation))
	identity := fault.NewRand(seed, fault.StreamIdentity, randKey)
	n.up, n.ready, n.halted = true, false, 0
	n.clock.start(w.now, w.uptime()+event.Time(identity.At(1)%uint64(event.Second)))
	n.links, n.workers, n.peerConns = nil, nil, nil
	n.diskTime = fault.NewRand(seed, fault.StreamDiskTime, randKey)
	n.failing = map[event.IOID]ioFailure{}
	n.stopping, n.noSpace, n.readOnly, n.syncFsFailed, n.syncFsOps = false, false, false, false, nil
	n.pausedUntil = 0
	if n.dropped != nil {
		n.dropped.Close(w.event)
		n.dropped = nil
	}
	n.remountDirs()
	n.changeDisks()
	n.placeMetadata()
	w.ledger.Boot(event.NodeID(n.id), n.shards())
	n.heap = &heap{free: &w.free, arena: w.arena}
	n.api, n.budgets = api.New(api.Config{}), n.newBudgets()
	if len(w.nodes) > 1 {
		n.peerAPI = api.NewForBrokers()
	}
	n.reshard, n.stages = nil, 0
	hard := MetadataHardState(n.disk)
	if !n.createWorkers(hard) {
		return
	}
	w.trace.Note(w.event, w.now, n.id, n.incarnation, "boot", uint64(n.incarnation), 0, nil)
	if w.hooks.OnBoot != nil {
		w.hooks.OnBoot(w, n.id)
	}
	fired := w.faults.Fired()
	if n.faultPoint(fault.Occurrence{Point: fault.AtBoot}) {
		return
	}
	if w.faults.Fired() > fired { // boot faults logically precede startup, so read the hard state again
		now := MetadataHardState(n.disk)
		if (now.Shards != hard.Shards || now.ReshardTo != hard.ReshardTo || w.plan.Header.LogDirs) &&
			!n.createWorkers(now) {
			return
		}
	}
	n.start()
}

// start sends the start event to all workers.
func (n *node) start() {
	n.pushAll(event.Event{Kind: event.KindStart})
	if n.w.phase == phaseStop && n.reshard == nil { // restarted by a disk error during the final shutdown
		n.pushAll(event.Event{Kind: event.KindStop})
	}
}

// config returns the broker's configuration, with the plan's sizes and IDs derived from seed. If background is set,
// retention and scrubbing run as the plan specifies; otherwise they are off.
func (n *node) config(seed uint64, background bool) broker.Config {
	if n.w.servesApplications() {
		return n.w.external.brokerConfig(n, seed)
	}
	if n.w.isBenchmark() {
		return n.benchmarkConfig(seed)
	}
	if n.w.plan.Header.Aged != nil {
		return n.agedConfig(seed)
	}
	c := brokertest.Tiny(rand.New(seed))
	c.Node, c.Rack = event.NodeID(n.id), n.w.plan.Header.RackOf(n.id)
	if n.isBroker() {
		c.Endpoints = []event.Endpoint{{Name: "PLAINTEXT", Host: fmt.Sprintf("node-%d", n.id), Port: 9092}}
	}
	if n.w.quorum != nil {
		c.Quorum, c.Address = n.w.quorum, n.peerAddress()
	}
	if ms := n.w.plan.Header.RetentionCheckMs; ms > 0 && background {
		c.Configs = append(c.Configs, event.ConfigEntry{Key: retentionCheckKey, Value: strconv.FormatInt(ms, 10)})
	} else {
		// never
		c.Configs = append(c.Configs, event.ConfigEntry{Key: retentionCheckKey, Value: strconv.Itoa(math.MaxInt64)})
	}
	if ms := n.w.plan.Header.ProducerExpiryMs; ms > 0 && background {
		c.Configs = append(c.Configs,
			event.ConfigEntry{Key: "producer.id.expiration.ms", Value: strconv.FormatInt(ms, 10)},
			event.ConfigEntry{Key: "producer.id.expiration.check.interval.ms", Value: strconv.FormatInt(ms/2+1, 10)})
	}
	c.LogDirs, c.MaxLevel = n.logDirs(), n.w.Release(n.id)
	n.configureDiskChanges(&c)
	c.SnapshotPiece, c.ChangesPerStep = n.w.plan.Header.SnapshotPiece, n.w.plan.Header.ChangesPerStep
	c.LazyWatermarks = n.w.plan.Header.LazyWatermarks
	c.SessionIdle = cmp.Or(n.w.plan.Header.SessionIdle, c.SessionIdle)
	c.SetShards(n.shards(), rand.New(rand.Mix2(seed, rand.Label("shards"))))
	k := n.w.plan.Header.Store
	for _, s := range append(pointersTo(c.Shards), &c.Metadata) {
		s.InFlight, s.ChunkSize, s.MaxChunks, s.MaxFrame, s.Reserve = k.InFlight, k.ChunkSize, k.MaxChunks, k.MaxFrame,
			k.Reserve
		s.SealAfter, s.WriteBehind, s.CheckpointAge, s.CheckpointAt = k.SealAfter, k.WriteBehind, k.CheckpointAge,
			k.CheckpointAt
		s.DirectBytes, s.DirectWrites = k.DirectBytes, k.DirectWrites
		s.Writing = min(cmp.Or(k.Writing, k.InFlight), k.InFlight)
		s.TailBytes, s.SegmentBytes, s.IndexInterval, s.MaxReadBytes = k.TailBytes, k.SegmentBytes, k.IndexInterval,
			k.MaxReadBytes
		s.PackFrames, s.FillBytes = k.PackFrames, k.FillBytes
		s.Alloc = n.heap.alloc
		s.DiskReserve = n.w.reserve
		if background {
			s.RereadWindow = 16 * event.Millisecond
		}
	}
	for i := range c.Shards {
		c.Shards[i].IndexBytes, c.Shards[i].MaxReads = k.IndexBytes, k.MaxReads
		c.Shards[i].CacheBytes, c.Shards[i].CacheReadAge = k.CacheBytes, k.CacheReadAge
		c.Shards[i].Retain = retainConfig(k.Retain)
		c.Shards[i].Reuse = store.ReuseConfig{SparePercent: k.SparePercent}
		if n.w.plan.Header.ServerDefaults && background {
			c.Shards[i].ProbeAfter = broker.DiskProbeInterval
		}
	}
	c.NewConverter = n.w.newConverter
	setup := &brokerSetup{Config: &c, header: &n.w.plan.Header, background: background}
	for _, f := range n.w.features {
		f.configure(setup)
	}
	c.NewOffsetResolver = api.NewOffsetResolver
	if background {
		c.Reopens, c.Replacement = n.dirs.reopen.next.Reopens, n.dirs.metadata.replacement
		c.SetScrub(k.ScrubPeriod, scrubRate)
	}
	return c
}

// scrubRate is the scrub read rate in bytes per second. A pass over a run's few segments takes several milliseconds,
// so even a scrubber that runs continuously uses little of the run's event budget.
const scrubRate = 32 << 20

const retentionCheckKey = "log.retention.check.interval.ms"

// Config returns a configuration for running a broker on a copy of a node's disk. It has the node's sizes, IDs
// derived from seed and its own allocator. Retention and scrubbing are off, so that two recoveries of one disk can be
// compared.
func (w *World) Config(node int, seed uint64) broker.Config {
	c := w.nodes[node].config(seed, false)
	c.RebuildsShards = w.nodes[node].dirs.damaged != 0 // A trial must show the refusal of a bad disk.
	for _, s := range append(pointersTo(c.Shards), &c.Metadata) {
		s.Alloc = func(size int) *event.Buffer {
			b := w.arena.Take(size)
			clear(b)
			return event.NewBuffer(b, event.Machine{})
		}
	}
	return c
}

func pointersTo(shards []store.Config) []*store.Config {
	var out []*store.Config
	for i := range shards {
		out = append(out, &shards[i])
	}
	return out
}

// now reads the node's monotonic clock.
func (n *node) now() event.Time { return n.clock.mono(n.w.now) }

// pushAll queues ev for every worker.
func (n *node) pushAll(ev event.Event) {
	for _, c := range n.workers {
		c.push(ev)
	}
}

// pushConn queues ev for the worker that owns its connection.
func (n *node) pushConn(ev event.Event) {
	if n.up {
		n.workers[int(ev.RequestID.Conn)%len(n.workers)].push(ev)
	}
}

// completeIO executes a disk operation and queues its completion event.
func (n *node) completeIO(incarnation uint64, io event.IOID) {
	if !n.up || uint64(n.incarnation) != incarnation {
		return
	}
	ev := &n.w.done
	if x, ok := n.failing[io]; ok {
		n.failIO(io, x, ev)
	} else {
		n.disk.Complete(io, ev)
	}
	n.noSpace = n.noSpace || ev.Status == event.StatusNoSpace
	op, durable := n.disk.Last()
	if n.w.hooks.OnComplete != nil {
		n.w.hooks.OnComplete(n.w, n.id, ev)
	}
	if n.faultPoint(fault.Occurrence{Point: fault.AtCompleted, Op: op, Durable: durable}) {
		return
	}
	if n.reshard != nil {
		n.workers[0].push(*ev)
		return
	}
	n.workers[broker.WorkerOf(io.Machine())].push(*ev)
}

// terminate ends the process with a kill or power loss. Each connection is closed, reset or silenced accordingly.
func (n *node) terminate(c disk.Crash, powerLoss bool) {
	if powerLoss {
		n.disk.LosePower(c)
	} else {
		n.disk.Kill(c)
	}
	for i, l := range n.links {
		l.open = false
		switch by := rand.Mix2(c.Seed, uint64(i)) % 2; {
		case powerLoss && by == 0:
			l.wire.Blackhole(netsim.ToClient)
		case !powerLoss && by == 0:
			l.wire.Close(netsim.ToClient, n.w.now)
		default:
			l.wire.Reset(n.w.now)
		}
		n.w.scheduleArrivals(l)
		if pc, ok := l.caller.(*peerConn); ok && pc.link == l {
			pc.scheduleTCPTimeout()
		}
	}
	for i, pc := range n.peerConns {
		pc.terminate(rand.Mix2(c.Seed, uint64(len(n.links)+i)), powerLoss)
	}
	n.up, n.ready = false, false
	n.links, n.peerConns, n.workers, n.broker, n.reshard = nil, nil, nil, nil, nil
}
