package broker

import (
	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/lifecycle"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/metalog"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
)

// phase is the metadata manager's stage in startup or shutdown.
type phase uint8

const (
	opening     phase = iota // opening the metadata store
	joining                  // discovering or bootstrapping the cluster
	claiming                 // persisting the cluster and node IDs
	catching                 // catching up on the metadata log while the shards recover
	remembering              // persisting the shards' incarnations (K-8)
	registering              // registering with the active controller
	serving                  // serving requests
	ending                   // stopping the shards, then the metadata store
)

// metadataManager is the state machine that owns this broker's replica of the metadata log, its metadata image and
// its registration. While it leads the quorum it also acts as the active controller.
type home struct {
	node        event.NodeID
	incarnation event.UUID
	cluster     event.UUID // the proposed ID until the directory has one
	quorum      []event.Voter
	times       quorumTimes
	dice        *rand.Source
	settings    *metadata.Settings
	maxBatch    int // maximum size of a metadata batch in bytes
	shards      int
	// snapshotBytes is Config.SnapshotBytes.
	snapshotBytes int64

	life  *lifecycle.Lifecycle
	store *store.Store
	now   event.Time
	wall  int64

	phase     phase
	saves     uint64 // the hard state save that the current phase waits for
	join      join
	log       *metalog.Log
	asked     uint64 // sequence number of the last request to another broker
	image     *metadata.Image
	restoring restoring
	snapshot  snapshot
	eager     bool   // work remains; request an immediate tick
	frozen    bool   // the metadata log accepts no more appends
	hurt      bool   // the log had corrupt ranges at the last check
	healed    uint64 // number of times that corruption was repaired

	ready      []*event.ShardReady // by shard; nil until recovered
	stopped    []bool              // by shard
	registrar  registrar
	pulse      pulse
	leaving    event.Time     // end of controlled shutdown; 0 until it starts
	absent     []event.NodeID // peers found not listening during controlled shutdown
	jobs       []job          // local requests waiting for a controller
	errands    []errand       // local requests sent to a remote controller
	desk       desk           // used only while this broker leads the quorum
	owed       []owed         // responses waiting for their records to be published
	publishing publishing
}

func newHome(cfg *Config, settings *metadata.Settings) *home {
	s := cfg.Metadata
	s.Machine, s.NewDerived = event.MetadataManager, metalog.NewMarks
	limit := int(maxBatch(&s))
	return &home{
		node: cfg.Node, incarnation: cfg.Incarnation, cluster: cfg.Cluster, quorum: cfg.Quorum, times: cfg.quorumTimes(),
		dice: rand.New(cfg.Rand.Uint64()), settings: settings, maxBatch: limit, shards: len(cfg.Shards),
		snapshotBytes: cfg.SnapshotBytes,
		life: lifecycle.New(lifecycle.Identity{
			Node: cfg.Node, Incarnation: cfg.Incarnation, Endpoints: cfg.Endpoints, Rack: cfg.Rack,
			Shards: len(cfg.Shards),
		}),
		desk: desk{before: event.NoNode, controller: controller.New(controller.Config{
			Node: cfg.Node, Settings: settings, Rand: cfg.Rand, MaxBytes: limit - record.HeaderSize, MaxPartitions: cfg.MaxPartitions,
			MaxTopics: cfg.MaxTopics, MinISR: cfg.minISR(),
		})},
		registrar: registrar{next: event.Never}, pulse: pulse{next: event.Never},
		store:   store.New(s),
		ready:   make([]*event.ShardReady, len(cfg.Shards)),
		stopped: make([]bool, len(cfg.Shards)),
	}
}

// Step applies one event.
func (h *home) Step(ev *event.Event, out *event.Buf) {
	h.now, h.wall = ev.Now, ev.Wall
	switch ev.Kind {
	case event.KindStart:
		h.store.Open(ev.Now, out)
	case event.KindTick:
		h.store.OnTick(ev.Now, out)
	case event.KindIODone:
		h.store.OnIO(ev, out)
	case event.KindStop:
		h.stop(out)
	case event.KindMessage:
		h.onMessage(ev, out)
	case event.KindRequest:
		h.onQuestion(ev, out)
	case event.KindResponse:
		h.onAnswer(ev, out)
	case event.KindConnClosed:
		h.onClosed(ev.RequestID.Conn)
	default:
		invariant.Violated("K-4: metadata manager got unexpected event kind %d", ev.Kind)
	}
	h.follow(out)
	if !ev.More {
		h.store.EndTurn(ev.Now, out)
		h.follow(out)
	}
}

// onMessage handles a message from a local router or shard.
func (h *home) onMessage(ev *event.Event, out *event.Buf) {
	switch m := ev.Body.(type) {
	case *event.ShardReady:
		h.ready[ev.From.Index] = m
	case *event.ShardStopped:
		h.stopped[ev.From.Index] = true
	case *event.ShardAssigned, *event.ImageAdopted:
		h.publishing.heard(ev.From)
	case *event.AlterPartition:
		if me := h.image.Broker(h.node); me != nil {
			m.Broker, m.Epoch = h.node, me.Epoch
		}
		h.submit(ev.From, ev.RequestID, m)
	case *event.Forget:
		h.forget(ev.From, ev.RequestID, out)
	case *event.ReplicaFetched: // inter-broker connections belong to worker 0
		out.Reply(ev.RequestID, m)
	case event.Request:
		h.submit(ev.From, ev.RequestID, m)
	default:
		invariant.Violated("K-4: metadata manager got unexpected message %T", ev.Body)
	}
}

// NextDeadline returns when the next KindTick is due.
func (h *home) NextDeadline() event.Time {
	if h.eager {
		return h.now
	}
	next := min(h.store.NextDeadline(), h.join.due())
	if h.log == nil || h.frozen || h.store.State() != store.Ready {
		return next
	}
	for i := range h.jobs {
		j := &h.jobs[i]
		if next = min(next, j.until); j.next > h.now {
			next = min(next, j.next)
		}
	}
	for i := range h.errands {
		next = min(next, h.errands[i].until)
	}
	return min(next, h.log.NextDeadline(), h.registrar.next, h.pulse.next, h.desk.due(), h.leaveDue())
}

// poll reacts to the state of the store and the log, then does all work that is ready.
func (h *home) follow(out *event.Buf) {
	h.eager = false
	switch h.store.State() {
	case store.ReadOnly:
		h.freeze(h.store.Refusal(), "the disk of the metadata log failed; restart the broker when it is repaired", out)
		return
	case store.Refused, store.Failed:
		h.halt(h.store.Refusal().Code, h.store.Refusal().Text, out)
		return
	case store.Stopped:
		h.halt(event.HaltClean, "", out)
		return
	case store.Stopping: // the store cannot stop until completed reads are collected; discard them
		for _, done := range h.store.TakeReads() {
			done.Drop(out)
		}
		return
	}
	if h.log != nil {
		h.log.Follow(h.now, h.wall, out)
		if reason := h.log.Halted(); reason != "" {
			h.halt(event.HaltLost, "the local metadata log conflicts with the quorum's: "+reason, out)
			return
		}
		if code, reason := h.log.Partition().Offline(); code != event.CodeNone && h.phase < ending && !h.heals() {
			h.giveUpLog(damagedLog(reason), out)
			return
		}
	}
	for h.advance(out) {
	}
}

// advance does one unit of work in the current phase and reports whether it should be called again.
func (h *home) advance(out *event.Buf) bool {
	switch h.phase {
	case opening:
		return h.store.State() == store.Ready && h.claim(out)
	case joining:
		return h.seek(out)
	case claiming:
		return h.store.HardSaves() >= h.saves && h.begin(out)
	case ending:
		h.end(out)
		return false
	}
	if h.apply(out) || h.decide(out) {
		return true
	}
	h.note(out)
	switch h.phase {
	case catching:
		return h.caughtUp() && h.remember(out)
	case remembering:
		return h.store.HardSaves() >= h.saves && h.register()
	case registering:
		return h.registered(out)
	}
	switch {
	case h.leaving == 0:
		h.beat(out)
	case h.phase == serving && h.depart(out):
		return true
	}
	return h.publish(out) || h.forward(out)
}

// halt terminates the broker.
func (h *home) halt(code event.HaltCode, text string, out *event.Buf) {
	if h.life.State() == lifecycle.Stopped {
		return
	}
	h.phase = ending
	h.life.Stop(h.now, text)
	out.Halt(code, text)
}
