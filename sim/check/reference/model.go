package reference

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/pretty"
	"github.com/highwater-log/highwater/sim/waiver"
)

// Model is the reference model of one run. It implements event.Observer for the node that is being stepped.
type Model struct {
	cluster.NopObserver
	cl     *cluster.Cluster
	header *fault.Header
	nodes  []*node
	// The step in progress.
	node    *node
	stepped *broker.Broker // of node
	worker  int
	now     event.Time // on the node's monotonic clock
	wall    int64
	clock   uint64 // counts state machine steps; orders states and requests

	highestReached int64                   // the latest time by which any node has expired data
	highestWall    int64                   // of any node so far
	setBack        bool                    // the wall clock of a node has been set back
	lowSpace       bool                    // a disk has been full, or reported as more than half full
	partitions     map[event.TP]*partition // never iterated
	images         []*metadata.Image       // committed images, by offset
	creatable      map[string]bool         // topics that a request may have created
	settable       map[[2]string]bool      // topics and config keys that a request may have set
	// A request has asked to undelete or to purge these topics.
	undeletable, purgeable map[event.UUID]bool
	deletedIn              map[event.UUID]int32 // the controller epoch of each topic's last deletion
	producerIDs            map[int64]bool
	scratch                [2][]*metadata.Partition // see diffPartitions
	quorum                 quorumModel
	audit                  auditLog
	codec                  *kafka.Codec
	converter              *kafka.Converter       // created on first use
	controller             *controller.Controller // for decisionTrial; created on first use
}

// node is what the model knows of one host.
type node struct {
	boots      int
	wall       int64  // of its last event
	bootedAt   uint64 // event number
	id         event.NodeID
	workers    []worker
	requests   map[event.RequestID]*request // iterated only where the order does not matter
	sessions   map[event.ConnID]*session    // never iterated
	image      *metadata.Image
	stores     []storeWrites // by cluster.StoreNumber
	voter      voterState
	fencing    fencingState
	disks      diskErrors
	rebuilding bool // the broker has offered damaged shards for replacement
	stopped    bool // this incarnation has shut down cleanly
	wasClean   bool // the previous one did
	aclFloor   int  // index of the oldest image that may authorize a new request

	equalTopics map[event.UUID]*equalTopic // never iterated
	// generation advances with each change of the node's image that may concern any replica. It starts at 1.
	generation int
}

// worker is what the model knows of one router and its shard.
type worker struct {
	images    []*metadata.Image // adopted by the router, starting with nil; see forgetImages
	replicas  []*replicaModel   // of the shard
	throttles throttleModel
	memory    responseMemory
	deletions openDeletions
	proposing bool // an AlterPartition request is in flight
	// undecidedSince is when the shard first proposed an ISR change that the controller has not decided, or 0.
	undecidedSince event.Time
	proposedAt     event.Time // of the latest AlterPartition request
	staleUntil     uint64     // the last step at which the router's image was stale
	cutOffUntil    uint64     // the clock at which the shard last learned that it is no longer cut off
	// withoutController is the last step at which the proposals had been undecided for the replica lag time.
	withoutController uint64
}

// New returns the model for one run with header h.
func New(h *fault.Header) *Model {
	m := &Model{
		header:     h,
		partitions: map[event.TP]*partition{}, creatable: map[string]bool{}, producerIDs: map[int64]bool{},
		settable: map[[2]string]bool{}, quorum: newQuorumModel(), codec: kafka.NewCodec(kafka.Limits{}),
		undeletable: map[event.UUID]bool{}, purgeable: map[event.UUID]bool{}, deletedIn: map[event.UUID]int32{},
		audit: auditLog{creations: map[event.ACL]bool{}},
	}
	for id := range h.NodeCount() {
		m.nodes = append(m.nodes, &node{id: event.NodeID(id)})
	}
	return m
}

// Hooks returns the hooks that attach the model to a cluster.
func (m *Model) Hooks() cluster.Hooks {
	return cluster.Hooks{
		OnBoot: m.onBoot, OnEvent: m.onEvent, OnChange: m.onChange, OnAppend: m.onAppend, OnStepped: m.noteAudits,
		Observer: m,
	}
}

func (m *Model) onBoot(cl *cluster.Cluster, id int) {
	n := m.nodes[id]
	for i := range n.workers {
		for _, r := range n.workers[i].replicas {
			r.restart()
		}
	}
	*n = node{
		id: n.id, workers: make([]worker, cl.Shards(id)), requests: map[event.RequestID]*request{},
		sessions: map[event.ConnID]*session{}, stores: make([]storeWrites, 1+cl.Shards(id)), wasClean: n.stopped,
		aclFloor: max(0, len(m.images)-1), boots: n.boots + 1, bootedAt: cl.Event(),
		equalTopics: map[event.UUID]*equalTopic{}, generation: 1,
	}
	for i := range n.workers {
		n.workers[i].images = []*metadata.Image{nil}
		n.workers[i].memory = responseMemory{reads: map[readKey]event.Time{}, lent: map[*event.Buffer]int{}}
	}
}

func (m *Model) onEvent(cl *cluster.Cluster, id int, ev *event.Event) {
	m.cl, m.node, m.stepped, m.now, m.wall = cl, m.nodes[id], cl.Broker(id), ev.Now, ev.Wall
	// The hooks of this step have yet to see its own times, so these are those of the previous one.
	m.highestReached = max(m.highestReached, cl.Reached())
	m.setBack = m.setBack || cl.Date() > m.highestWall
	m.highestWall = max(m.highestWall, ev.Wall)
	m.setBack = m.setBack || ev.Wall < m.node.wall
	m.node.wall = ev.Wall
	m.noteDiskSpace(ev)
	if ev.Kind == event.KindIODone {
		m.node.disks.note(ev)
	}
	if f, ok := ev.Body.(*event.ReplicaFetched); ok && ev.Kind == event.KindResponse {
		m.noteReceived(ev, f)
	}
}

// Stepped implements event.Observer.
func (m *Model) Stepped(ev *event.Event, effects []event.Effect) {
	m.worker = broker.WorkerOf(ev.To)
	switch ev.To.Role {
	case event.RoleRouter:
		m.routerStepped(ev, effects)
	case event.RoleShard:
		m.noteFullStore()
		m.shardStepped(ev, effects)
		if ev.Body != nil || len(effects) > 0 {
			m.trackResponseMemory(ev, effects)
		}
		m.noteProposals(ev, effects)
		if ev.Kind == event.KindIODone || len(effects) > 0 {
			m.checkWrites(ev, effects)
		}
	case event.RoleMetadata:
		m.observeImage()
		m.checkPublishedLevel(effects)
		m.checkQuorum(ev, effects)
		m.checkFencing(ev, effects)
		if ev.Kind == event.KindIODone || len(effects) > 0 {
			m.checkWrites(ev, effects)
		}
	}
	m.clock++
}

func (m *Model) broker() *broker.Broker { return m.stepped }

// failf reports a violation that only damage can explain.
func (m *Model) failf(name property.Name, format string, args ...any) {
	m.unless().failf(name, format, args...)
}

// unless returns a reporter for a violation that a loss in one of the given scopes would explain.
func (m *Model) unless(scopes ...waiver.Scope) reporter { return reporter{m, scopes} }

type reporter struct {
	m      *Model
	scopes []waiver.Scope
}

// subject is a partition or a response that a violation is about.
type subject interface{ scopes() []waiver.Scope }

// failf reports a violation. Each subject among args adds its scopes. The whole model depends on the committed
// metadata, except for the order of writes. The rules of the quorum also depend on each voter's files.
func (r reporter) failf(name property.Name, format string, args ...any) {
	scopes := slices.Clone(r.scopes)
	for _, arg := range args {
		if s, ok := arg.(subject); ok {
			scopes = append(scopes, s.scopes()...)
		}
	}
	if name != property.WriteOrder {
		scopes = append(scopes, ledger.MetadataLoss())
	}
	if name == property.QuorumRules || name == property.InheritedState {
		scopes = append(scopes, waiver.Of(waiver.Quorum))
	}
	r.m.cl.Report(name, fmt.Sprintf("broker %d: ", r.m.node.id)+pretty.Sprintf(format, args...), scopes...)
}

// local returns the scope of a loss on the current node.
func (m *Model) local(loss waiver.Loss) waiver.Scope { return waiver.Of(loss).On(m.node.id) }

// uncleanElection returns the scope of an unclean election of p that is still allowed.
func (m *Model) uncleanElection(p *partition) waiver.Scope {
	return p.UncleanElection().Since(m.cl.Event())
}

// lostCopy returns the scope of a loss of flushed records by a replica that has yet to restore them.
func (m *Model) lostCopy(id event.NodeID, p *partition) waiver.Scope {
	return p.CopyLoss(id).Since(m.cl.Event())
}
