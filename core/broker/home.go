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

// phase is how far home has come.
type phase uint8

const (
	opening     phase = iota // the metadata store is being opened
	joining                  // a new directory looks for its cluster, or for those that found one with it
	claiming                 // whose directory this is, is being made durable
	catching                 // the metadata log is being caught up with, and the shards are recovering
	remembering              // the lives of the shards are being made durable (K-8)
	registering              // the active controller is asked to register this incarnation
	serving                  // requests are served
	ending                   // nothing is asked for any more: the shards, then the metadata store, are being stopped
)

// home is the machine of the metadata: this broker's member of the quorum, its image, its registration, and the active controller while the
// member leads.
type home struct {
	node        event.NodeID
	incarnation event.UUID
	cluster     event.UUID // for a directory without one
	quorum      []event.Voter
	times       quorumTimes
	dice        *rand.Source
	settings    *metadata.Settings
	maxBatch    int // bytes of one batch of the metadata log
	shards      int
	// snapshotBytes is how long the metadata log grows before it is written down in a snapshot, at least.
	snapshotBytes int64

	life  *lifecycle.Lifecycle
	store *store.Store
	now   event.Time
	wall  int64

	phase     phase
	saves     uint64 // the last save of the hard state that a phase waits for
	join      join
	log       *metalog.Log
	asked     uint64 // questions of this broker to others
	image     *metadata.Image
	restoring restoring // what is being read of a snapshot
	snapshot  snapshot  // what is being written of one
	eager     bool      // there is more to do at once: a tick is due now
	frozen    bool      // the log takes no append any more
	hurt      bool      // there was rot in the log when we last looked
	healed    uint64    // how often it went

	ready      []*event.ShardReady // by shard: what it recovered; nil until then
	stopped    []bool              // by shard: stopped
	registrar  registrar           // asks to be registered
	pulse      pulse               // says that this broker lives
	leaving    event.Time          // until when it waits for others to lead what it leads, once it is asked to stop; 0 before
	absent     []event.NodeID      // who did not listen when it was asked last, since then
	jobs       []job               // what fronts ask for, and nobody decides yet
	errands    []errand            // of these, what the active controller was asked
	desk       desk                // what this broker decides while it is the active controller
	owed       []owed              // answers that wait until this broker shows what they speak of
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
		invariant.Violated("K-4: home got an event of kind %d", ev.Kind)
	}
	h.follow(out)
	if !ev.More {
		h.store.EndTurn(ev.Now, out)
		h.follow(out)
	}
}

// onMessage takes a message of another machine of this broker.
func (h *home) onMessage(ev *event.Event, out *event.Buf) {
	switch m := ev.Body.(type) {
	case *event.ShardReady:
		h.ready[ev.From.Index] = m
	case *event.ShardStopped:
		h.stopped[ev.From.Index] = true
	case *event.ShardAssigned, *event.ImageAdopted:
		h.publishing.heard(ev.From)
	case *event.CreateTopics, *event.DeleteTopics, *event.CreatePartitions, *event.AlterConfigs, *event.AutoCreate, *event.PIDRequest,
		*event.DescribeQuorum, *event.AddVoter, *event.RemoveVoter, *event.UpdateFeatures, *event.UnregisterBroker,
		*event.AlterPartitionReassignments, *event.ElectLeaders:
		h.jobs = append(h.jobs, job{from: ev.From, requestID: ev.RequestID, body: m, until: h.now + patience(m)})
	case *event.AlterPartition:
		if me := h.image.Broker(h.node); me != nil {
			m.Broker, m.Epoch = h.node, me.Epoch
		}
		h.jobs = append(h.jobs, job{from: ev.From, requestID: ev.RequestID, body: m, until: h.now + patience(m)})
	case *event.Forget:
		h.forget(ev.From, ev.RequestID, out)
	case *event.ReplicaFetched: // a follower's connection is this cell's
		out.Reply(ev.RequestID, m)
	default:
		invariant.Violated("K-4: home got a message of type %T", ev.Body)
	}
}

// NextDeadline tells when the next Tick is due.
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

// follow does what the progress of store, log and time allows.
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
	case store.Stopping: // the last word on the disk is being written, and not before everybody has heard what was read: nobody waits for that
		for _, done := range h.store.TakeReads() {
			done.Drop(out)
		}
		return
	}
	if h.log != nil {
		h.log.Follow(h.now, h.wall, out)
		if reason := h.log.Halted(); reason != "" {
			h.halt(event.HaltLost, "the metadata log of this broker and that of its quorum contradict each other: "+reason, out)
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

// advance goes one phase further, or on within it, and reports whether there may be more to do at once.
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

// halt ends the broker.
func (h *home) halt(code event.HaltCode, text string, out *event.Buf) {
	if h.life.State() == lifecycle.Stopped {
		return
	}
	h.phase = ending
	h.life.Stop(h.now, text)
	out.Halt(code, text)
}
