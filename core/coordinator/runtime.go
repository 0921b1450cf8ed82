package coordinator

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/fair"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/timer"
	"github.com/highwater-log/highwater/core/wait"
)

// State is the state machine of one partition.
type State interface {
	// Replay applies a record from the log. A nil value is a tombstone. The slices are valid only during the call. An
	// error makes the partition unavailable.
	Replay(key, value []byte) error
	// Loaded is called once, after the last Replay.
	Loaded()
	// Handle serves a call. The State responds through its Partition, immediately or later.
	Handle(c *Call)
}

// TxnState is a State whose log has transactional records.
type TxnState interface {
	State
	// ReplayTxn is Replay for a record in a producer's transaction.
	ReplayTxn(producer event.Producer, key, value []byte) error
	// ReplayMarker ends a producer's transaction.
	ReplayMarker(m event.Marker)
}

// Config configures a Runtime.
type Config struct {
	Node         event.NodeID
	Role         event.Role // of the runtime itself; it makes the IDs of its requests unique in the broker
	Shard        uint8      // index of this worker's shard
	Shards       int
	Topic        string      // name of the internal topic
	MaxBatch     int         // largest batch that fits in a journal frame, in bytes
	MaxBytes     int64       // memory for all States; 0 for no limit
	Pools        fair.Policy // divides MaxBytes, and the keys of each partition, among principals
	WriteTimeout event.Time  // how long a batch may take to commit before its responses fail
	NewState     func(*Partition) State
	// Settings, if not nil, lets the topic's max.message.bytes raise Partition.LargestRecord.
	Settings *metadata.Settings
}

// Runtime is the state machine that hosts the coordinators of one internal topic on one worker.
type Runtime struct {
	cfg        Config
	image      *metadata.Image
	partitions []*Partition          // by partition number; nil if not led here
	byID       map[uint64]*Partition // lookups only
	requests   *wait.Calls           // to other state machines; also numbers partitions, calls and timers
	deadlines  timer.Heap            // by Partition.id
	unflushed  []*Partition          // may have a batch to send

	largestBatch int           // bytes; as of image
	share        fair.Share    // as of image
	memory       fair.Pool     // bytes charged by all States
	keyShortage  fair.Shortage // of any partition
	nextWarning  event.Time    // see Partition.Warn

	// The current step.
	now     event.Time
	wall    int64
	reached int64
	date    int64
	out     *event.Buf
}

// New returns a runtime, which starts loading partitions at its first ImageUpdate.
func New(cfg Config) *Runtime {
	self := event.Machine{Role: cfg.Role, Index: cfg.Shard}
	return &Runtime{
		cfg: cfg, byID: map[uint64]*Partition{}, requests: wait.NewCalls(self), memory: fair.Pool{Limit: cfg.MaxBytes},
	}
}

// Step applies a message or a tick. The last event of a turn sends the records written in that turn.
func (r *Runtime) Step(ev *event.Event, out *event.Buf) {
	r.now = ev.Now
	r.wall = ev.Wall
	r.reached = ev.Reached()
	r.date = ev.Date()
	r.out = out

	if ev.Kind == event.KindMessage {
		r.onMessage(ev)
	} else {
		r.fireTimers()
	}
	if !ev.More {
		r.flush()
	}
}

func (r *Runtime) fireTimers() {
	for {
		id, due := r.deadlines.Pop(r.now)
		if !due {
			return
		}
		r.byID[id].fireTimers()
	}
}

// flush sends the records that the partitions have written in this turn.
func (r *Runtime) flush() {
	for _, p := range r.unflushed {
		p.flush()
	}
	clear(r.unflushed)
	r.unflushed = r.unflushed[:0]
}

// NextDeadline returns when the next KindTick is due.
func (r *Runtime) NextDeadline() event.Time { return r.deadlines.Next() }

// LoadFailure returns why the first partition with a record that cannot be replayed has stopped loading, or "".
func (r *Runtime) LoadFailure() string {
	for _, p := range r.partitions {
		if p != nil && p.notLoaded.Reason != "" {
			return p.notLoaded.Reason
		}
	}
	return ""
}

// HasWrites reports whether records are waiting for the end of the turn.
func (r *Runtime) HasWrites() bool { return len(r.unflushed) > 0 }

func (r *Runtime) onMessage(ev *event.Event) {
	switch m := ev.Body.(type) {
	case *event.ImageUpdate:
		r.onImage(m.Image.(*metadata.Image))
	case *event.CoordinatorCall:
		r.onCall(m.Partition, &Call{
			Request: m.Request, principal: m.Principal, from: ev.From, requestID: ev.RequestID, index: m.Index,
		})
	case *event.ShardData:
		r.requests.Complete(ev.RequestID, m)
		if len(m.Held) > 0 { // The buffers are returned even if the partition has been unloaded.
			r.out.SendMachine(ev.From, ev.RequestID, &event.ReturnBuffers{Held: m.Held})
		}
	default:
		r.requests.Complete(ev.RequestID, m)
	}
}

// onImage unloads the partitions whose leader epoch has ended, and starts loading those newly led by this shard.
func (r *Runtime) onImage(image *metadata.Image) {
	r.image = image
	r.share = r.cfg.Pools.At(image)
	for number, p := range r.partitions {
		if p != nil && p.epochEnded() {
			p.unload()
			r.partitions[number] = nil
		}
	}

	topic := image.TopicNamed(r.cfg.Topic)
	if topic == nil {
		return
	}
	r.largestBatch = r.cfg.MaxBatch
	if r.cfg.Settings != nil {
		assignment, _ := image.Assignment(topic.TP(0), r.cfg.Settings.At(image, r.cfg.Node))
		r.largestBatch = max(r.largestBatch, int(assignment.Limits.MaxMessageBytes))
	}
	for len(r.partitions) < int(topic.Count()) {
		r.partitions = append(r.partitions, nil)
	}
	for assignment := range topic.Partitions() {
		tp := event.TP{Topic: topic.ID, Partition: assignment.Number}
		led := assignment.Leader == r.cfg.Node &&
			image.ShardOf(r.cfg.Node, r.cfg.Shards, topic.ID, assignment) == r.cfg.Shard
		if led && r.partitions[tp.Partition] == nil {
			r.partitions[tp.Partition] = r.load(tp, assignment)
		}
	}
}

func (r *Runtime) onCall(partition int32, c *Call) {
	if int(partition) >= len(r.partitions) || r.partitions[partition] == nil {
		if mutant.Enabled(mutant.CoordinatorDropsCall) {
			return
		}
		r.send(c, c.Request.ErrorReply(event.Failure{Code: event.CodeNotCoordinator}))
		return
	}
	p := r.partitions[partition]
	if p.notLoaded.Code != event.CodeNone {
		r.send(c, c.Request.ErrorReply(p.notLoaded))
		return
	}
	c.id = r.requests.NextNumber()
	p.calls[c.id] = c
	p.state.Handle(c)
	p.endOperation()
}

func (r *Runtime) send(c *Call, reply event.Body) {
	r.out.SendMachine(c.from, c.requestID, &event.CoordinatorResult{Index: c.index, Reply: reply})
}
