package metalog

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata/raft"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/quorum"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/store"
)

// Config is the fixed configuration of a Log.
type Config struct {
	TP              event.TP // the log's partition in the store
	Cluster         event.UUID
	Self            event.VoterID
	BootstrapVoters []event.Voter // the one with the lowest ID runs for election first
	// Configured lists the nodes whose addresses are in the local configuration, including this one. They are asked
	// for the leader even if the local log does not list them as voters.
	Configured []event.Voter
	// RegisteredAddress returns the inter-broker address in a node's broker registration, or "".
	RegisteredAddress func(event.NodeID) string
	// ElectionTimeout, FetchTimeout and Retry are passed to raft.Config.
	ElectionTimeout, FetchTimeout, Retry event.Time
	SnapshotPiece                        int32
	Rand                                 *rand.Source
	// RequestCounter numbers outgoing requests. It is shared with the broker's other senders to keep numbers unique.
	RequestCounter *uint64
	// RecoveryEpoch, if not 0, makes this node the only voter unless its log has reached that epoch. It must be far
	// above any epoch in use, and the hard state must have reached it.
	RecoveryEpoch int32
}

// Log is one node's copy of the metadata log.
type Log struct {
	cfg   Config
	store *store.Store
	part  *store.Partition
	raft  *raft.Raft
	now   event.Time
	wall  int64 // milliseconds, for timestamps

	base   event.SnapshotID // the snapshot that precedes the log; zero if the log starts at 0
	latest snapshot         // the latest durable snapshot
	draft  *draft           // the snapshot being written or downloaded
	cache  *snapshotCache   // latest, loaded for serving
	// downloadedUntil is when the last replica to fetch a snapshot piece is presumed to have finished or failed.
	downloadedUntil event.Time
	trimming        int64 // the log start offset last requested
	control         controlState
	resetPending    bool           // the log was reset to a snapshot, and that is not durable yet
	votersChanged   bool           // Raft has not been notified yet
	votersOffset    int64          // of the voters record last passed to Raft, or -1
	joining         []event.Voter  // during AddVoter: the new voter and its address
	replacing       []event.NodeID // during RemoveVoter: the node that will rejoin

	logChanged     bool          // Raft has not been notified yet
	saves          []pendingSave // hard state writes in flight
	fetchedRecords [][]byte      // from the response being handled
	piece          event.FetchSnapshotReply
	deferred       deferredPiece
	lastFetchID    uint64         // request number of the latest fetch
	staleResponse  bool           // the response being handled is not for lastFetchID
	fetches        []pendingFetch // incoming fetches without a response yet
	readers        []fetchRead    // responses waiting for a disk read
	cookies        uint64         // last read cookie issued
	reading        uint64         // cookie of the Read or ReadBase in flight, or 0
	read           []readDone     // its uncollected result; at most one
	readBegan      event.Time     // when it began
	leaderHW       int64          // last reported by the leader, or -1
	leaderHWEpoch  int32
	leaderHWAt     event.Time // when leaderHW arrived
	hint           leaderHint
	halted         string // why Raft halted
}

// pendingSave is a hard state write in flight.
type pendingSave struct {
	number     uint64 // assigned by the store
	generation uint64 // assigned by Raft
}

// New opens the log and joins the quorum. s must be open, satisfy StoreReady, and hold only durable data (WAL10). An
// error means that part of the log is missing.
func New(now event.Time, wall int64, cfg Config, s *store.Store, out *event.Buf) (*Log, error) {
	l := &Log{cfg: cfg, store: s, now: now, wall: wall, leaderHW: -1, votersOffset: -1}
	if err := l.recoverSnapshots(out); err != nil {
		return nil, err
	}
	l.maybeRecoverQuorum(out)
	ids := make([]event.VoterID, len(cfg.BootstrapVoters))
	for i, v := range cfg.BootstrapVoters {
		ids[i] = v.VoterID
	}
	var others []event.NodeID
	for _, v := range cfg.Configured {
		if v.Node != cfg.Self.Node {
			others = append(others, v.Node)
		}
	}
	h := s.Hard()
	l.raft = raft.New(now, raft.Config{
		Cluster: cfg.Cluster, Self: cfg.Self, Voters: ids, Others: others, ElectionTimeout: cfg.ElectionTimeout,
		FetchTimeout: cfg.FetchTimeout, Retry: cfg.Retry, SnapshotPiece: cfg.SnapshotPiece, Rand: cfg.Rand,
		DetectsRollback: true,
		BootstrapLeader: !slices.ContainsFunc(ids, func(v event.VoterID) bool { return v.Node < cfg.Self.Node }),
	}, raft.HardState{
		Epoch: h.Term, Vote: event.VoterID{Node: h.Vote, Directory: h.VoteDirectory}, Lost: h.LostHardState,
	}, raftLog{l}, l.part.HighWater())
	l.votersChanged = len(l.control.sets) > 0
	l.applyOutputs(nil, out)
	l.applyOutputs(l.raft.Tick(now), out)
	return l, nil
}

// Poll processes completed store operations and expired timers. Call it after every event.
func (l *Log) Poll(now event.Time, wall int64, out *event.Buf) {
	l.now, l.wall = now, wall
	for len(l.saves) > 0 && l.store.HardSaves() >= l.saves[0].number {
		generation := l.saves[0].generation
		l.saves = l.saves[1:]
		l.applyOutputs(l.raft.Persisted(now, generation), out)
	}
	if len(l.store.TakeFlushed()) > 0 {
		l.logChanged = true
	}
	if l.resetPending && l.store.IsCreateDurable(l.part) {
		l.resetPending, l.logChanged = false, true
	}
	for _, done := range l.store.TakeReads() {
		l.onRead(done, out)
	}
	// A node with a damaged log must not run for election.
	if _, leads := l.raft.Leads(); l.raft.NextDeadline() <= now && (leads || !l.logDamaged()) {
		l.applyOutputs(l.raft.Tick(now), out)
	}
	if l.votersChanged || l.logChanged {
		l.applyOutputs(nil, out)
	}
	if l.hasSnapshotWork() {
		l.advanceSnapshot(out)
	}
	if len(l.fetches) > 0 {
		l.retryParkedFetches(out)
	}
}

// HandleRequest handles a request from another node. The response is a Reply effect for p.RequestID, now or later.
func (l *Log) HandleRequest(now event.Time, p event.Packet, out *event.Buf) {
	l.now = now
	if f, ok := p.Message.(event.QuorumFetch); ok {
		if epoch, leads := l.raft.Leads(); leads && f.CurrentLeaderEpoch > epoch {
			out.Hit("metalog/fetch-deposes-leader")
		}
		l.fetches = append(l.fetches, pendingFetch{packet: p, request: f, deadline: l.now + l.fetchMaxWait()})
	}
	l.receive(p, out)
	l.retryParkedFetches(out)
}

// HandleResponse handles the response to the outgoing request with the given number.
func (l *Log) HandleResponse(now event.Time, number uint64, p event.Packet, out *event.Buf) {
	l.now, l.staleResponse = now, number != l.lastFetchID
	if m, ok := p.Message.(event.QuorumFetchReply); ok {
		l.fetchedRecords = m.Records
		if m.ErrorCode == event.CodeNone {
			l.leaderHW, l.leaderHWEpoch, l.leaderHWAt = m.HighWatermark, m.RequestEpoch, now
		}
	}
	if m, ok := p.Message.(event.FetchSnapshotReply); ok {
		l.piece = m
	}
	l.receive(p, out)
	l.fetchedRecords, l.piece = nil, event.FetchSnapshotReply{}
	l.advanceSnapshot(out)
	l.retryParkedFetches(out)
}

// RequestFailed reports that an outgoing request will get no response. connRefused means that nothing is listening at
// the destination.
func (l *Log) RequestFailed(now event.Time, number uint64, connRefused bool, out *event.Buf) {
	l.now = now
	if number != l.lastFetchID {
		return // the retry timer resends other requests
	}
	if connRefused {
		out.Hit("metalog/leader-gone")
	}
	l.applyOutputs(l.raft.FetchFailed(now, connRefused), out)
}

// DropConnection discards the pending fetches of a closed connection.
func (l *Log) DropConnection(c event.ConnID) {
	l.fetches = slices.DeleteFunc(l.fetches, func(f pendingFetch) bool { return f.packet.RequestID.Conn == c })
	if s := l.cache; s != nil {
		s.waiting = slices.DeleteFunc(s.waiting, func(p event.Packet) bool { return p.RequestID.Conn == c })
	}
}

// Resign gives up leadership, before a clean shutdown or after a disk failure.
func (l *Log) Resign(now event.Time, out *event.Buf) { l.applyOutputs(l.raft.Resign(now), out) }

// NeedsPoll reports whether Poll may have work that neither NextDeadline nor the store shows.
func (l *Log) NeedsPoll() bool {
	for i := range l.fetches {
		if l.isRetryDue(i) {
			return true
		}
	}
	return l.votersChanged || l.logChanged || l.hasSnapshotWork()
}

// NextDeadline returns the time by which Poll must be called.
func (l *Log) NextDeadline() event.Time {
	next := l.raft.NextDeadline()
	if _, leads := l.raft.Leads(); l.logDamaged() && !leads {
		next = event.Never
	}
	for i := range l.fetches {
		if l.fetches[i].parked {
			next = min(next, l.fetches[i].deadline)
		}
	}
	if l.ServingDownload() { // A snapshot that was postponed may start then.
		next = min(next, l.downloadedUntil)
	}
	return next
}

// Halted returns why this node stopped participating in the quorum, or "" if it has not.
func (l *Log) Halted() string { return l.halted }

// Partition returns the store partition that holds the log.
func (l *Log) Partition() *store.Partition { return l.part }

// End returns the log end offset.
func (l *Log) End() int64 { return l.part.Log().End() }

// HighWatermark returns the offset after the last record known to be committed.
func (l *Log) HighWatermark() int64 { return l.raft.HighWatermark() }

// Leads returns the current epoch and whether this node is its leader.
func (l *Log) Leads() (epoch int32, yes bool) { return l.raft.Leads() }

// Leader returns the current epoch and its leader, if known.
func (l *Log) Leader() event.Leader { return l.raft.Leader() }

// IsCaughtUp reports whether a reader that has applied all records below next, the last one in epoch, has reached the
// current epoch and the high watermark last reported by the leader. It then has all metadata that any earlier
// incarnation could have seen.
func (l *Log) IsCaughtUp(next int64, epoch int32) bool {
	now, leads := l.raft.Leads()
	if epoch != now {
		return false
	}
	return leads || l.leaderHWEpoch == now && l.leaderHW >= 0 && next >= l.leaderHW
}

// CurrentAt returns the latest time at which a reader that has applied all records below next is known to have had
// every committed record, or 0 if it is behind.
func (l *Log) CurrentAt(now event.Time, next int64) event.Time {
	switch _, leads := l.raft.Leads(); {
	case leads && next >= l.HighWatermark():
		if mutant.Enabled(mutant.CutOffControllerIsCurrent) {
			return now
		}
		return l.raft.MajorityContact(now) // A leader that is cut off resigns only a fetch timeout later.
	case !leads && next >= l.leaderHW:
		return l.leaderHWAt
	}
	return 0
}

// Voters returns the current voter set.
func (l *Log) Voters() []event.Voter {
	if n := len(l.control.sets); n > 0 {
		return l.control.sets[n-1].voters
	}
	return l.cfg.BootstrapVoters
}

// RejoiningVoters returns the nodes that should be added as voters again with a new directory.
func (l *Log) RejoiningVoters() []event.NodeID {
	if n := len(l.control.sets); n > 0 {
		return l.control.sets[n-1].rejoining
	}
	return nil
}

// Replicas lists the voters and observers. Only the leader knows the progress of other nodes.
func (l *Log) Replicas() []quorum.Replica { return l.raft.Replicas() }

// Committed reports whether the records that were appended in epoch, up to offset end, are committed.
func (l *Log) Committed(epoch int32, end int64) bool {
	known, to := l.part.Log().EndOffsetFor(epoch)
	return known == epoch && to >= end && l.HighWatermark() >= end
}
