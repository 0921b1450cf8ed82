package raft

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/fetchsize"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/timer"
)

// Config is the fixed configuration of a node. Self, Voters, the three times and Rand are required.
type Config struct {
	// Cluster must be the same on all nodes, which reject the packets of other clusters. It may be zero.
	Cluster event.UUID
	// Self identifies this node and its storage. Draw its Directory at random when the storage is created, and keep it
	// there. A node that has lost any synced data must draw a new one, so that it does not vote as before.
	Self event.VoterID
	// Voters are the bootstrap voters, with their first directories. The list never changes, and is the same on all
	// nodes, including those that join later. VotersChanged reports later changes.
	Voters []event.VoterID
	// Others are additional nodes to ask for the leader. After a long downtime, all voters in the local log may have
	// been replaced.
	Others []event.NodeID
	// ElectionTimeout is the minimum wait before an election; a random delay of up to the same length is added. To
	// avoid repeated split votes it must be several times the latency of a message plus a hard state write (Raft
	// 5.6). Like the other times, it must be at least event.Millisecond.
	ElectionTimeout event.Time
	// FetchTimeout is how long a follower waits for the leader, and the leader for a majority.
	FetchTimeout event.Time
	// Retry is the interval for resending requests that got no response. It must be below FetchTimeout.
	Retry event.Time
	// BootstrapLeader makes this node run for election immediately in a new cluster, while the others wait.
	BootstrapLeader bool
	// DetectsRollback makes an election that depends on voters which have just started wait for the remaining ones, in
	// case a disk was restored from a snapshot. Set it on all nodes.
	DetectsRollback bool
	// SnapshotPiece is the maximum number of bytes requested per FetchSnapshot, or 0 for 1 MiB. On a slow link,
	// FetchSnapshot and Fetch request a fraction of it.
	SnapshotPiece int32
	// Rand draws the election timeouts. Each node needs a different seed.
	Rand *rand.Source
}

// Timer IDs. A timer's row in the rules table is OnElectionTimeout + id.
const (
	electionTimer timer.ID = iota
	fetchTimer
	retryTimer
)

// Raft is the state machine of one voter or observer. Each input method returns outputs that the caller must apply in
// order before the next input. Only disk writes may complete asynchronously. The next input reuses the slice.
//
// Stable API: only Tick, NextDeadline, Receive, RetryFetch, Persisted, LogChanged, PieceStored, Role, Leader, Leads,
// HighWatermark, Resign, AddVoter, RemoveVoter and VotersChanged. The rest may change in any release.
type Raft struct {
	cfg    Config
	log    Log
	now    event.Time
	timers timer.Table
	outbox

	hard           HardState
	role           Role
	leader         event.NodeID // event.NoNode if unknown
	leaderResigned bool         // delayed messages must not reinstate this epoch's leader
	hw             int64
	halted         bool // see E-7
	unconfirmed    bool // the log may lack records that this node has acknowledged (E-14)
	voterWait      voterWait

	voters       []peer          // state of the current voters
	voterIDs     []event.VoterID // from the latest voters record
	votersOffset int64           // offset of that record, or -1
	prevVoterIDs []event.VoterID // the previous set, while that record may be uncommitted
	observers    []peer          // tracked by the leader only

	reportedRole   Role // as of the last RoleChanged
	reportedLeader event.Leader

	// Leader state.
	epochStart int64   // offset of the epoch's first record
	resigning  bool    // accepts no appends, and resigns once another voter has caught up
	retrying   bool    // within RetryFetch
	ends       []int64 // scratch space for advanceHW

	// Follower and observer state.
	heardFromLeader bool
	fetchInFlight   bool
	leaderHW        int64 // last reported by the leader; may exceed the local log end
	download        download
	fetchSize       fetchsize.Limit
	requestedAt     event.Time // of the first request for the awaited records or snapshot piece
}

// New returns a state machine with no known leader. The log and the hard state must be durable (WAL10). hw is the
// last persisted high watermark, or 0. Call VotersChanged for the voters that the snapshot and the log record, if any,
// and then Tick to collect the first outputs.
//
// New panics, and names the field, if cfg or hard is invalid, or if the log does not match its snapshot. If the log has
// a later epoch than hard, the node sets HardState.Lost and only observes.
func New(now event.Time, cfg Config, hard HardState, l Log, hw int64) *Raft {
	if err := cmp.Or(cfg.validate(), hard.validate(), validateLog(l)); err != nil {
		invariant.Violated("E-13: raft.New: %v", err)
	}
	cfg.Voters, cfg.Others = slices.Clone(cfg.Voters), slices.Clone(cfg.Others) // The caller may edit its lists.
	if mutant.Enabled(mutant.RaftLostStateAsZero) {
		if hard.Lost {
			hard = HardState{Epoch: max(0, l.LastEpoch())}
		}
	}
	r := &Raft{
		cfg: cfg, log: l, now: now, hard: hard, hw: max(min(hw, l.End()), l.Snapshot().End), reportedRole: numRoles,
		voterIDs: cfg.Voters, votersOffset: -1, fetchSize: newFetchSize(cmp.Or(cfg.SnapshotPiece, 1<<20)),
		unconfirmed: cfg.DetectsRollback && hard.Epoch > 0,
	}
	for _, id := range cfg.Voters {
		r.voters = append(r.voters, newPeer(id))
	}
	if last := r.lastEpoch(); last > hard.Epoch {
		// The hard state is older than the log, so later votes may be missing: treat it as lost. Persist that fact,
		// or a truncation would make the hard state look valid again.
		r.saveHardState(HardState{Epoch: last, Lost: true})
	}
	if r.hard.Vote.IsZero() {
		r.transitionTo(Unattached, event.NoNode)
	} else {
		r.transitionTo(Voted, event.NoNode) // a former leader may have lost records and must not resume
	}
	r.maybeSkipElectionWait()
	return r
}

// Role returns the current role.
func (r *Raft) Role() Role { return r.role }

// Epoch returns the current epoch. It may not be durable yet, so it must not be sent to other nodes.
func (r *Raft) Epoch() int32 { return r.hard.Epoch }

// Leads reports whether the caller may append records, and under which epoch. A deposed leader may not know yet that it
// is one, so a linearizable read must append a record and wait until that is committed.
func (r *Raft) Leads() (epoch int32, yes bool) { return r.hard.Epoch, r.role == Leader && !r.resigning }

// MajorityContact returns when a leader has last heard from a majority of the voters, or was elected. For the only
// voter, that is now.
func (r *Raft) MajorityContact(now event.Time) event.Time {
	return min(now, r.timers.At(fetchTimer)-r.cfg.FetchTimeout)
}

// Leader returns the current epoch and its leader, if known.
func (r *Raft) Leader() event.Leader { return r.leaderHint() }

// HighWatermark returns the offset after the last record known to be committed.
func (r *Raft) HighWatermark() int64 { return r.hw }

// NextDeadline returns the time at which Tick is next due.
func (r *Raft) NextDeadline() event.Time { return r.timers.Next() }

// Tick fires expired timers. Early and repeated calls are harmless.
func (r *Raft) Tick(now event.Time) []Output {
	r.now = now
	for id := range r.timers.Due(now) {
		r.handleTimeout(id)
	}
	return r.finish()
}

// Persisted reports that the hard state is durable up to the given generation.
func (r *Raft) Persisted(now event.Time, generation uint64) []Output {
	r.now = now
	r.durable = max(r.durable, generation)
	if r.role == Prospective || r.role == Candidate {
		r.tallyVotes() // its own vote counts now
	}
	return r.finish()
}

// LogChanged reports that the log was appended to, flushed, truncated or reset to a snapshot. It also makes a follower
// send its next fetch, so call it after every Append output, even one without records. Extra calls are harmless.
func (r *Raft) LogChanged(now event.Time) []Output {
	r.now = now
	if r.role == Leader {
		if last := r.lastEpoch(); last != r.hard.Epoch {
			invariant.Violated("E-4: leader of epoch %d has a log that ends in epoch %d", r.hard.Epoch, last)
		}
		r.advanceHW()
		r.maybeResign()
		return r.finish()
	}
	r.updateFollowerHW()
	if (r.role == Follower || r.role == Observer) && !r.fetchInFlight {
		r.sendFetch()
	}
	return r.finish()
}

// Resign starts a leadership transfer, for example before a clean shutdown. The caller must stop appending. The
// leader steps down, emitting RoleChanged, when another voter has caught up or after an election timeout.
func (r *Raft) Resign(now event.Time) []Output {
	r.now = now
	if r.role == Leader && !r.resigning {
		r.resigning = true
		r.timers.SetEarlier(fetchTimer, now+r.cfg.ElectionTimeout)
		r.maybeResign()
	}
	return r.finish()
}

// handleTimeout runs the rule for an expired timer.
func (r *Raft) handleTimeout(id timer.ID) {
	r.runAction(rules()[OnElectionTimeout+Input(id)][r.role], nil)
}

// isElectable reports whether this node is a voter with intact hard state. A removed voter stays electable until it
// knows that the removal is committed, because it may be the only node whose log can win (thesis 4.2.2).
func (r *Raft) isElectable() bool {
	removed := r.votersOffset >= r.hw && slices.Contains(r.prevVoterIDs, r.cfg.Self)
	return (r.voterByID(r.cfg.Self) != nil || removed) && !r.hard.Lost
}

// maybeSkipElectionWait lets a sole voter or the bootstrap leader run for election immediately.
func (r *Raft) maybeSkipElectionWait() {
	bootstraps := r.cfg.BootstrapLeader && r.hard.Epoch == 0 && r.log.End() == 0
	if (r.isOnlyVoter() || bootstraps) && r.isElectable() {
		r.timers.Set(electionTimer, r.now)
	}
}

func (r *Raft) isOnlyVoter() bool { return len(r.voters) == 1 && r.voters[0].id == r.cfg.Self }
