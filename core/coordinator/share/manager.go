package share

import (
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/acl"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/fair"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/timer"
	"github.com/highwater-log/highwater/core/wait"
)

// Config configures a Manager.
type Config struct {
	Node     event.NodeID
	Worker   uint8
	Shards   int
	Settings *metadata.Settings
	MaxBatch int64 // largest batch that a coordinator can write, in bytes
	// Memory is the size of the state, in bytes, at which sessions stop growing and each partition is limited to one
	// acquisition at a time; 0 means no limit.
	Memory int64
	// Pools divides Memory and the sessions among principals.
	Pools fair.Policy
	// ResolveOffset finds a record by time within a batch. If it is nil, a group starts with the whole batch.
	ResolveOffset func(event.ListOffsetsPartitionReply, int64) event.ListOffsetsPartitionReply
	// Inflate returns the uncompressed records of a batch. If it is nil, compressed records are not copied.
	Inflate func(b record.Batch, dst []byte) ([]byte, error)
}

// Configs that the package reads, sets or names in a message, besides those of core/metadata.
const (
	maxSessionsConfig   = "group.share.max.share.sessions"
	memoryMaxConfig     = "memory.max.bytes"
	cleanupPolicyConfig = "cleanup.policy"
	// brokerDefaultPrefix turns the name of a group config into that of the broker config with its default.
	brokerDefaultPrefix = "group."
)

// Approximate sizes in bytes, for Config.Memory.
const (
	sessionSize   = 512 // a session, without its IDs and partitions
	itemSize      = 256 // a partition of a session, with its part of a request
	partitionSize = 768 // a partition, without the group's ID, which it keeps after the sessions have closed
	spanSize      = 48  // a span or a queued dead letter
)

// Manager is the state machine that serves the share groups of one worker.
type Manager struct {
	cfg           Config
	maxFetchBytes int64

	image  *metadata.Image // nil until the broker is ready
	stale  bool            // the quorum has not confirmed the image recently
	guard  *acl.Guard
	groups map[string]*group
	byConn map[event.ConnID][]*session

	sessions     fair.Pool
	memory       fair.Pool // bytes counted against cfg.Memory
	writing      int       // partitions with an attempt to write dead letters in progress
	sendingBytes int       // size of the batches of dead letters in flight

	calls     *wait.Calls
	tasks     map[uint64]*task // by ID, until they stop
	deadlines timer.Heap       // by task ID
	runnable  []*task          // woken tasks, in order

	// The current step.
	now   event.Time
	wall  int64
	date  int64
	lower int64 // see event.ClockDoubt.Lower
	out   *event.Buf
}

// New returns a manager, which refuses requests until its first ImageUpdate.
func New(cfg Config) *Manager {
	return &Manager{
		cfg:           cfg,
		maxFetchBytes: cfg.Settings.Int64(metadata.FetchMaxBytes),
		sessions:      fair.Pool{Limit: cfg.Settings.Int64(maxSessionsConfig)},
		memory:        fair.Pool{Limit: cfg.Memory},
		guard:         acl.NewGuard(cfg.Settings),
		groups:        map[string]*group{},
		byConn:        map[event.ConnID][]*session{},
		calls:         wait.NewCalls(event.Machine{Role: event.RoleShare, Index: cfg.Worker}),
		tasks:         map[uint64]*task{},
	}
}

// Step applies a message or a tick. The last event of a turn runs the tasks that have been woken.
func (m *Manager) Step(ev *event.Event, out *event.Buf) {
	m.now = ev.Now
	m.wall = ev.Wall
	m.date = ev.Date()
	m.lower = ev.Doubt.Lower(ev.Wall)
	m.out = out

	if ev.Kind == event.KindMessage {
		m.onMessage(ev)
	}
	m.wakeDueTasks()
	if !ev.More {
		m.runTasks()
	}
}

// NextDeadline returns when the next KindTick is due.
func (m *Manager) NextDeadline() event.Time { return m.deadlines.Next() }

// HasWork reports whether work is waiting for the end of the turn.
func (m *Manager) HasWork() bool { return len(m.runnable) > 0 }

func (m *Manager) onMessage(ev *event.Event) {
	switch body := ev.Body.(type) {
	case *event.ImageUpdate:
		m.onImage(body.Image.(*metadata.Image))
	case *event.ImageStale:
		m.onImageStale(body.Stale)
	case *event.CoordinatorCall:
		m.onCall(ev.From, ev.RequestID, body.Request)
	case *event.CancelRequest:
		m.closeSessions(ev.RequestID.Conn)
	case *event.ShardState: // The shard repeats it until it receives ShardUnwatch.
		m.calls.Notify(ev.RequestID, body)
	default:
		m.calls.Complete(ev.RequestID, body)
	}
}

func (m *Manager) onImage(image *metadata.Image) {
	m.image = image
	if len(m.groups) == 0 {
		return // Sorting allocates even without groups.
	}
	for _, name := range slices.Sorted(maps.Keys(m.groups)) {
		m.groups[name].onImage()
	}
}

// onImageStale wakes the requests, whose commitTimeout has changed.
func (m *Manager) onImageStale(stale bool) {
	m.stale = stale
	for _, name := range slices.Sorted(maps.Keys(m.groups)) {
		for _, p := range m.groups[name].sortedPartitions() {
			p.wakeAll()
		}
	}
}

// onCall serves a client's ShareFetch, or a coordinator's ShareResume.
func (m *Manager) onCall(from event.Machine, id event.RequestID, body event.Body) {
	respond := func(reply event.Body) { m.out.SendMachine(from, id, &event.CoordinatorResult{Reply: reply}) }
	switch req := body.(type) {
	case *event.ShareFetch:
		m.serve(req, id.Conn, respond)
	case *event.ShareOp:
		m.resume(req)
		respond(&event.ShareResult{})
	default:
		invariant.Violated("SG-1: share manager cannot respond to %T", body)
	}
}

// closeSessions closes the sessions of a connection that has closed.
func (m *Manager) closeSessions(conn event.ConnID) {
	for _, s := range slices.Clone(m.byConn[conn]) {
		s.close()
	}
}

// resume loads a partition that has unwritten dead letters. The coordinator asks again if that is not possible now.
func (m *Manager) resume(op *event.ShareOp) {
	if m.image == nil || m.memoryFull() {
		return
	}
	_, assignment := m.image.Partition(op.TP)
	if assignment == nil || assignment.Leader != m.cfg.Node {
		return
	}
	g := m.openGroup(op.CoordinatorKey())
	g.openPartition(op.TP).load()
}

func (m *Manager) memoryFull() bool { return m.cfg.Memory > 0 && m.memory.Used() >= m.cfg.Memory }

// account is the memory that is counted for one object, and the principal that it counts against.
type account struct {
	principal string
	bytes     int64
}

// charge sets the memory that is counted for one object.
func (m *Manager) charge(a *account, principal string, bytes int) {
	if next := (account{principal, int64(bytes)}); next != *a {
		m.memory.Add(next.principal, next.bytes)
		m.memory.Add(a.principal, -a.bytes)
		*a = next
	}
}

// Shortages returns the latest refusals for lack of memory, and for the number of sessions.
func (m *Manager) Shortages() (memory, sessions fair.Shortage) {
	return m.memory.Shortage, m.sessions.Shortage
}

// maxWindow limits the acquired offsets even within one batch, so that a snapshot always fits in a record.
func (m *Manager) maxWindow() int64 { return min(1<<14, m.cfg.MaxBatch/10) }

// maxUnfinished is maxWindow for a group with a backoff, where each offset can also need a time and a finished span.
func (m *Manager) maxUnfinished() int64 { return min(1<<14, m.cfg.MaxBatch/40) }

// call sends a request to another state machine. done receives the response in a later step.
func call[R event.Body](m *Manager, to event.Machine, req event.Body, done func(R)) event.RequestID {
	return wait.Send(m.calls, m.out, to, req, done)
}
