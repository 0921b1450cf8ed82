package share

import (
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/acl"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/timer"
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
	// ResolveOffset finds a record by time within a batch. If it is nil, a group starts with the whole batch.
	ResolveOffset func(event.ListOffsetsPartitionReply, int64) event.ListOffsetsPartitionReply
	// Inflate returns the uncompressed records of a batch. If it is nil, compressed records are not copied.
	Inflate func(b record.Batch, dst []byte) ([]byte, error)
}

// Approximate sizes in bytes, for Config.Memory.
const (
	sessionSize   = 512 // without its IDs and partitions
	itemSize      = 256 // a partition of a session, with its part of a request
	partitionSize = 768 // without the group's ID, which outlives the sessions and is in each message
	spanSize      = 48
)

// Manager is the state machine that serves the share groups of one worker.
type Manager struct {
	cfg    Config
	image  *metadata.Image // nil until the broker is ready
	guard  *acl.Guard
	groups map[string]*group
	byConn map[event.ConnID][]*session

	sessions     int
	memory       int64
	writing      int // partitions with dead letters in flight
	sendingBytes int // of their batches

	lastID    uint64
	calls     map[uint64]func(event.Body) // await responses from other state machines
	tasks     map[uint64]*task
	deadlines timer.Heap // by task ID
	runnable  []*task

	// The current step.
	now  event.Time
	wall int64
	out  *event.Buf
}

// task is a partition or a request. It runs at the end of a turn in which it was woken or its deadline passed, and then
// does whatever its state allows.
type task struct {
	id    uint64
	run   func() (next event.Time)
	woken bool
}

// New returns a manager, which refuses requests until its first ImageUpdate.
func New(cfg Config) *Manager {
	return &Manager{
		cfg: cfg, guard: acl.NewGuard(cfg.Settings), groups: map[string]*group{}, byConn: map[event.ConnID][]*session{},
		calls: map[uint64]func(event.Body){}, tasks: map[uint64]*task{},
	}
}

// Step applies a message or a tick.
func (m *Manager) Step(ev *event.Event, out *event.Buf) {
	m.now, m.wall, m.out = ev.Now, ev.Wall, out
	if ev.Kind == event.KindMessage {
		m.onMessage(ev)
	}
	for id, due := m.deadlines.Pop(m.now); due; id, due = m.deadlines.Pop(m.now) {
		m.wake(m.tasks[id])
	}
	for !ev.More && len(m.runnable) > 0 {
		t := m.runnable[0]
		m.runnable[0], m.runnable, t.woken = nil, m.runnable[1:], false
		if m.tasks[t.id] == nil {
			continue
		}
		if next := t.run(); next == event.Never {
			m.deadlines.Cancel(t.id)
		} else {
			m.deadlines.Set(t.id, next)
		}
	}
}

// NextDeadline returns when the next KindTick is due.
func (m *Manager) NextDeadline() event.Time { return m.deadlines.Next() }

// HasWork reports whether work is waiting for the end of the turn.
func (m *Manager) HasWork() bool { return len(m.runnable) > 0 }

func (m *Manager) onMessage(ev *event.Event) {
	switch body := ev.Body.(type) {
	case *event.ImageUpdate:
		m.image = body.Image.(*metadata.Image)
		for _, id := range slices.Sorted(maps.Keys(m.groups)) {
			m.groups[id].onImage()
		}
	case *event.CoordinatorCall:
		from, id := ev.From, ev.RequestID
		respond := func(reply event.Body) { m.out.SendMachine(from, id, &event.CoordinatorResult{Reply: reply}) }
		if req, ok := body.Request.(*event.ShareFetch); ok {
			m.serve(req, id.Conn, respond)
		} else {
			m.resume(body.Request.(*event.ShareOp))
			respond(&event.ShareResult{})
		}
	case *event.CancelRequest: // the connection has closed
		for _, s := range slices.Clone(m.byConn[ev.RequestID.Conn]) {
			s.close()
		}
	case *event.ShardState: // repeats until the shard receives ShardUnwatch
		if onState := m.calls[ev.RequestID.Seq]; onState != nil {
			onState(body)
		}
	default:
		done := m.calls[ev.RequestID.Seq]
		if done == nil {
			invariant.Violated("SG-1: share manager received unexpected message %T", body)
		}
		delete(m.calls, ev.RequestID.Seq)
		done(body)
	}
}

// resume loads a partition that has unwritten dead letters.
func (m *Manager) resume(op *event.ShareOp) {
	if m.image == nil || m.full() {
		return
	}
	if _, p := m.image.Partition(op.TP); p != nil && p.Leader == m.cfg.Node {
		m.group(op.CoordinatorKey()).partition(op.TP).load()
	}
}

func (m *Manager) full() bool { return m.cfg.Memory > 0 && m.memory >= m.cfg.Memory }

// resize changes the size that is counted for an object.
func (m *Manager) resize(size *int64, to int) {
	m.memory += int64(to) - *size
	*size = int64(to)
}

func (m *Manager) startTask(t *task, run func() event.Time) {
	m.lastID++
	t.id, t.run = m.lastID, run
	m.tasks[t.id] = t
	m.wake(t)
}

func (m *Manager) stopTask(t *task) {
	delete(m.tasks, t.id)
	m.deadlines.Cancel(t.id)
}

func (m *Manager) wake(t *task) {
	if !t.woken {
		t.woken, m.runnable = true, append(m.runnable, t)
	}
}

// call sends a request, whose ID is unique in the broker. done receives the response in a later step.
func call[R event.Body](m *Manager, to event.Machine, req event.Body, done func(R)) event.RequestID {
	m.lastID++
	self := event.Machine{Role: event.RoleShare, Index: m.cfg.Worker}
	id := event.RequestID{Seq: 1<<63 | uint64(event.NewIOID(self, m.lastID))}
	m.calls[id.Seq] = func(reply event.Body) { done(reply.(R)) }
	m.out.SendMachine(to, id, req)
	return id
}
