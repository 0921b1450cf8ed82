package cluster

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/waiver"
)

// Status is the state of a node's process.
type Status struct {
	Running     bool // It has booted and not been terminated, although it may have halted.
	Halted      bool
	Listening   bool // It accepts connections.
	Ready       bool // It has recovered.
	Stopping    bool // It has been asked to shut down before the stop phase.
	Healthy     bool // No fault keeps it from taking part in the metadata quorum.
	Workers     int
	Incarnation int // counts the boots of the node, starting at 1
	// PausedUntil is the end of the latest pause of the whole process, and ManagerPausedUntil that of the worker with
	// the metadata manager.
	PausedUntil, ManagerPausedUntil event.Time
}

// Status returns the state of a node's process.
func (cl *Cluster) Status(node int) Status {
	n := cl.nodes[node]
	s := Status{
		Running: n.up, Halted: n.halted != 0, Listening: n.listening(), Ready: n.ready, Healthy: n.healthy(),
		Stopping: n.stopping, Workers: len(n.workers), Incarnation: n.incarnation, PausedUntil: n.pausedUntil,
	}
	if len(n.workers) > 0 {
		s.ManagerPausedUntil = n.workers[0].pausedUntil
	}
	return s
}

// Up reports whether a node accepts connections. It may be paused or still recovering.
func (cl *Cluster) Up(node int) bool { return !cl.panicked && cl.nodes[node].listening() }

// Healthy reports whether Status.Healthy holds for every node.
func (cl *Cluster) Healthy() bool { return cl.allNodes((*node).healthy) }

// Writable reports whether every node is ready and accepts writes.
func (cl *Cluster) Writable() bool {
	return cl.allNodes(func(n *node) bool { return n.up && n.ready && !n.readOnly })
}

func (cl *Cluster) allNodes(holds func(*node) bool) bool {
	return !slices.ContainsFunc(cl.nodes, func(n *node) bool { return !holds(n) })
}

// Rack returns the rack of a node, or "".
func (cl *Cluster) Rack(node int) string { return cl.nodes[node].cfg.Rack }

// NodeTime reads the monotonic clock of a node.
func (cl *Cluster) NodeTime(node int) event.Time { return cl.nodes[node].now() }

// Reached returns the time by which the worker that is in a step, or was last, expires data.
func (cl *Cluster) Reached() int64 { return cl.recorder.wall - cl.stepDoubt().AheadMs }

// Date returns the time by which that worker dates data.
func (cl *Cluster) Date() int64 { return cl.recorder.wall + cl.stepDoubt().BehindMs }

func (cl *Cluster) stepDoubt() event.ClockDoubt {
	if n := cl.recorder.node; n != nil && n.broker != nil && n.reshard == nil && cl.recorder.worker < len(n.workers) {
		return n.broker.Workers()[cl.recorder.worker].ClockDoubt()
	}
	return event.ClockDoubt{}
}

// NodeReachedMs returns the time by which all workers of a running node expire data, in Unix milliseconds.
func (cl *Cluster) NodeReachedMs(node int) int64 {
	n, aheadMs := cl.nodes[node], int64(0)
	for i := range n.workers {
		aheadMs = max(aheadMs, n.broker.Workers()[i].ClockDoubt().AheadMs)
	}
	return cl.NodeWallMs(node) - aheadMs
}

// NodeWallMs reads the wall clock of a node, in Unix milliseconds.
func (cl *Cluster) NodeWallMs(node int) int64 { return cl.nodes[node].clock.wall(cl.now, cl.WallMs()) }

// HasDamagedDisk reports whether a fault has damaged the disk of any node.
func (cl *Cluster) HasDamagedDisk() bool {
	return !cl.allNodes(func(n *node) bool { return !n.damaged })
}

// Broker returns a node's broker, or nil if it is down. The caller must not modify it.
func (cl *Cluster) Broker(node int) *broker.Broker { return cl.nodes[node].broker }

// WaitsForDisk reports whether a node has a disk operation in flight, or a shard has appends that wait for free space.
func (cl *Cluster) WaitsForDisk(node int) bool {
	n := cl.nodes[node]
	if n.disk.Pending() > 0 {
		return true
	}
	for i := 0; n.ready && i < len(n.workers); i++ {
		if s := n.broker.Shard(i).Store(); s.State() == store.Ready && s.Full() && s.StalledSince() != event.Never {
			return true
		}
	}
	return false
}

// MayEndTurn reports whether ev, which sh has just applied, is a tick or has left no work for one.
func MayEndTurn(sh *shard.Shard, ev *event.Event) bool {
	return ev.Kind == event.KindTick || !sh.NeedsEndTurn() && sh.NextDeadline() > ev.Now
}

// Examine validates the control files of one store on d.
func Examine(d *disk.Disk, m event.Machine) store.Examination {
	return store.Examine(readControlFiles(d, m))
}

// Audits returns the audit entries of the step that has just ended. It is for Hooks.OnStepped.
func (cl *Cluster) Audits() []event.Audit { return cl.buf.Audits() }

// StoreNumber returns a small number that identifies a store within its node: 0 for the metadata store, and one more
// than its index for a shard.
func StoreNumber(m event.Machine) int {
	if m.Role == event.RoleMetadata {
		return 0
	}
	return 1 + int(m.Index)
}

// Store returns a store of a node's broker, or nil if the node has no such store, is down or is resharding.
func (cl *Cluster) Store(node int, m event.Machine) *store.Store {
	n := cl.nodes[node]
	switch {
	case n.broker == nil || n.reshard != nil:
	case m == event.MetadataManager:
		_, s := n.broker.Quorum()
		return s
	case m.Role == event.RoleShard && int(m.Index) < len(n.workers):
		return n.broker.Shard(int(m.Index)).Store()
	}
	return nil
}

// MayHaveLost reports whether a waiver overlaps scope. It is for a checker that chooses where to run a trial.
func (cl *Cluster) MayHaveLost(scope waiver.Scope) bool { return cl.waivers.Covers(scope) }

// StepCost returns the event.Buf.Cost of the step that Hooks.OnStepped reports, and the index of its worker.
func (cl *Cluster) StepCost() (cost, worker int) { return cl.buf.Cost(), cl.recorder.worker }

// Connections returns how many connections a node has opened to each other node and not closed, by node.
func (cl *Cluster) Connections(node int) []int {
	open := make([]int, len(cl.nodes))
	for _, pc := range cl.nodes[node].peerConns {
		if pc.link != nil {
			open[pc.to]++
		}
	}
	return open
}

// LogBytes returns the size of a node's replica of tp, or 0 if it has none.
func (cl *Cluster) LogBytes(node int, tp event.TP) int64 {
	if held, ok := cl.Replica(event.NodeID(node), tp); ok && held.Log != nil {
		return SizeOf(&held)
	}
	return 0
}

// SizeOf returns the size in bytes of the segments of a replica.
func SizeOf(held *shard.ReplicaView) (bytes int64) {
	for _, s := range held.Log.Segments() {
		bytes += s.Size
	}
	return bytes
}

// TooManyDown reports whether more brokers with replicas are down in im than percent of them, and than one.
func TooManyDown(im *metadata.Image, percent int64) bool {
	down := map[event.NodeID]bool{}
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			for _, id := range p.Replicas {
				if b := im.Broker(id); b != nil && (b.Fenced || im.IsOffline(id, t.TP(p.Number))) {
					down[id] = true
				}
			}
		}
	}
	brokers := int64(0)
	for b := range im.Brokers() {
		if !b.Fenced && !b.ControllerOnly() || down[b.Node] {
			brokers++
		}
	}
	return len(down) > 1 && 100*int64(len(down)) > percent*brokers
}

// FirstError returns the first error code in reply. It returns event.CodeNone if there is none, or if reply is not an
// event.Response.
func FirstError(reply event.Body) event.Code {
	var first firstError
	if resp, ok := reply.(event.Response); ok {
		resp.CountCodes(&first)
	}
	return first.code
}

// firstError is an event.CodeCounter that keeps the first error.
type firstError struct{ code event.Code }

func (f *firstError) Count(code event.Code) { f.code = cmp.Or(f.code, code) }

// FetchedPartitions returns the partitions that the items of a response are about. In a fetch session, they may differ
// from those of the request.
func FetchedPartitions(req *event.Fetch, reply *event.FetchReply) []event.FetchPartition {
	if reply.Named != nil {
		return reply.Named
	}
	return req.Partitions
}
