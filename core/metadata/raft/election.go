package raft

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/quorum"
)

// handleVote grants the vote if this node has not voted for another candidate in the epoch and the candidate's log is
// at least as up to date as its own.
func (r *Raft) handleVote(p *event.Packet) {
	v := p.Message.(event.Vote)
	notVoted := r.hard.Vote.IsZero()
	switch {
	case v.ReplicaEpoch == 0: // New would refuse the hard state after a restart (E-13).
		r.reject(p, event.CodeInvalidRequest, "epoch 0 has no election")
		return
	case !notVoted && r.hard.Vote != p.From:
		r.reject(p, event.CodeNone, "already voted for another candidate")
		return
	case !r.candidateIsUpToDate(v):
		r.reject(p, event.CodeNone, "candidate's log is behind")
		return
	}
	if notVoted {
		r.saveHardState(HardState{Epoch: v.ReplicaEpoch, Vote: p.From})
		r.transitionTo(Voted, event.NoNode)
	}
	r.reply(p, event.VoteReply{ReplicaEpoch: v.ReplicaEpoch, VoteGranted: true, Leader: r.leaderHint()})
}

// handleVoteAsObserver votes like a voter, unless the hard state was lost. This node may have been added to the voter
// set without knowing it, and its vote may be needed to elect the leader that would inform it (KIP-853). This is safe
// because a candidate only counts votes from its own voter set.
func (r *Raft) handleVoteAsObserver(p *event.Packet) {
	pre := p.Message.(event.Vote).PreVote
	switch {
	case r.hard.Lost:
		r.reject(p, event.CodeNone, "hard state was lost")
	case pre && r.heardFromLeader:
		r.reject(p, event.CodeNone, "leader is still responding")
	case pre:
		r.handlePreVote(p)
	case r.leader != event.NoNode:
		r.reject(p, event.CodeNone, "the epoch has a leader")
	default:
		r.handleVote(p)
	}
}

// handlePreVote responds whether this node would vote for the sender in a new epoch. It leaves the epoch, the vote
// and the timers unchanged (E-8).
func (r *Raft) handlePreVote(p *event.Packet) {
	v := p.Message.(event.Vote)
	if !r.candidateIsUpToDate(v) {
		r.reject(p, event.CodeNone, "candidate's log is behind")
		return
	}
	if mutant.Enabled(mutant.RaftPreVoteWaits) {
		r.timers.Set(electionTimer, r.now+r.randomElectionTimeout())
	}
	r.reply(p, event.VoteReply{
		ReplicaEpoch: v.ReplicaEpoch, PreVote: true, VoteGranted: true, Unconfirmed: r.unconfirmed,
		Leader: r.leaderHint(),
	})
}

// candidateIsUpToDate reports whether the candidate's log is at least as up to date as the local one, comparing last
// epochs first and then end offsets (Raft 5.4.1). To be conservative, unflushed local records count.
func (r *Raft) candidateIsUpToDate(v event.Vote) bool {
	if mutant.Enabled(mutant.RaftLongerLogWins) {
		return v.LastOffset >= r.log.End()
	}
	if last := r.lastEpoch(); v.LastOffsetEpoch != last {
		return v.LastOffsetEpoch > last
	}
	return v.LastOffset >= r.log.End()
}

// startPreVote starts a pre-vote round without changing the epoch.
func (r *Raft) startPreVote() {
	r.transitionTo(Prospective, event.NoNode)
	r.requestVotes()
	r.tallyVotes()
}

// schedulePreVote starts a pre-vote round after a random delay. All followers lose the leader at the same time, and
// would split the vote if they all became candidates at once.
func (r *Raft) schedulePreVote() {
	r.transitionTo(Prospective, event.NoNode)
	r.timers.Set(retryTimer, r.now+event.Time(r.cfg.Rand.Uint64N(uint64(r.cfg.ElectionTimeout/2))))
}

// requestVotes sends a vote or pre-vote request to every voter that has not responded.
func (r *Raft) requestVotes() {
	for i := range r.voters {
		if v := &r.voters[i]; v.id != r.cfg.Self && !v.responded {
			r.send(v.id, event.Vote{
				ReplicaEpoch: r.hard.Epoch, LastOffsetEpoch: r.lastEpoch(), LastOffset: r.log.End(),
				PreVote: r.role == Prospective,
			})
		}
	}
	unknown := func(n event.NodeID) bool { return n != r.cfg.Self.Node && r.voterByNode(n) == nil }
	if r.role == Prospective && slices.ContainsFunc(r.cfg.Others, unknown) {
		r.sendFetch() // all the voters may have been replaced; any response names the leader
	}
	r.timers.Set(retryTimer, r.now+r.cfg.Retry)
}

// handleVoteResponse records a vote or pre-vote response.
func (r *Raft) handleVoteResponse(p *event.Packet) {
	v, reply := r.voterByID(p.From), p.Message.(event.VoteReply)
	v.responded = true
	v.granted = v.granted || reply.VoteGranted
	v.unconfirmed = v.unconfirmed || reply.Unconfirmed
	// This node cannot follow a leader of an earlier epoch. If that leader has removed it, the voters ignore the epoch
	// of its vote requests, and only a fetch brings them to that epoch.
	if !reply.VoteGranted && reply.Node != event.NoNode && reply.Epoch < r.hard.Epoch {
		r.sendFetch()
	}
	r.tallyVotes()
}

// tallyVotes moves Prospective to Candidate, or Candidate to Leader, once a majority has granted its vote. The local
// vote counts only when it is durable (E-9).
func (r *Raft) tallyVotes() {
	if v := r.voterByID(r.cfg.Self); v != nil {
		v.granted = r.hardStateDurable()
		v.unconfirmed = r.unconfirmed
	}
	granted := 0
	for i := range r.voters {
		if r.voters[i].granted {
			granted++
		}
	}
	if granted < quorum.Majority(len(r.voters)) {
		return
	}
	if r.role == Candidate {
		r.becomeLeader()
		return
	}
	if r.awaitsOtherVoters() {
		return
	}
	r.voterWait = voterWait{} // If this election fails, the next hears the others again.
	r.saveHardState(HardState{Epoch: r.hard.Epoch + 1, Vote: r.cfg.Self})
	r.transitionTo(Candidate, event.NoNode)
	r.requestVotes()
}

// becomeLeader starts the epoch with a LeaderChange batch and announces it to the voters.
func (r *Raft) becomeLeader() {
	if last := r.lastEpoch(); last >= r.hard.Epoch {
		invariant.Violated("E-3: elected for epoch %d, but the log already has epoch %d", r.hard.Epoch, last)
	}
	var granting []event.NodeID
	for i := range r.voters {
		if r.voters[i].granted {
			granting = append(granting, r.voters[i].id.Node)
		}
	}
	r.transitionTo(Leader, r.cfg.Self.Node)
	r.epochStart = r.log.End()
	r.unconfirmed = false
	r.emit(Output{Kind: AppendLeaderChange, Epoch: r.hard.Epoch, Offset: r.epochStart, Granting: granting})
	r.sendBeginQuorumEpoch()
}
