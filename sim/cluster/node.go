package cluster

import (
	"github.com/highwater-log/highwater/core/broker"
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
	cl    *Cluster
	id    int
	cfg   NodeConfig
	disk  *disk.Disk
	host  *resource.Host // nil without Config.Capacity
	clock clock
	dirs  dirFaults
	added addedDisks

	incarnation      int // counts boots, starting at 1
	up               bool
	crashed          bool // a fault has ended its process, and it has not booted since
	ready            bool
	halted           event.HaltCode // 0 while running
	broker           *broker.Broker
	stores           store.Config    // of the first shard of the latest broker
	release          event.Level     // see Cluster.Release
	reshard          *broker.Reshard // runs before the broker if the shard count changed
	stages           uint64          // calls of createWorkers in this incarnation
	api              *api.API        // for clients
	peerAPI          *api.API        // for other brokers; nil in a cluster of one node
	workers          []*worker
	accepted         uint64
	budgets          *nodeBudgets // nil without Config.Budgets
	links            []*Link
	peerConns        []*PeerConn  // outgoing connections to other brokers
	partitionedUntil []event.Time // by destination node
	blocks           []linkBlock  // likewise
	exchange         addressExchange
	pausedUntil      event.Time     // end of a whole-process pause
	wiped            bool           // the disk was replaced with an empty one at some point
	snapshot         *diskSnapshot  // the latest, until the node has served from it
	rolledBack       bool           // the disk was replaced with a snapshot at some point
	bootsAt          event.Time     // when the latest downtime ends
	swapped          *node          // the node whose disk this one has; nil normally
	dropped          *waiver.Waiver // set if a sync has dropped data in this incarnation
	diskTime         fault.Rand
	heap             *heap
	killed           bool                     // the last crash was a kill, so recovery may read unflushed data
	readFailed       bool                     // a read of this process has failed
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

func newNode(cl *Cluster, id int) *node {
	n := &node{
		cl: cl, id: id, cfg: cl.cfg.Nodes[id], disk: cl.newDisk(), backups: map[int]backup{},
		host:             newHost(&cl.cfg, id),
		partitionedUntil: make([]event.Time, len(cl.cfg.Nodes)), blocks: make([]linkBlock, len(cl.cfg.Nodes)),
	}
	n.clock.skewMs = n.cfg.SkewMs
	return n
}

func (cl *Cluster) newDisk() *disk.Disk {
	d := disk.NewIn(cl.cfg.Arena)
	if cl.cfg.DiskHistory {
		d.KeepHistory()
	}
	if cl.cfg.SparseDisks {
		d.SetSparse()
	}
	return d
}

// Boot starts a node that is down. The connections of Dial that went silent in a power loss end.
func (cl *Cluster) Boot(node int) {
	defer cl.stopOnPanic()
	cl.closeConns(func(c *Conn) bool { return c.link.node.id == node })
	cl.nodes[node].boot()
}

// Restart begins a planned shutdown of a running node, which boots again after the given downtime.
func (cl *Cluster) Restart(node int, downtime event.Time) { cl.nodes[node].requestStop(downtime) }

// listening reports whether the node accepts connections.
func (n *node) listening() bool { return n.up && n.halted == 0 && n.reshard == nil }

// boot starts a process on the node's disk.
func (n *node) boot() {
	cl := n.cl
	seed := cl.cfg.Seed
	n.incarnation++
	randKey := rand.Mix2(uint64(n.id), uint64(n.incarnation))
	identity := fault.NewRand(seed, fault.StreamIdentity, randKey)
	n.up, n.ready, n.halted = true, false, 0
	n.clock.start(cl.now, cl.cfg.Uptime+event.Time(identity.At(1)%uint64(event.Second)))
	n.links, n.workers, n.peerConns = nil, nil, nil
	n.diskTime = fault.NewRand(seed, fault.StreamDiskTime, randKey)
	n.failing = map[event.IOID]ioFailure{}
	n.stopping, n.noSpace, n.readOnly, n.syncFsFailed, n.syncFsOps = false, false, false, false, nil
	n.readFailed = false
	n.pausedUntil = 0
	if n.crashed {
		n.crashed = false
		cl.updateFaultsEnd()
	}
	if n.dropped != nil {
		n.dropped.Close(cl.event)
		n.dropped = nil
	}
	n.remountDirs()
	n.changeDisks()
	n.placeMetadata()
	cl.ledger.Boot(event.NodeID(n.id), n.shards())
	n.heap = &heap{free: &cl.free, arena: cl.cfg.Arena}
	n.api, n.budgets = api.New(api.Config{}), n.newBudgets()
	if len(cl.nodes) > 1 {
		n.peerAPI = api.NewForBrokers()
	}
	n.reshard, n.stages = nil, 0
	hard := MetadataHardState(n.disk)
	if !n.createWorkers(hard) {
		return
	}
	cl.trace.Note(cl.event, cl.now, n.id, n.incarnation, "boot", uint64(n.incarnation), 0, nil)
	if cl.hooks.OnBoot != nil {
		cl.hooks.OnBoot(cl, n.id)
	}
	injections := cl.injections
	if n.faultPoint(fault.Occurrence{Point: fault.AtBoot}) {
		return
	}
	if cl.injections > injections { // boot faults logically precede startup, so read the hard state again
		now := MetadataHardState(n.disk)
		if (now.Shards != hard.Shards || now.ReshardTo != hard.ReshardTo || cl.cfg.LogDirs) &&
			!n.createWorkers(now) {
			return
		}
	}
	n.start()
}

// start sends the start event to all workers.
func (n *node) start() {
	n.pushAll(event.Event{Kind: event.KindStart})
	if n.cl.phase == PhaseStop && n.reshard == nil { // restarted by a disk error during the final shutdown
		n.pushAll(event.Event{Kind: event.KindStop})
	}
}

// now reads the node's monotonic clock.
func (n *node) now() event.Time { return n.clock.mono(n.cl.now) }

// pushAll queues ev for every worker.
func (n *node) pushAll(ev event.Event) {
	for _, w := range n.workers {
		w.push(ev)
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
	ev := &n.cl.done
	if x, ok := n.failing[io]; ok {
		n.failIO(io, x, ev)
	} else {
		n.disk.Complete(io, ev)
	}
	n.noSpace = n.noSpace || ev.Status == event.StatusNoSpace
	op, durable := n.disk.Last()
	n.readFailed = n.readFailed || op == event.OpReadFile && ev.Status == event.StatusIOError
	if n.cl.hooks.OnComplete != nil {
		n.cl.hooks.OnComplete(n.cl, n.id, ev)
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
			l.wire.Close(netsim.ToClient, n.cl.now)
		default:
			l.wire.Reset(n.cl.now)
		}
		n.cl.scheduleArrivals(l)
		if pc := l.peer; pc != nil && pc.link == l {
			pc.scheduleTCPTimeout()
		}
	}
	for i, pc := range n.peerConns {
		pc.terminate(rand.Mix2(c.Seed, uint64(len(n.links)+i)), powerLoss)
	}
	n.up, n.ready = false, false
	n.links, n.peerConns, n.workers, n.broker, n.reshard = nil, nil, nil, nil, nil
}
