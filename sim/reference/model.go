package reference

import (
	"fmt"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/world"
)

// Model is the reference model of one run. It implements event.Observer for the node that is being stepped.
type Model struct {
	w     *world.World
	nodes []*node
	// The step in progress.
	node   *node
	worker int
	now    event.Time // on the node's monotonic clock
	wall   int64
	clock  uint64 // counts state machine steps; orders states and requests

	partitions  map[event.TP]*partition // never iterated
	images      []*metadata.Image       // committed images, by offset
	creatable   map[string]bool         // topics that a request may have created
	settable    map[[2]string]bool      // topics and config keys that a request may have set
	producerIDs map[int64]bool
	quorum      quorumModel
	codec       *kafka.Codec
	converter   *kafka.Converter // created on first use

	diskFaults  bool // the plan makes reads or writes fail, or changes files
	clockFaults bool
}

// node is what the model knows of one host.
type node struct {
	id       event.NodeID
	workers  []worker
	requests map[event.RequestID]*request // never iterated
	sessions map[event.ConnID]*session    // never iterated
	image    *metadata.Image
	stores   map[event.Machine]*storeWrites // never iterated
	voter    voterState
	fencing  fencingState
	ioFailed bool // a disk operation of this incarnation has failed
	stopped  bool // this incarnation has shut down cleanly
	wasClean bool // the previous one did
	aclFloor int  // index of the oldest image that may authorize a new request
	// withoutController is the last step of a shard whose proposals had been undecided for the replica lag time.
	withoutController uint64
}

// worker is what the model knows of one router and its shard.
type worker struct {
	images       []*metadata.Image // adopted by the router, starting with nil
	replicas     []*replicaModel   // in the shard's order
	nextISRCheck event.Time
	throttles    throttleModel
	proposing    bool // an AlterPartition request is in flight
	// undecidedSince is when the shard first proposed an ISR change after the controller's last decision, or 0.
	undecidedSince event.Time
}

// New returns the model for one run of p.
func New(p *fault.Plan) *Model {
	m := &Model{
		partitions: map[event.TP]*partition{}, creatable: map[string]bool{}, producerIDs: map[int64]bool{},
		settable: map[[2]string]bool{}, quorum: newQuorumModel(), codec: kafka.NewCodec(kafka.Limits{}),
	}
	for id := range p.Header.NodeCount() {
		m.nodes = append(m.nodes, &node{id: event.NodeID(id)})
	}
	for i := range p.Faults {
		switch f := &p.Faults[i]; f.Do {
		case fault.DoClockJump, fault.DoClockFreeze:
			m.clockFaults = true
		case fault.DoWriteError, fault.DoSyncError, fault.DoDeadDisk, fault.DoFull, fault.DoFailDisk:
			m.diskFaults = true
		default:
			m.diskFaults = m.diskFaults || f.Where != ""
		}
	}
	return m
}

// Hooks returns the hooks that attach the model to a world.
func (m *Model) Hooks() world.Hooks {
	return world.Hooks{OnBoot: m.onBoot, OnEvent: m.onEvent, Observer: m}
}

func (m *Model) onBoot(w *world.World, id int) {
	n := m.nodes[id]
	for i := range n.workers {
		for _, r := range n.workers[i].replicas {
			r.restart()
		}
	}
	*n = node{
		id: n.id, workers: make([]worker, w.Shards(id)), requests: map[event.RequestID]*request{},
		sessions: map[event.ConnID]*session{}, stores: map[event.Machine]*storeWrites{}, wasClean: n.stopped,
		aclFloor: max(0, len(m.images)-1),
	}
	for i := range n.workers {
		n.workers[i].images = []*metadata.Image{nil}
	}
}

func (m *Model) onEvent(w *world.World, id int, ev *event.Event) {
	m.w, m.node, m.now, m.wall = w, m.nodes[id], ev.Now, ev.Wall
	if ev.Kind == event.KindIODone && (ev.Status == event.StatusIOError || ev.Status == event.StatusNoSpace) {
		m.node.ioFailed = true
	}
}

// Stepped implements event.Observer.
func (m *Model) Stepped(ev *event.Event, effects []event.Effect) {
	m.worker = broker.WorkerOf(ev.To)
	switch ev.To.Role {
	case event.RoleRouter:
		m.routerStepped(ev, effects)
	case event.RoleShard:
		m.shardStepped(ev, effects)
		m.checkISRShrink(ev, effects)
		m.checkWrites(ev, effects)
	case event.RoleMetadata:
		m.observeImage()
		m.checkPublishedLevel(effects)
		m.checkQuorum(ev, effects)
		m.checkFencing(ev, effects)
		m.checkWrites(ev, effects)
	}
	m.clock++
}

func (m *Model) broker() *broker.Broker { return m.w.Broker(int(m.node.id)) }

func (m *Model) failf(name property.Name, format string, args ...any) {
	m.w.Fail(name, fmt.Sprintf("broker %d: ", m.node.id)+fmt.Sprintf(format, args...))
}

// mayHaveLost reports whether a fault may have destroyed records of tp on a node.
func (m *Model) mayHaveLost(id event.NodeID, tp event.TP) bool {
	return m.w.Wiped(int(id)) || m.w.DiskDamaged(int(id)) || m.w.WasCorrupted(int(id), tp)
}

// diskFailed reports whether a disk fault has reached the current process, which explains a storage error.
func (m *Model) diskFailed() bool {
	return m.node.ioFailed || !m.w.RecordsIntact(int(m.node.id)) || m.w.DiskMissing(int(m.node.id))
}
