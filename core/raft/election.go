package raft

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/quorum"
)

// vote gives the vote of the epoch, if it is free or went to this candidate already, to one whose log reaches far enough.
func (r *Raft) vote(p *event.Packet) {
	v := p.Message.(event.Vote)
	free := r.hard.Vote.Nobody()
	switch {
	case !free && r.hard.Vote != p.From:
		r.refuse(p, event.CodeNone, "the vote of the epoch went to another")
		return
	case !r.reaches(v):
		r.refuse(p, event.CodeNone, "its log ends before this one")
		return
	}
	if free {
		r.save(HardState{Epoch: v.ReplicaEpoch, Vote: p.From})
		r.enter(Voted, event.NoNode)
	}
	r.reply(p, event.VoteReply{ReplicaEpoch: v.ReplicaEpoch, VoteGranted: true, Leader: r.knows()})
}

// lend is for who has no say by its own log. It may have been added to the voters and not know it yet; and if nobody could count on it,
// nobody might ever be elected who could tell (KIP-853). A candidate counts the votes of those that are voters by its log. So this machine
// votes like any other when it is asked, but for one that forgot what it promised.
func (r *Raft) lend(p *event.Packet) {
	pre := p.Message.(event.Vote).PreVote
	switch {
	case r.hard.Amnesiac:
		r.refuse(p, event.CodeNone, "it forgot what it promised")
	case pre && r.heard:
		r.refuse(p, event.CodeNone, "its leader answers")
	case pre:
		r.weigh(p)
	case r.leader != event.NoNode:
		r.refuse(p, event.CodeNone, "the epoch has a leader")
	default:
		r.vote(p)
	}
}

// weigh answers what it would answer to a candidate of a new epoch. It changes nothing here: neither epoch nor vote, nor the
// time that this machine waits (E-8).
func (r *Raft) weigh(p *event.Packet) {
	v := p.Message.(event.Vote)
	if !r.reaches(v) {
		r.refuse(p, event.CodeNone, "its log ends before this one")
		return
	}
	if mutant.Enabled(mutant.RaftPreVoteWaits) {
		r.timers.Set(election, r.now+r.jitter())
	}
	r.reply(p, event.VoteReply{ReplicaEpoch: v.ReplicaEpoch, PreVote: true, VoteGranted: true, Leader: r.knows()})
}

// reaches reports whether the asker's log reaches as far as this one: by the epoch of the last record first, by length only within
// one epoch (Raft 5.4.1). Records that are not flushed yet count here: it is the careful side.
func (r *Raft) reaches(v event.Vote) bool {
	if mutant.Enabled(mutant.RaftLongerLogWins) {
		return v.LastOffset >= r.log.End()
	}
	if last := r.lastEpoch(); v.LastOffsetEpoch != last {
		return v.LastOffsetEpoch > last
	}
	return v.LastOffset >= r.log.End()
}

// stand begins a round of pre-votes, in the epoch as it is.
func (r *Raft) stand() {
	r.enter(Prospective, event.NoNode)
	r.canvass()
	r.tally()
}

// miss is for a follower without a leader: it asks at a moment that is drawn. The others lost the same leader at the same time. If all
// asked at once, all would be candidates at once, each with its own vote.
func (r *Raft) miss() {
	r.enter(Prospective, event.NoNode)
	r.timers.Set(retry, r.now+event.Time(r.cfg.Rand.Uint64N(uint64(r.cfg.ElectionTimeout/2))))
}

// canvass asks everybody who has not answered.
func (r *Raft) canvass() {
	for i := range r.voters {
		if v := &r.voters[i]; v.id != r.cfg.Self && !v.answered {
			r.send(v.id, event.Vote{
				ReplicaEpoch: r.hard.Epoch, LastOffsetEpoch: r.lastEpoch(), LastOffset: r.log.End(),
				PreVote: r.role == Prospective,
			})
		}
	}
	r.timers.Set(retry, r.now+r.cfg.Retry)
}

// count takes an answer to what canvass asked.
func (r *Raft) count(p *event.Packet) {
	v := r.member(p.From)
	v.answered = true
	v.granted = v.granted || p.Message.(event.VoteReply).VoteGranted
	r.tally()
}

// tally goes one role on when a majority agrees. This machine's own vote counts like any other: once it is durable.
func (r *Raft) tally() {
	if v := r.member(r.cfg.Self); v != nil {
		v.granted = r.settled()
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
		r.lead()
		return
	}
	r.save(HardState{Epoch: r.hard.Epoch + 1, Vote: r.cfg.Self})
	r.enter(Candidate, event.NoNode)
	r.canvass()
}

// lead begins to lead the epoch.
func (r *Raft) lead() {
	if last := r.lastEpoch(); last >= r.hard.Epoch {
		invariant.Violated("E-3: elected for epoch %d with a log of epoch %d", r.hard.Epoch, last)
	}
	var granting []event.NodeID
	for i := range r.voters {
		if r.voters[i].granted {
			granting = append(granting, r.voters[i].id.Node)
		}
	}
	r.enter(Leader, r.cfg.Self.Node)
	r.start = r.log.End()
	r.put(Output{Kind: AppendLeaderChange, Epoch: r.hard.Epoch, Offset: r.start, Granting: granting})
	r.announce()
}
