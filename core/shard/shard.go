package shard

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/flow"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/log/tier"
	"github.com/highwater-log/highwater/core/replication"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/core/timer"
)

// Config configures a Shard.
type Config struct {
	Node   event.NodeID // this broker
	Shards int          // number of shards on this broker
	// DiskShards lists the shards of the same data directory, which may include this one.
	DiskShards []int
	// FailsAlone is set if the broker has other data directories, and so outlives a failure of this shard.
	FailsAlone bool
	// Rebuildable is set if other brokers can restore a damaged store. The shard then goes offline instead of halting.
	Rebuildable bool
	// KeepsFailing is set if the broker has reopened its stores several times in a row. A shard that FailsAlone then
	// goes offline after an error in recovery, instead of halting.
	KeepsFailing bool
	// AssignmentsPerStep limits the partitions that are assigned in one step. 0 means unlimited.
	AssignmentsPerStep int
	// RetentionCheck is the interval between retention passes. 0 disables retention.
	RetentionCheck event.Time
	Producers      ProducerConfig
	Replication    replication.Config // New sets Node, Machine, MaxFrame and PageBytes
	// MaxResponseMemory limits the bytes held by in-flight responses. 0 means unlimited.
	MaxResponseMemory int64
	Cleaner           CleanerConfig
	Tier              tier.Config      // New sets Machine, Alloc and Bulk
	NewConverter      func() Converter // if nil, compression.type has no effect
	// ResolveOffset bounds the memory of ListOffsets responses. If it is nil, they hold every batch found.
	ResolveOffset OffsetResolver
	Store         store.Config // New overrides Store.NewDerived
}

// Shard is the state machine for one shard of a broker. It is not safe for concurrent use.
type Shard struct {
	cfg           Config
	store         *store.Store
	replicas      *replication.Set
	now           event.Time
	wall, date    int64  // see event.Event
	reached       int64  // likewise
	readySent     bool   // ShardReady was sent
	readOnly      bool   // the store is read-only, and pending writes have been failed
	unrecoverable string // why the store could not be opened, if the shard is offline for that reason
	stopExpected  bool   // the broker is in a controlled shutdown
	replacement   replacement
	hasAssignment bool         // the first assignment of this process has been applied
	stopRequested bool         // ShardStop has arrived
	terminated    bool         // the store refused to open, failed or stopped
	assignments   []assignment // wait for the store to open, or are partly applied
	assignmentSeq uint64       // counts the assignments of single partitions
	votersStopped event.VotersStopped

	partitions map[event.TP]*partition // lookups only; see orderedPartitions
	ordered    []*partition            // the same, in the store's order; nil after an addition or removal

	responseMemory responseMemory
	bulkReads      bulkReads
	produces       timer.Lanes[*pendingProduce] // requests in progress, by deadline
	deadlines      timer.Heap
	nextKey        uint64
	blocked        produceQueue
	trims          map[uint64]*pendingTrim // DeleteRecords requests in progress
	blockedTrims   []*pendingTrim
	retention      retention
	space          spaceMonitor
	load           loadMeter
	expiry         producerExpiry
	producerLimits producerLimits
	verifier       verifier
	converter      converter
	txnMonitor     txnMonitor
	tier           *tier.Manager
	out            *event.Buf // of the current step, for requests that tier resumes
	cleaner        *cleaner
	watches        watches
	reads          map[uint64]readTarget
	cookie         uint64
	spareRead      *pendingRead    // a complete one whose memory the next read uses, or nil
	singles        []singleProduce // preallocated requests
	count          counters
	trash          trashMeter
}

// partition is a replica together with the state of its clients.
type partition struct {
	*replication.Partition
	flushAcks  ackQueue // acks=1 results waiting for the flushed end
	commitAcks ackQueue // acks=all results waiting for the high watermark
	trims      []trimAck
	watchers   []*watchItem
	owners     producer.Owners
	tier       tiering
	inquiry    *inquiry // leader: about the oldest open transaction; may be nil or outdated
	traffic    trafficMeter
	batchBytes int64      // of the first batch in the latest read of history
	rollAt     event.Time // earliest time of the next roll for max.compaction.lag.ms
	eraseAt    event.Time // when to erase the batches below the log start offset; 0 if none are known

	// These follow every assignment, because they change without an epoch.
	mirror        event.MirrorRole
	deleted       bool
	deletedMs     int64
	assignmentSeq uint64 // Shard.assignmentSeq after the latest one
}

// New returns a shard. It opens its store when it receives a KindStart event.
func New(cfg Config) *Shard {
	cfg.Producers.Limit = cmp.Or(cfg.Producers.Limit, producer.DefaultLimit)
	cfg.Store.NewDerived = cfg.Producers.newTable
	cfg.Replication.Node = cfg.Node
	cfg.Replication.Machine = cfg.Store.Machine
	cfg.Replication.MaxFrame = cfg.Store.MaxFrame
	cfg.Replication.PageBytes = cfg.Producers.PageBytes
	s := &Shard{
		cfg:            cfg,
		store:          store.New(cfg.Store),
		partitions:     map[event.TP]*partition{},
		produces:       timer.Lanes[*pendingProduce]{Pending: func(w *pendingProduce) bool { return !w.closed }},
		trims:          map[uint64]*pendingTrim{},
		retention:      retention{period: cfg.RetentionCheck},
		responseMemory: responseMemory{limit: cfg.MaxResponseMemory},
		expiry:         producerExpiry{cfg: cfg.Producers},
		producerLimits: newProducerLimits(cfg.Producers),
		verifier:       newVerifier(cfg.Store.Machine),
		txnMonitor:     txnMonitor{at: event.Never, resolver: resolver{inFlight: map[uint64]*inquiry{}}},
		watches:        watches{byRequest: map[event.RequestID]*watch{}, bySession: map[sessionKey]*watch{}},
		reads:          map[uint64]readTarget{},
	}
	s.converter.create = cfg.NewConverter
	cfg.Tier.Machine, cfg.Tier.Alloc = cfg.Store.Machine, cfg.Store.Alloc
	s.replicas = replication.New(cfg.Replication, s.store)
	s.bulkReads.waiting = map[flow.User][]*pendingRead{}
	cfg.Tier.Bulk = s.sending()
	s.tier = tier.New(cfg.Tier)
	s.cleaner = newCleaner(s)
	return s
}

func (s *Shard) sending() *flow.Limiter   { return s.replicas.Limiter(event.Sending) }
func (s *Shard) receiving() *flow.Limiter { return s.replicas.Limiter(event.Receiving) }

// Step handles one event and appends the resulting effects to out.
func (s *Shard) Step(ev *event.Event, out *event.Buf) {
	if back, ok := ev.Body.(*event.ReturnBuffers); ok {
		s.responseMemory.unpin(back.Held)
		for _, memory := range back.Held {
			out.Drop(memory)
		}
		if len(s.responseMemory.waiting) == 0 {
			return
		}
	}
	s.notePause(ev.Now)
	s.now, s.wall, s.date, s.reached, s.out = ev.Now, ev.Wall, ev.Date(), ev.Reached(), out
	if s.terminated {
		s.stepTerminated(ev, out)
		return
	}
	s.replicas.Begin(ev.Now)
	s.tier.Begin(ev, out)
	switch ev.Kind {
	case event.KindStart:
		s.store.Open(ev.Now, out)
	case event.KindIODone:
		if s.cfg.Store.Offline == "" { // otherwise the operation belongs to the store that was abandoned
			s.store.OnIO(ev, out)
		}
	case event.KindTick:
		s.store.OnTick(ev.Now, out)
		s.runTimers(out)
	case event.KindResponse:
		s.replicas.OnFetchResponse(ev, out)
	case event.KindMessage:
		s.onMessage(ev, out)
	default:
		invariant.Violated("H-2: shard received unexpected event kind %d", ev.Kind)
	}
	s.pollStore(out)
	s.space.run(s, out)
	if s.cleaner.enabled {
		s.cleaner.step(ev, out)
	}
	if !s.terminated {
		if len(s.responseMemory.waiting) > 0 {
			s.resumeReads(out)
		}
		s.bulkReads.expire(s, out)
		s.tier.Run(ev.Kind == event.KindTick)
	}
	for !ev.More && !s.terminated {
		s.store.EndTurn(ev.Now, out)
		if !s.pollStore(out) {
			break
		}
	}
	if !ev.More && !s.terminated {
		s.replicas.EndTurn(out)
	}
	s.space.announceShortage(s, out)
	s.sending().Flush(s.now, out)
	s.receiving().Flush(s.now, out)
}

// stepTerminated rejects new writes and times out the pending ones, because the broker keeps its connections until its
// slowest store has stopped.
func (s *Shard) stepTerminated(ev *event.Event, out *event.Buf) {
	switch ev.Body.(type) {
	case *event.ShardProduce, *event.ShardDeleteRecords:
		s.onMessage(ev, out)
	}
	s.expireRequests(out)
}

// runTimers does the work that is due. A tick ends many turns, so it calls only the parts whose time has come.
func (s *Shard) runTimers(out *event.Buf) {
	if len(s.assignments) > 0 {
		s.applyAssignments(out)
	}
	if s.now >= min(s.deadlines.Next(), s.produces.Next()) {
		s.expireRequests(out)
	}
	if s.now >= s.retentionDeadline() {
		s.runRetention(out)
	}
	if s.now >= s.expiry.deadline(s.store) {
		s.expiry.run(s, out)
	}
	if s.now >= s.txnMonitor.at {
		s.txnMonitor.run(s, out)
	}
	s.replicas.OnTick(out)
}

func (s *Shard) onMessage(ev *event.Event, out *event.Buf) {
	switch m := ev.Body.(type) {
	case *event.ShardProduce:
		s.onProduce(ev, m, out)
	case *event.TxnResult:
		s.verifier.onResult(ev.RequestID, m)
		s.txnMonitor.resolver.onMarkerResult(s, ev.RequestID, m, out)
	case *event.TxnStatus:
		s.txnMonitor.resolver.onStatus(s, ev.RequestID, m, out)
	case *event.ShardDescribeProducers:
		out.SendMachine(ev.From, ev.RequestID, describeProducers(s.partitions, m))
	case *event.ShardDescribeSizes:
		out.SendMachine(ev.From, ev.RequestID, describeSizes(s, m, out))
	case *event.MeasureLoad:
		out.SendMachine(ev.From, ev.RequestID, s.load.measure(s, m, out))
	case *event.ProbeMirror:
		probeMirror(s, ev, m, out)
	case *event.ShardWatch:
		s.onWatch(ev, m, out)
	case *event.ShardUnwatch:
		s.onUnwatch(ev, m)
	case *event.CancelRequest:
		s.cancelBlocked(ev.RequestID, out)
	case *event.CheckpointBegun:
		s.store.JoinCheckpoint(ev.Now, out)
	case *event.ShortageChanged:
		s.space.onShortageChanged(s, ev.From.Index, m.Shortage)
	case *event.BulkUsage:
		s.replicas.Limiter(m.Direction).OnUsage(s.now, m)
	case *event.BulkRequest:
		s.replicas.Limiter(m.Direction).OnRequest(s.now, ev.From, m)
	case *event.BulkGrant:
		s.replicas.Limiter(m.Direction).OnGrant(s.now, m, out)
		s.bulkReads.resume(s, flow.User(m.User), out)
	case *event.ReaderGone:
		s.bulkReads.drop(s, flow.Connection(ev.RequestID.Conn), out)
	case *event.CacheLimit:
		s.store.SetCacheBytes(m.Bytes, out)
	case *event.ShardRead:
		s.onRead(ev, m, out)
	case *event.ReturnBuffers: // Step has released them, and resumes the reads that wait for their memory.
	case *event.ShardListOffsets:
		s.onListOffsets(ev, m, out)
	case *event.ShardFindEpochEnds:
		s.onFindEpochEnds(ev, m, out)
	case *event.ShardDeleteRecords:
		s.onDeleteRecords(ev, m, out)
	case *event.ShardAssign:
		s.onAssign(ev.From, m, out)
	case *event.ImageStale:
		s.setCutOff(m.CutOff, out)
	case *event.ImageConfirmed:
		s.onImageConfirmed(out)
	case *event.ShardPrepareStop:
		s.stopExpected = true
		s.replicas.PrepareStop(out)
		if m.Report {
			prepared := &event.ShardStopPrepared{Replaceable: s.replicas.ListReplaceable(out)}
			out.SendMachine(ev.From, ev.RequestID, prepared)
		}
	case *event.ShardStop:
		s.stop(out)
	case *event.ReplicaFetch:
		s.replicas.OnFetch(ev, m, out)
	case *event.ObjectResult:
		s.tier.OnResult(m)
	case *event.CommitTierReply:
		s.tier.OnCommitReply()
	case *event.AlterPartitionReply:
		s.replicas.OnAlterPartitionReply(m, out)
	default:
		invariant.Violated("H-2: shard received unexpected message %T", ev.Body)
	}
}

// NextDeadline returns the time at which the shard next needs a tick.
func (s *Shard) NextDeadline() event.Time {
	if s.terminated {
		return min(s.deadlines.Next(), s.produces.Next())
	}
	return min(s.store.NextDeadline(), s.deadlines.Next(), s.produces.Next(), s.retentionDeadline(),
		s.replicas.NextDeadline(), s.expiry.deadline(s.store),
		s.cleaner.deadline(), s.txnMonitor.at, s.tier.NextDeadline(), s.responseMemory.deadline(s.now),
		s.space.deadline(), s.assignmentDeadline(), s.blocked.deadline(s), s.bulkReads.deadlines.Next(),
		s.sending().Deadline(), s.receiving().Deadline())
}

// NeedsEndTurn reports whether the shard may have work for the end of the turn that NextDeadline does not show.
func (s *Shard) NeedsEndTurn() bool {
	waiting := s.blocked.Len() + len(s.blockedTrims) + len(s.watches.changed) + len(s.verifier.ready)
	return waiting > 0 || s.cleaner.job != nil || s.store.NeedsEndTurn() || s.replicas.NeedsEndTurn()
}

// SkipEndTurn ends a turn that has left no work.
func (s *Shard) SkipEndTurn(now event.Time) {
	s.now = now
	s.replicas.Begin(now)
	s.store.SkipEndTurn(now)
}

// pollStore acts on the store's progress: it releases acks, delivers completed reads and retries blocked requests. It
// reports whether a blocked request made progress.
func (s *Shard) pollStore(out *event.Buf) bool {
	if s.store.State() != store.Ready || !s.readySent {
		s.handleStoreState(out)
	}
	if s.terminated {
		return false
	}
	if s.store.TakeCheckpointBegun() {
		s.notifyShards(&event.CheckpointBegun{}, out)
	}
	s.replicas.PollFlushes(out)
	for _, done := range s.store.TakeReads() {
		s.onReadDone(done, out)
	}
	verified := len(s.verifier.ready) > 0 && s.verifier.resume(s, out)
	appended := s.blocked.Len() > 0 && s.blocked.resume(s, out)
	appended = s.replicas.ResumeAppend(out) || appended
	trimmed := len(s.blockedTrims) > 0 && s.resumeTrims(out)
	assigned := s.replicas.ResumeAssignments(out)
	s.replicas.PollRepairs(out)
	if len(s.watches.changed) > 0 {
		s.reportChangedWatches(out)
	}
	return verified || appended || trimmed || assigned
}

// handleStoreState reacts to changes in the store's lifecycle state.
func (s *Shard) handleStoreState(out *event.Buf) {
	switch s.store.State() {
	case store.Ready:
		if !s.readySent {
			s.readySent = true
			s.onStoreReady(out)
		}
	case store.Refused, store.Failed:
		s.onStoreUnusable(out)
	case store.ReadOnly:
		if !s.readOnly {
			s.enterReadOnly(out)
		}
		if s.store.TakeWritable() {
			out.SendMachine(event.MetadataManager, event.RequestID{}, &event.ShardWritable{})
		}
	case store.Stopped:
		s.terminated = true
		s.releaseWaitingReads(out)
		out.SendMachine(event.MetadataManager, event.RequestID{}, &event.ShardStopped{})
	}
}

// onStoreUnusable takes the shard offline if the broker can run without it, and otherwise halts the broker.
func (s *Shard) onStoreUnusable(out *event.Buf) {
	r := s.store.Refusal()
	switch {
	case r.Code != event.HaltDisk && s.cfg.Rebuildable && !r.OtherVersion:
		s.unrecoverable = r.Problem()
		s.abandonStore(s.unrecoverable, out)
	case r.Code == event.HaltDisk && s.cfg.FailsAlone && s.cfg.KeepsFailing && !s.readySent:
		s.abandonStore(r.Text, out)
	default:
		s.terminated = true
		out.Halt(r.Code, r.Text)
		return
	}
	if r.Code == event.HaltDisk || r.Unreadable { // Only another recovery can tell whether the error has passed.
		out.SendMachine(event.MetadataManager, event.RequestID{}, &event.ShardWritable{})
	}
}

// abandonStore takes the shard offline, as if its directory were missing. The damaged files stay as they are.
func (s *Shard) abandonStore(reason string, out *event.Buf) {
	out.Hit("shard/store-abandoned")
	s.cfg.Store.Offline, s.cfg.FailsAlone = reason, true
	s.store = store.New(s.cfg.Store)
	s.store.Open(s.now, out)
	s.replicas.ReplaceStore(s.store)
	s.cleaner = newCleaner(s)
	s.enterReadOnly(out)
	if s.stopRequested { // only the abandoned store knew of it
		s.stop(out)
	}
}

// onStoreReady reports the recovered logs to the metadata manager and applies the queued assignments.
func (s *Shard) onStoreReady(out *event.Buf) {
	found := make([]event.FoundLog, 0, len(s.store.Partitions()))
	for _, sp := range s.store.Partitions() {
		found = append(found, event.FoundLog{TP: sp.TP(), Epoch: sp.Log().LastEpoch()})
	}
	hard := s.store.Hard()
	out.SendMachine(event.MetadataManager, event.RequestID{}, &event.ShardReady{
		Directory: hard.Directory, Incarnation: hard.Super.Incarnation, Found: found,
	})
	s.retention.at = s.now + s.retention.period
	s.expiry.at = s.now + s.expiry.interval()
	s.applyAssignments(out)
}

// stop rejects the blocked requests and starts shutting down the store.
func (s *Shard) stop(out *event.Buf) {
	s.stopRequested = true
	s.tier.Stop()
	if s.store.State() == store.ReadOnly {
		s.terminated = true
		if s.cfg.FailsAlone {
			out.SendMachine(event.MetadataManager, event.RequestID{}, &event.ShardStopped{})
		} else {
			out.Halt(event.HaltDisk, s.store.Refusal().Text)
		}
		return
	}
	s.blocked.fail(s, notLeaderReply(unknownLeader()), out)
	for len(s.blockedTrims) > 0 {
		s.failTrim(s.blockedTrims[0], event.CodeNotLeaderOrFollower, out)
	}
	s.cleaner.stop(out)
	s.store.Stop(s.now, out)
}

// cancelBlocked drops a blocked request whose client has disconnected, to free its memory. Batches that were already
// appended stay in the log.
func (s *Shard) cancelBlocked(t event.RequestID, out *event.Buf) {
	for _, w := range slices.Clone(s.blockedTrims) {
		if w.requestID == t {
			s.removeBlockedTrim(w)
			s.deadlines.Cancel(w.key)
			delete(s.trims, w.key)
		}
	}
	w := s.blocked.cancel(t)
	if w == nil {
		return
	}
	s.closeProduce(w)
	out.Hit("shard/held-produce-dropped")
}

// notifyShards sends notice to the other shards of the broker.
func (s *Shard) notifyShards(notice event.Body, out *event.Buf) {
	for i := range s.cfg.Shards {
		if m := (event.Machine{Role: event.RoleShard, Index: uint8(i)}); m != s.cfg.Store.Machine {
			out.SendMachine(m, event.RequestID{}, notice)
		}
	}
}
