package replication

import (
	"cmp"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/flow"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
)

// Config configures a Set.
type Config struct {
	Node    event.NodeID  // this broker
	Machine event.Machine // the shard, to which the responses to fetch requests go
	Lag     event.Time    // how long a follower may lag before it is removed from the ISR
	// FlowUnit is the unit of package flow in bytes. With 0, writes are not paced.
	FlowUnit int64
	// Bandwidth is that of the broker's link at the start; see flow.Limiter.SetBandwidth.
	Bandwidth int64
	// FetchMemory limits the bytes that the fetchers ask for, and those that wait for the store. 0 means 64 MiB.
	FetchMemory int64
	// CatchUpBytes is the largest size of a catch-up fetch. A follower moves a partition to its catch-up fetcher if it
	// lacks a sixteenth of that in history. With 0, only throttled partitions move there.
	CatchUpBytes int64
	// CatchUpRate limits all catch-up fetchers together, in bytes per second. 0 means unlimited.
	CatchUpRate int64
	// LazyWatermarks lets leaders delay high watermarks while no consumer reads from this follower.
	LazyWatermarks bool
	MaxFrame       int   // store.Config.MaxFrame
	PageBytes      int64 // limit on a page of producer state; 0 means one journal frame
	// IsEssential reports whether a topic is written even on a full disk. If it is nil, none is.
	IsEssential func(topic string) bool
}

// Set holds the replicas of one shard. It is not safe for concurrent use.
type Set struct {
	cfg         Config
	store       *store.Store
	now         event.Time
	brokerEpoch int64
	partitions  map[event.TP]*Partition // lookups only; see inOrder
	ordered     []*Partition            // the same, in the store's order; nil after an addition or removal
	truncating  []*Partition            // their assignments wait for a truncation
	throttles   throttles
	limiters    [2]*flow.Limiter // by event.Direction
	damage      damageState
	space       spaceState
	stats       counts

	// The leader's side.
	sessions  []*session
	updated   []*Partition          // may have updates for followers
	reads     map[uint64]readTarget // store reads in flight, by cookie
	readSeq   uint64                // store reads started so far
	admission admission
	isr       isrState
	removals  removalChecks

	// The follower's side.
	fetchers      []*fetcher
	fetchSeq      uint64 // fetch requests sent so far
	lastSessionID int32  // last session ID used by a fetcher
	lastStream    int32  // last stream ID used by a partition
	held          heldResponses
	parsed        []record.Batch // see parseBatches
}

// New returns a Set without partitions. The caller opens st, and passes it its disk completions and ticks. The derived
// state of every log in st must be a *producer.Table.
func New(cfg Config, st *store.Store) *Set {
	cfg.FetchMemory = cmp.Or(cfg.FetchMemory, 64<<20)
	s := &Set{
		cfg:         cfg,
		store:       st,
		brokerEpoch: -1,
		partitions:  map[event.TP]*Partition{},
		reads:       map[uint64]readTarget{},
		admission:   admission{leader: newReceiver(&cfg, cfg.Node)},
	}
	s.throttles.catchUp.SetRate(0, cfg.CatchUpRate)
	for d := range s.limiters {
		s.limiters[d] = flow.NewLimiter(event.Direction(d))
		s.limiters[d].SetBandwidth(0, cfg.Bandwidth)
	}
	return s
}

// ReplaceStore makes the Set use st instead of a store that has failed to open. It keeps the sessions of followers,
// whose requests still wait for a response. The Set must have no partition.
func (s *Set) ReplaceStore(st *store.Store) {
	if len(s.partitions) > 0 {
		invariant.Violated("H-19: replacing the store of %d partitions", len(s.partitions))
	}
	s.store = st
}

// Limiter returns the limiter of the shard's bulk traffic in one direction. The Set uses it for its own copies, and the
// caller must pass it its messages and flush it.
func (s *Set) Limiter(d event.Direction) *flow.Limiter { return s.limiters[d] }

// Begin sets the time for the other calls of one step.
func (s *Set) Begin(now event.Time) { s.now = now }

// OnTick checks the followers' space and the ISRs, and probes the disk, if that is due.
func (s *Set) OnTick(out *event.Buf) {
	if s.now >= s.spaceDeadline() {
		s.checkSpace(out)
	}
	if s.now >= s.isrCheckDeadline() {
		s.shrinkOrExpandISRs(out)
	}
	if s.now >= s.probeDeadline() {
		s.store.ProbeDisk(s.now, out)
	}
}

// PollFlushes acts on the appends and trims that the store has made durable. A leader may commit them, and a follower
// reports them in its next fetch request.
func (s *Set) PollFlushes(out *event.Buf) {
	for _, stored := range s.store.TakeFlushed() {
		p := s.partitions[stored.TP()]
		if p == nil {
			continue
		}
		p.replica.OnTrimmed()
		commits := true
		if mutant.Enabled(mutant.ReducedISRCommitsLate) {
			commits = len(p.replica.Assignment().ISR) == len(p.replica.Assignment().Replicas)
		}
		if commits {
			p.replica.OnFlushed()
		}
		s.admission.onFlushed(s.now, p)
		s.notifyProgress(p, out)
		if p.unflushed {
			p.fetcher.pipeline.onFlushed()
		}
		s.trackUnflushed(p)
		s.markPositionChanged(p)
	}
}

// PollRepairs acts on the damage that the store has found or patched, and on the ranges that it has found intact.
func (s *Set) PollRepairs(out *event.Buf) {
	for _, x := range s.store.TakePatched() {
		s.recordPatch(x)
	}
	for _, x := range s.store.TakeScrubbed() {
		s.queueScrubbedRange(x)
	}
	s.refreshDamaged(out)
}

// EndTurn sends the responses to followers and the requests to leaders that are due. It follows store.EndTurn, so that
// the leader's write has started when its followers get the records.
func (s *Set) EndTurn(out *event.Buf) {
	s.serveFollowers(out)
	s.runFetchers(out)
}

// NeedsEndTurn reports whether the Set may have work for the end of the turn that NextDeadline does not show.
func (s *Set) NeedsEndTurn() bool {
	return len(s.updated) > 0 || len(s.truncating) > 0 || len(s.held.partitions) > 0
}

// NextDeadline returns the time at which the Set next needs OnTick and EndTurn.
func (s *Set) NextDeadline() event.Time {
	return min(s.fetcherDeadline(), s.replicaFetchDeadline(), s.isrCheckDeadline(), s.probeDeadline(),
		s.spaceDeadline())
}

// notifyProgress runs after the offsets or the assignment of p change. It passes the change on to the producer state,
// the store, the followers and the owner.
func (s *Set) notifyProgress(p *Partition, out *event.Buf) {
	hw := p.replica.HighWatermark()
	p.recency.Observe(s.now, hw)
	if t := p.Producers(); t.Transactional() {
		t.Release(p.Log().Start(), min(hw, p.Log().Flushed()))
	}
	if len(p.replica.Assignment().Replicas) > 1 {
		s.store.HighWater(p.stored, hw, out)
	}
	s.markUpdated(p)
	p.owner.OnProgress(out)
}

// inOrder returns the partitions, sorted by TP. The caller must not modify the slice.
func (s *Set) inOrder() []*Partition {
	if s.ordered == nil {
		s.ordered = make([]*Partition, 0, len(s.partitions))
		for _, stored := range s.store.Partitions() {
			if p := s.partitions[stored.TP()]; p != nil {
				s.ordered = append(s.ordered, p)
			}
		}
	}
	return s.ordered
}

// isReadOnly reports whether the store has stopped writing after a disk failure.
func (s *Set) isReadOnly() bool { return s.store.State() == store.ReadOnly }
