package replica

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/quorum"
)

// Log is the replica's read-only view of the partition log. *log.Log implements it.
type Log interface {
	// Start returns the log start offset, and End the log end offset.
	Start() int64
	End() int64
	// Flushed returns the offset after the last durable record. It is at most End.
	Flushed() int64
	// LastEpoch returns the latest epoch in the leader epoch cache, or -1 if it is empty.
	LastEpoch() int32
	// EndOffsetFor returns the largest known epoch <= epoch and its end offset (KIP-279), or (-1, -1) if there is
	// none.
	EndOffsetFor(epoch int32) (int32, int64)
}

// Role is a replica's replication state.
type Role uint8

// Roles.
const (
	Offline  Role = iota // neither serves nor fetches: unassigned, or stopped by
	Follower             // fetches from the leader of its epoch
	Leader               // appends, and serves clients and followers
)

// String returns the name used in traces.
func (r Role) String() string {
	switch r {
	case Follower:
		return "follower"
	case Leader:
		return "leader"
	}
	return "offline"
}

// Config is the fixed configuration of a replica.
type Config struct {
	Self event.NodeID // from 0
	// Lag corresponds to replica.lag.time.max.ms: a follower is in sync at time t if it has flushed up to the
	// leader's log end at t - Lag. It must be at least event.Millisecond.
	Lag event.Time
	// DetectsRollback enables the rules for disks that are restored from a snapshot. The controller must then
	// act on the Successor and Incomplete fields of a proposal, and the caller must use IsComparing.
	DetectsRollback bool
}

// Replica is the state machine of one partition replica. Its methods are its only inputs.
//
// Stable API: only Assign, Role, Reason, Epoch, HighWatermark, LatestOffset, EnoughReplicas, EpochStart, OnAppended,
// OnFlushed, OnTrimmed, OnFollowerFetch, NextFetch, OnFetchResponse, UpdateHighWatermark, ProposeISRChange,
// PendingProposal, OnProposalResponse, NextDeadline, JoinDeadline and ExpireJoinWaits. The rest may change in any
// release.
type Replica struct {
	cfg         Config
	log         Log
	brokerEpoch int64 // this incarnation's broker epoch

	role   Role
	since  event.Time // time of the last role transition
	reason string     // reason for that transition
	fatal  bool       // stopped by R-7: offline until a restart or an unclean election
	unfit  bool       // see SetUnfitToLead
	// stalled is set while the disk hangs; see SetStalled.
	stalled bool
	// full is set while the disk has no room; see SetDiskFull.
	full bool
	// resetPending is set while a reset of the log is not durable; see SetResetPending.
	resetPending bool
	// unconfirmed is set while the log may lack committed records; see SetUnconfirmed.
	unconfirmed bool
	// restarted is set until the replica leads, or accepts a response from a leader.
	restarted bool
	// offeredAt is when this replica, as the sole ISR member, last offered leadership to the ELR.
	offeredAt event.Time
	// offerRefused is set once the controller has found no live ELR member for such an offer in this leader epoch.
	offerRefused bool
	assignment   event.Assignment
	hw           int64
	// knownEnd is how far the log may have grown in this role; see checkGrowth.
	knownEnd int64

	// Leader state.
	epochStart int64 // start offset of the leader epoch (REPL3)
	peers      []peer
	members    []quorum.Member // scratch space for advanceHW
	lag        lagTracker
	pendingISR isrChange
	handover   handover
	stopping   bool  // see PrepareStop
	ackedEnd   int64 // see IsReplaceable
	// awaitsFollowers is set while a leader with an unconfirmed log waits for the other replicas.
	awaitsFollowers bool
	// wasInSync is set if this process has been in the ISR with a confirmed log, first in leader epoch inSyncSince.
	wasInSync   bool
	inSyncSince int32

	// Follower state.
	divergedAt        int64 // see Divergence
	leaderBrokerEpoch int64 // from the first response in this leader epoch; -1 until then
	askedEpoch        int32 // the epoch whose end the leader has asked for, or -1; see prepareComparison
	dueLogStart       int64 // see DueLogStart
	leaderRestarted   bool  // within its epoch (REPL16); fetching stops until the next epoch
}

// New returns a replica that is offline until Assign is called. hw is the last persisted high watermark, which is
// clamped to the log's range, or 0. New panics, and names the field, if cfg is invalid.
func New(cfg Config, l Log, hw int64) *Replica {
	switch {
	case cfg.Self < 0:
		invariant.Violated("R-10: replica.New: Config.Self is %d: number the nodes from 0", cfg.Self)
	case cfg.Lag < event.Millisecond:
		invariant.Violated("R-10: replica.New: Config.Lag is %d ns: set it to at least event.Millisecond", cfg.Lag)
	case l == nil:
		invariant.Violated("R-10: replica.New: the Log is nil: pass an empty one at the first start")
	}
	return &Replica{
		cfg:               cfg,
		log:               l,
		assignment:        event.Assignment{Leader: -1, LeaderEpoch: -1, PartitionEpoch: -1},
		reason:            "not assigned",
		hw:                min(max(hw, l.Start()), l.End()),
		leaderBrokerEpoch: -1,
	}
}

// Role returns the current role.
func (r *Replica) Role() Role { return r.role }

// Reason explains the last role transition.
func (r *Replica) Reason() string { return r.reason }

// Divergence reports whether R-7 has stopped the replica and, if so, where its leader asked it to truncate.
func (r *Replica) Divergence() (offset int64, stopped bool) { return r.divergedAt, r.fatal }

// Assignment returns the assignment that began the current partition epoch, with the latest Name, Limits and Slow. The
// caller must not modify it.
func (r *Replica) Assignment() *event.Assignment { return &r.assignment }

// Epoch returns the leader epoch, or -1 before the first assignment.
func (r *Replica) Epoch() int32 { return r.assignment.LeaderEpoch }

// LeaderHint returns the known leader and epoch, for KIP-951 responses.
func (r *Replica) LeaderHint() event.Leader {
	return event.Leader{Node: r.assignment.Leader, Epoch: r.assignment.LeaderEpoch}
}

// HighWatermark returns the offset after the last record known to be committed. Consumers only see records below it.
func (r *Replica) HighWatermark() int64 { return r.hw }

// EpochStart returns the leader's epoch cache entry. If due is set, the log lacks the entry, and the caller must
// journal it before the epoch's first append, in the same flush group (REPL3). A caller that rebuilds the cache from
// its batches at each start needs no such entry.
func (r *Replica) EpochStart() (epoch int32, start int64, due bool) {
	return r.assignment.LeaderEpoch, r.epochStart, r.role == Leader && r.log.LastEpoch() < r.assignment.LeaderEpoch
}

// CheckEpoch checks a request's current leader epoch (KIP-320; -1 matches any) and that this replica is the leader.
func (r *Replica) CheckEpoch(current int32) event.Code {
	switch {
	case current < 0 || current == r.assignment.LeaderEpoch:
	case current < r.assignment.LeaderEpoch:
		return event.CodeFencedLeaderEpoch
	default:
		return event.CodeUnknownLeaderEpoch
	}
	if r.role != Leader {
		return event.CodeNotLeaderOrFollower
	}
	return event.CodeNone
}

// LatestOffset returns the high watermark for ListOffsets. Until that reaches the start of the leader's epoch, it
// could be lower than an earlier leader reported, so the result is CodeOffsetNotAvailable (KIP-207).
func (r *Replica) LatestOffset() (int64, event.Code) {
	if mutant.Enabled(mutant.ReplicaLatestEarly) {
		return r.hw, event.CodeNone
	}
	if r.role == Leader && r.hw < r.epochStart {
		return -1, event.CodeOffsetNotAvailable
	}
	return r.hw, event.CodeNone
}

// EndOffsetFor implements OffsetForLeaderEpoch (KIP-279). The leader's own epoch exists even before its first record.
func (r *Replica) EndOffsetFor(epoch int32) (int32, int64) {
	if r.role == Leader && epoch == r.assignment.LeaderEpoch {
		return epoch, r.log.End()
	}
	return r.log.EndOffsetFor(epoch)
}

// checkInvariants verifies.
func (r *Replica) checkInvariants() {
	if r.hw < r.log.Start() || r.hw > r.log.End() {
		invariant.Violated("R-1: high watermark %d outside log [%d, %d] as %s",
			r.hw, r.log.Start(), r.log.End(), r.role)
	}
	if r.role == Leader && r.log.LastEpoch() > r.assignment.LeaderEpoch {
		invariant.Violated("R-3: leader of epoch %d has a log that ends in epoch %d",
			r.assignment.LeaderEpoch, r.log.LastEpoch())
	}
}

// checkGrowth verifies R-14. A leader would never notice that its followers lag behind records that it does not know
// of, and a follower would acknowledge them as its leader's. A log that restarts at a later offset has no new records.
func (r *Replica) checkGrowth() {
	switch end := r.log.End(); {
	case end <= r.knownEnd || end == r.log.Start():
	case r.role == Leader && len(r.peers) > 0:
		invariant.Violated("R-14: the leader's log has grown from %d to %d: call OnAppended after each append",
			r.knownEnd, end)
	case r.role == Follower:
		invariant.Violated("R-14: a follower's log has grown from %d to %d: append only the batches that "+
			"OnFetchResponse accepts", r.knownEnd, end)
	}
}

// setHW raises the high watermark. Only an unclean election may lower it.
func (r *Replica) setHW(hw int64) {
	if hw < r.hw {
		invariant.Violated("R-1: high watermark decreases from %d to %d", r.hw, hw)
	}
	r.hw = hw
}
