package raft

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/timer"
)

// Config is what a machine is told about its world. It does not change.
type Config struct {
	Cluster event.UUID
	Self    event.VoterID
	// Voters founded the cluster: the same at every member for ever. What the log says about voters since, VotersMoved tells.
	Voters []event.VoterID
	// Others are nodes that may know who leads, besides the voters of the log: who was away for long may know no voter that is still there.
	Others []event.NodeID
	// ElectionTimeout is how long nobody stands, at least; as much again is drawn, so that two do not stand for ever at once. It must
	// be several times what a message and the save of a hard state take together, or they do (Raft 5.6).
	ElectionTimeout event.Time
	// FetchTimeout is how long a leader may be silent for its followers, and a majority of them for the leader.
	FetchTimeout event.Time
	// Retry is the time after which a message that was not answered is sent again, and a follower that got nothing new asks
	// again.
	Retry event.Time
	// Founds says that the others expect this machine to lead first. In a log without any epoch it stands at once, and they wait.
	Founds bool
	// SnapshotPiece is how many bytes of a snapshot are asked for at once, at most.
	SnapshotPiece int32
	Rand          *rand.Source
}

// The timers. Which role has which is in the table; OnElectionTimeout + id is the row.
const (
	election timer.ID = iota
	contact
	retry
)

// Raft is one member of the quorum, or an observer of it. Its methods are its inputs; nothing else changes it. Each
// returns what is to be done, in this order and before the next input; only Persist, and the flush of what is appended, may
// take their time.
type Raft struct {
	cfg    Config
	log    Log
	now    event.Time
	timers timer.Table
	outbox

	hard   HardState
	role   Role
	leader event.NodeID // of the epoch; event.NoNode where it is not known
	over   bool         // it resigned: what it said before that may still come, and makes it no leader again
	hw     int64
	halted bool // by E-7

	voters    []peer          // in effect
	newest    []event.VoterID // those of the newest record, which are in effect
	changed   int64           // offset of that record, -1 for none
	before    []event.VoterID // those that it took the place of, as far as that may not be committed
	observers []peer          // of a leader

	told     Role // what RoleChanged said last
	toldHint event.Leader

	// As a leader.
	start   int64   // offset of the first record of its epoch
	leaving bool    // it takes no more records, and resigns when another voter has all of them
	ends    []int64 // scratch of advance

	// As a follower or an observer.
	heard    bool  // the leader has answered
	asked    bool  // a fetch is under way
	leaderHW int64 // as the leader told it last; it may lie beyond this log
	load     download
}

// New makes a machine that knows no leader. What log and hard state hold must be durable (WAL10). hw is the high watermark that
// was known when the log was written last. Its first orders come with the first input: call Tick at once.
func New(now event.Time, cfg Config, hard HardState, l Log, hw int64) *Raft {
	if mutant.Enabled(mutant.RaftAmnesiaAsZero) {
		if hard.Amnesiac {
			hard = HardState{Epoch: max(0, l.LastEpoch())}
		}
	}
	r := &Raft{cfg: cfg, log: l, now: now, hard: hard, hw: max(min(hw, l.End()), l.Snapshot().End), told: roles, newest: cfg.Voters, changed: -1}
	for _, id := range cfg.Voters {
		r.voters = append(r.voters, stranger(id))
	}
	if last := r.lastEpoch(); last > hard.Epoch {
		// The log was written in an epoch that this hard state has not seen: it is an older one, and what was promised since
		// is as lost as if it could not be read. This is saved, or a log that is cut would make it look sound again.
		r.save(HardState{Epoch: last, Amnesiac: true})
	}
	if r.hard.Vote.Nobody() {
		r.enter(Unattached, event.NoNode)
	} else {
		r.enter(Voted, event.NoNode) // perhaps for itself, and it led: not again in this epoch, whose records it may have lost
	}
	r.hurry()
	return r
}

// Role is what the machine is.
func (r *Raft) Role() Role { return r.role }

// Epoch is the epoch that the machine is in. It may not be durable yet, and is not to be told to others.
func (r *Raft) Epoch() int32 { return r.hard.Epoch }

// Leads reports whether the caller may append records, and under which epoch.
func (r *Raft) Leads() (epoch int32, yes bool) { return r.hard.Epoch, r.role == Leader && !r.leaving }

// Leader is who leads the epoch, as far as this machine knows.
func (r *Raft) Leader() event.Leader { return r.knows() }

// HighWatermark is the offset behind the last record that is known to be committed.
func (r *Raft) HighWatermark() int64 { return r.hw }

// NextDeadline is when the next Tick is due.
func (r *Raft) NextDeadline() event.Time { return r.timers.Next() }

// Tick lets time pass. Early and repeated ticks are harmless.
func (r *Raft) Tick(now event.Time) []Output {
	r.now = now
	for id := range r.timers.Due(now) {
		r.timeout(id)
	}
	return r.finish()
}

// Persisted says that the hard state of a generation is durable, and with it every one before.
func (r *Raft) Persisted(now event.Time, generation uint64) []Output {
	r.now = now
	r.durable = max(r.durable, generation)
	if r.role == Prospective || r.role == Candidate {
		r.tally() // its own vote counts now
	}
	return r.finish()
}

// LogMoved says that the log was appended to, flushed or cut, or began anew with a snapshot.
func (r *Raft) LogMoved(now event.Time) []Output {
	r.now = now
	if r.role == Leader {
		if last := r.lastEpoch(); last != r.hard.Epoch {
			invariant.Violated("E-4: the leader of epoch %d has a log of epoch %d", r.hard.Epoch, last)
		}
		r.advance()
		r.handOver()
		return r.finish()
	}
	r.learn()
	if (r.role == Follower || r.role == Observer) && !r.asked {
		r.ask()
	}
	return r.finish()
}

// Resign ends a leadership: before a clean stop, or because another node should lead. From now on nothing may be appended. The leadership ends
// when another voter has all of the log, which then wins at once; or after an election timeout. RoleChanged says when.
func (r *Raft) Resign(now event.Time) []Output {
	r.now = now
	if r.role == Leader && !r.leaving {
		r.leaving = true
		r.timers.SetEarlier(contact, now+r.cfg.ElectionTimeout)
		r.handOver()
	}
	return r.finish()
}

// timeout acts on a timer that ran out.
func (r *Raft) timeout(id timer.ID) {
	r.act(rules()[OnElectionTimeout+Input(id)][r.role], nil)
}

// stands reports whether this machine may be elected: a voter that remembers what it promised. One that was removed may, until that is known to be
// committed: it can be the only one whose log reaches far enough, and then nobody else would ever be elected (thesis 4.2.2).
func (r *Raft) stands() bool {
	removed := r.changed >= r.hw && slices.Contains(r.before, r.cfg.Self)
	return (r.member(r.cfg.Self) != nil || removed) && !r.hard.Amnesiac
}

// hurry has who need not wait for anybody stand at once: the only voter, and the one that founds the cluster.
func (r *Raft) hurry() {
	founds := r.cfg.Founds && r.hard.Epoch == 0 && r.log.End() == 0
	if (r.alone() || founds) && r.stands() {
		r.timers.Set(election, r.now)
	}
}

// alone reports whether this machine is the only voter.
func (r *Raft) alone() bool { return len(r.voters) == 1 && r.voters[0].id == r.cfg.Self }
