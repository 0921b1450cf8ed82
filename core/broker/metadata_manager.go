package broker

import (
	"cmp"

	"github.com/highwater-log/highwater/core/broker/lifecycle"
	"github.com/highwater-log/highwater/core/controller/active"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/metadata/metalog"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/core/wait"
)

// phase is the metadata manager's stage in startup or shutdown.
type phase uint8

const (
	opening            phase = iota // opening the metadata store
	discovering                     // discovering or bootstrapping the cluster
	savingIdentity                  // persisting the cluster and node IDs
	catchingUp                      // catching up on the metadata log while the shards recover
	savingIncarnations              // persisting the shards' incarnations (K-8)
	registering                     // registering with the active controller
	serving                         // serving requests
	stopping                        // stopping the shards, then the metadata store
)

// metadataManager is the state machine that owns this broker's replica of the metadata log, its metadata image and
// its registration. While it leads the quorum it also runs the active controller.
type metadataManager struct {
	node        event.NodeID
	incarnation event.UUID
	cluster     event.UUID // the proposed ID until the directory has one
	quorum      []event.Voter
	address     string // the advertised inter-broker address
	times       quorumTimes
	rng         *rand.Source
	settings    *metadata.Settings
	maxBatch    int // maximum size of a metadata batch in bytes
	shards      int
	// snapshotBytes is Config.SnapshotBytes.
	snapshotBytes int64
	snapshotPiece int32

	logDirs         []event.LogDir
	offline         []bool // by shard: its disk is missing or has failed
	registersLayout bool   // see Config.RegistersLayout
	rebuild         rebuildState
	failures        storeFailures
	level           levelGate
	// unreadable is nil unless the broker is about to halt because it cannot read its metadata log.
	unreadable *suspectedDamage
	// recoveryEpoch is Config.RecoveryEpoch.
	recoveryEpoch int32

	lifecycle *lifecycle.Lifecycle
	store     *store.Store
	now       event.Time
	wall      int64
	clocks    peerClocks

	phase       phase
	awaitedSave uint64 // the hard state save that the current phase waits for
	discovery   discovery
	log         *metalog.Log
	requestSeq  uint64 // sequence number of the last request to another broker
	image       *metadata.Image
	applier     imageApplier
	snapshot    snapshotWriter
	moreWork    bool   // work remains; request an immediate tick
	readOnly    bool   // the metadata log accepts no more appends
	damaged     bool   // the log had corrupt ranges at the last check
	repairs     uint64 // number of times that corruption was repaired

	ready            []*event.ShardReady // by shard; nil until recovered
	stopped          []bool              // by shard
	registration     registration
	claim            idClaim
	heartbeats       heartbeatTimer
	suspects         suspects
	freshness        freshness
	survey           survey
	rolledBack       bool               // see isRolledBack
	shutdownDeadline event.Time         // end of controlled shutdown; 0 until it starts
	unreachable      []event.NodeID     // peers found not listening during controlled shutdown
	pending          []localRequest     // local requests waiting for a controller
	forwarded        []forwardedRequest // local requests sent to a remote controller
	active           *active.Controller // idle unless this broker leads the quorum
	held             []heldResponse     // responses waiting for their records to be published
	publisher        publisher
	eviction         trashEviction
	load             loadReporter
}

func newMetadataManager(cfg *Config, settings *metadata.Settings) *metadataManager {
	s := cfg.Metadata
	s.Machine, s.NewDerived = event.MetadataManager, metalog.NewControlState
	s.RecheckAfter = recheckAfter
	limit := int(maxBatch(&s))
	mm := &metadataManager{
		node: cfg.Node, incarnation: cfg.Incarnation, cluster: cfg.Cluster, quorum: cfg.Quorum,
		address: cfg.Address, times: cfg.quorumTimes(),
		rng: rand.New(cfg.Rand.Uint64()), settings: settings, maxBatch: limit, shards: len(cfg.Shards),
		publisher: publisher{
			shardLimits: cfg.initialLimits(settings), cleanerBytes: cfg.MaxCleanerBytes,
			task: wait.NewTaskSlot(event.MetadataManager, cfg.changesPerStep()),
		},
		applier:       imageApplier{task: wait.NewTaskSlot(event.MetadataManager, cfg.changesPerStep())},
		snapshotBytes: cfg.SnapshotBytes,
		snapshotPiece: cmp.Or(cfg.SnapshotPiece, 1<<20),
		logDirs:       cfg.logDirs(), offline: make([]bool, len(cfg.Shards)), recoveryEpoch: cfg.RecoveryEpoch,
		failures:        newStoreFailures(cfg),
		registersLayout: cfg.RegistersLayout,
		level:           levelGate{supported: cmp.Or(cfg.MaxLevel, event.MaxLevel)},
		lifecycle: lifecycle.New(lifecycle.Identity{
			Node: cfg.Node, Incarnation: cfg.Incarnation, Endpoints: cfg.endpoints(), Rack: cfg.Rack,
			Shards: len(cfg.Shards), MaxLevel: cfg.MaxLevel,
		}),
		registration: registration{next: event.Never}, heartbeats: heartbeatTimer{next: event.Never},
		store:   store.New(s),
		ready:   make([]*event.ShardReady, len(cfg.Shards)),
		stopped: make([]bool, len(cfg.Shards)),
	}
	mm.active = newActiveController(cfg, mm)
	return mm
}

// standalone reports whether the broker runs without an inter-broker listener, so that no other broker can join.
func (mm *metadataManager) standalone() bool { return len(mm.quorum) == 0 }

// self returns this broker's identity in the quorum. The store must be open.
func (mm *metadataManager) self() event.Voter {
	id := event.VoterID{Node: mm.node, Directory: mm.store.Hard().Directory}
	return event.Voter{VoterID: id, Address: mm.address}
}

// Step applies one event.
func (mm *metadataManager) Step(ev *event.Event, out *event.Buf) {
	mm.now, mm.wall = ev.Now, ev.Wall
	mm.warnOfClock(out)
	if mm.unreadable != nil {
		mm.stepUnreadable(ev, out)
		return
	}
	switch ev.Kind {
	case event.KindStart:
		mm.failures.startedAt = ev.Now
		mm.store.Open(ev.Now, out)
	case event.KindTick:
		mm.store.OnTick(ev.Now, out)
	case event.KindIODone:
		mm.store.OnIO(ev, out)
		mm.snapshot.tooSmall = logExtent{} // a restored index makes the size of the log more exact
	case event.KindStop:
		mm.beginShutdown(out)
	case event.KindMessage:
		mm.onMessage(ev, out)
	case event.KindRequest:
		mm.onPeerRequest(ev, out)
	case event.KindResponse:
		mm.onPeerResponse(ev, out)
	case event.KindConnClosed:
		mm.onConnClosed(ev.RequestID.Conn)
	default:
		invariant.Violated("K-4: metadata manager got unexpected event kind %d", ev.Kind)
	}
	mm.maybeReopen(out)
	mm.poll(out)
	if !ev.More {
		busy := mm.moreWork || mm.NeedsEndTurn()
		mm.store.EndTurn(ev.Now, out)
		if busy || mm.NeedsEndTurn() {
			mm.poll(out)
			mm.store.EndTurn(ev.Now, out) // what poll appended would otherwise wait for an unrelated event
		}
	}
}

// onMessage handles a message from a local router or shard.
func (mm *metadataManager) onMessage(ev *event.Event, out *event.Buf) {
	switch m := ev.Body.(type) {
	case *event.ShardReady:
		mm.ready[ev.From.Index] = m
	case *event.ShardFailed:
		mm.onShardFailed(int(ev.From.Index))
		mm.noteDamage(int(ev.From.Index), m.Damage, out)
	case *event.ShardWritable:
		mm.failures.shardWritable = true
	case *event.DiskSpace:
		mm.checkTrashSpace(m, out)
		mm.onDiskSpace(m, out)
	case *event.ShardLoad:
		mm.load.onShardLoad(mm.directories()[1+int(ev.From.Index)], m)
		mm.load.spares.record(mm.now, ev.From.Index, m.SpareBytes)
		mm.load.preallocated.record(mm.now, ev.From.Index, m.PreallocatedBytes)
		mm.load.demand[ev.From.Index] = m.SpaceDemand
		mm.measureTrash(m)
	case *event.Task:
		mm.active.OnTaskReturned(m)
		mm.applier.task.OnReturned(m)
		mm.publisher.task.OnReturned(m)
	case *event.DiskFull:
		mm.evictTrash(int(ev.From.Index), out)
	case *event.AdminReply: // of an eviction, which is repeated if the disk stays full
	case *event.LeaderAcksRequested:
		mm.noteLeaderAcks()
	case *event.ConfirmImage:
		mm.onConfirmImage(ev, out)
	case *event.PeerFailed:
		mm.onPeerFailed(m.Peer)
	case *event.ShardStopPrepared:
		mm.onStopPrepared(m)
	case *event.ShardStopped:
		mm.stopped[ev.From.Index] = true
	case *event.ShardAssigned, *event.ImageAdopted:
		mm.publisher.onAck(ev.From)
	case *event.AlterPartition:
		m.Broker = mm.node
		if me := mm.image.Broker(mm.node); me != nil {
			m.Epoch = me.Epoch
		}
		mm.submit(ev.From, ev.RequestID, nil, m)
	case *event.CommitTier:
		m.Broker = mm.node
		mm.submit(ev.From, ev.RequestID, nil, m)
	case *event.Forward:
		mm.submit(ev.From, ev.RequestID, m.Client, m.Request.(event.Request))
	case *event.CancelRequest:
		mm.cancelRequest(ev.From, ev.RequestID, out)
	case event.Request:
		mm.submit(ev.From, ev.RequestID, nil, m)
	default:
		invariant.Violated("K-4: metadata manager got unexpected message %T", ev.Body)
	}
}

// NextDeadline returns when the next KindTick is due.
func (mm *metadataManager) NextDeadline() event.Time {
	if mm.unreadable != nil {
		return mm.unreadable.deadline
	}
	if mm.moreWork {
		return mm.now
	}
	next := min(mm.store.NextDeadline(), mm.reopenDeadline())
	if mm.phase == discovering && mm.store.State() == store.Ready { // Otherwise poll starts no round of discovery.
		next = min(next, mm.discovery.next)
	}
	if mm.claimIsPending() {
		next = min(next, mm.claim.deadline)
	}
	if mm.log == nil || mm.readOnly || mm.store.State() != store.Ready {
		return next
	}
	if mm.phase == stopping { // The other deadlines are no longer acted on, so they would stay due.
		return min(next, mm.log.NextDeadline())
	}
	for i := range mm.pending {
		j := &mm.pending[i]
		next = min(next, j.deadline)
		if j.retryAt > mm.now {
			next = min(next, j.retryAt)
		}
	}
	for _, at := range [...]event.Time{
		mm.rebuild.notBefore, mm.eviction.metadataDueAt(), mm.resignationTime(), mm.snapshot.dueAt,
	} {
		if at > mm.now {
			next = min(next, at)
		}
	}
	for i := range mm.forwarded {
		next = min(next, mm.forwarded[i].deadline)
	}
	return min(next, mm.log.NextDeadline(), mm.registration.next, mm.heartbeats.next, mm.active.NextDeadline(),
		mm.nextShutdownDeadline())
}

// NeedsEndTurn reports whether there may be work for the end of the turn that NextDeadline does not show.
func (mm *metadataManager) NeedsEndTurn() bool {
	return mm.log != nil && mm.log.NeedsPoll() || mm.store.NeedsEndTurn()
}

// SkipEndTurn ends a turn that has left no work.
func (mm *metadataManager) SkipEndTurn(now event.Time) { mm.store.SkipEndTurn(now) }

// poll reacts to the state of the store and the log, then does all work that is ready.
func (mm *metadataManager) poll(out *event.Buf) {
	if mm.unreadable != nil {
		return
	}
	mm.moreWork = false
	switch mm.store.State() {
	case store.ReadOnly:
		if len(mm.logDirs) > 1 && !mm.standalone() { // it would be fenced, although other disks work
			mm.haltOnMetadata(mm.store.Refusal(), out)
			return
		}
		mm.runReadOnly(mm.store.Refusal(),
			"the metadata disk failed; see 'highwater cluster status'", out)
		return
	case store.Refused, store.Failed:
		mm.haltOnMetadata(mm.store.Refusal(), out)
		return
	case store.Stopped:
		mm.halt(event.HaltClean, "", out)
		return
	case store.Stopping: // the store cannot stop until completed reads are collected; discard them
		for _, done := range mm.store.TakeReads() {
			done.Drop(out)
		}
		return
	}
	if mm.log != nil {
		mm.log.Poll(mm.now, mm.wall, out)
		if reason := mm.log.Halted(); reason != "" {
			mm.halt(event.HaltLost, "the local metadata log conflicts with the quorum's: "+reason, out)
			return
		}
		if code, reason := mm.log.Partition().Offline(); code != event.CodeNone && mm.phase < stopping &&
			!mm.snapshotCanRepair() {
			mm.failMetadataLog(damagedLog(reason), out)
			return
		}
	}
	for mm.advance(out) {
	}
	if len(mm.survey.waiting) > 0 {
		mm.releaseConfirmations(out)
	}
}

// advance does one unit of work in the current phase and reports whether it should be called again.
func (mm *metadataManager) advance(out *event.Buf) bool {
	switch mm.phase {
	case opening:
		return mm.store.State() == store.Ready && mm.checkDirectory(out)
	case discovering:
		return mm.discoverCluster(out)
	case savingIdentity:
		return mm.store.HardSaves() >= mm.awaitedSave && !mm.awaitsClaimAsVoter(out) && mm.joinQuorum(out)
	case stopping:
		mm.stopStore(out)
		return false
	}
	if mm.applyCommitted(out) || mm.adoptLevel(out) {
		return true
	}
	mm.chooseClockPeers(out)
	if mm.awaitsClaimAsLeader(out) {
		return false
	}
	if mm.runController(out) {
		return true
	}
	mm.maybeSnapshot(out)
	switch mm.phase {
	case catchingUp:
		return mm.caughtUp() && mm.saveIncarnations(out)
	case savingIncarnations:
		return mm.store.HardSaves() >= mm.awaitedSave && mm.beginRegistration()
	case registering:
		return mm.advanceRegistration(out)
	}
	switch {
	case mm.shutdownDeadline == 0:
		mm.confirmImage()
		intervalBegan := mm.maybeHeartbeat(out)
		mm.checkMetadataSpace(out)
		if mm.stopForRebuild(out) || intervalBegan {
			return true
		}
	case mm.phase == serving && mm.advanceControlledShutdown(out):
		return true
	}
	return mm.publish(out) || mm.forwardPending(out)
}

// halt terminates the broker.
func (mm *metadataManager) halt(code event.HaltCode, text string, out *event.Buf) {
	if mm.lifecycle.State() == lifecycle.Stopped {
		return
	}
	mm.phase = stopping
	mm.lifecycle.Stop()
	out.Halt(code, text)
}
