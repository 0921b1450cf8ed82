package raft

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// Receive takes a message. First come its sender and its epoch; what is left for the table is of somebody who may say it, in the machine's
// own epoch.
func (r *Raft) Receive(now event.Time, p event.Packet) []Output {
	r.now = now
	if r.halted {
		return r.finish()
	}
	in, epoch := kindOf(p.Message)
	if code, reason := r.misplaced(&p, in); reason != "" {
		r.refuse(&p, code, reason)
		return r.finish()
	}
	if a, ok := p.Message.(interface{ Hint() event.Leader }); ok {
		r.heed(p.From.Node, a.Hint())
	}
	if mutant.Enabled(mutant.RaftStaleVote) {
		if in == OnVoteResponse {
			epoch = r.hard.Epoch
		}
	}
	switch {
	case epoch < r.hard.Epoch:
		r.refuse(&p, event.CodeFencedLeaderEpoch, "of an older epoch")
		return r.finish()
	case epoch > r.hard.Epoch && (in == OnFetch || in == OnFetchSnapshot):
		// Who fetches proves no epoch: an observer could end a leadership with a number.
		r.refuse(&p, event.CodeUnknownLeaderEpoch, "of an epoch that is not known here")
		return r.finish()
	case epoch > r.hard.Epoch && in != OnPreVote:
		r.adopt(epoch, event.NoNode)
	}
	r.over = r.over || in == OnEndQuorumEpoch && (r.leader == event.NoNode || r.leader == p.From.Node)
	r.act(rules()[in][r.role], &p)
	return r.finish()
}

// misplaced says why a message is not for this machine, or its sender has no say here.
func (r *Raft) misplaced(p *event.Packet, in Input) (code event.Code, reason string) {
	switch {
	case p.Cluster != r.cfg.Cluster:
		return event.CodeInconsistentClusterID, "of another cluster"
	case p.To.Node != r.cfg.Self.Node || !p.To.Nobody() && !same(p.To, r.cfg.Self):
		return event.CodeInvalidVoterKey, "for another directory"
	case r.member(p.From) == nil && !r.admits(in, p.From):
		return event.CodeInconsistentVoterSet, "of no voter"
	}
	return event.CodeNone, ""
}

// admits says what counts of one who is no voter by this log. That log may be behind: another one knows newer voters, and one of them may lead,
// or stand (KIP-853). Or the sender's log is behind: it was removed, and nobody told it. Then there are others that lead, and it must not end
// their epoch by asking for votes in a larger one. Anybody may fetch, and is answered by whoever it asked.
func (r *Raft) admits(in Input, from event.VoterID) bool {
	switch in {
	case OnFetch, OnFetchSnapshot, OnFetchResponse, OnSnapshotResponse:
		return true
	case OnVoteResponse, OnPreVoteResponse, OnQuorumEpochResponse:
		return false // it was a voter when it was asked
	case OnVote:
		return !from.Nobody() && r.role != Leader && !r.heard
	}
	return !from.Nobody()
}

// heed believes an answer about the epoch of its sender, and about who leads it.
func (r *Raft) heed(from event.NodeID, h event.Leader) {
	if h.Node == r.cfg.Self.Node {
		h.Node = event.NoNode // another directory led there
	}
	if h.Epoch > r.hard.Epoch {
		r.adopt(h.Epoch, h.Node)
	} else if h.Epoch == r.hard.Epoch && h.Node != event.NoNode && r.searches(from, h.Node) {
		r.enter(Follower, h.Node)
		r.ask()
	}
}

// searches reports whether the machine takes a leader of its epoch from an answer. A Prospective stands because the leader is silent, and others may
// not have noticed yet: so it does not believe them, for a leader that lives sends BeginQuorumEpoch to its voters. But this machine may have been
// removed, and not know it: then nobody sends it anything. So it believes the leader itself, and of a leader that is no voter here, everybody.
func (r *Raft) searches(from, leader event.NodeID) bool {
	return r.leader == event.NoNode && !r.over && r.role != Resigned && (r.role != Prospective || from == leader || r.voter(leader) == nil)
}

// adopt enters a larger epoch, in which this machine has promised nothing yet.
func (r *Raft) adopt(epoch int32, leader event.NodeID) {
	r.save(HardState{Epoch: epoch, Amnesiac: r.hard.Amnesiac})
	if leader == event.NoNode {
		r.enter(Unattached, event.NoNode)
		return
	}
	r.enter(Follower, leader)
	r.ask()
}

// act does what the table says.
func (r *Raft) act(a action, p *event.Packet) {
	switch a {
	case late:
		r.refuse(p, event.CodeNone, "too late")
	case vote:
		r.vote(p)
	case weigh:
		r.weigh(p)
	case trust:
		if r.heard {
			r.refuse(p, event.CodeNone, "its leader answers")
		} else {
			r.weigh(p)
		}
	case refuseVoted:
		r.refuse(p, event.CodeNone, "it voted for itself")
	case refuseLed:
		r.refuse(p, event.CodeNone, "the epoch has a leader")
	case lend:
		r.lend(p)
	case refuseLeads:
		r.refuse(p, event.CodeNone, "it leads")
	case refuseRival:
		r.refuse(p, event.CodeInvalidRequest, "it led this epoch itself")
	case refuseFetch:
		r.refuse(p, event.CodeNotLeaderOrFollower, "it does not lead")
	case follow:
		r.follow(p)
	case renew:
		r.renew(p)
	case succeed:
		r.succeed(p)
	case forget:
		r.enter(Observer, event.NoNode)
	case serve:
		r.serve(p)
	case count:
		r.count(p)
	case hear:
		if p.Message.(event.QuorumEpochReply).ErrorCode == event.CodeNone {
			r.hear(r.member(p.From))
		}
	case ship:
		r.ship(p)
	case store:
		r.store(p)
	case take:
		r.take(p)
	case stand:
		r.stand()
	case miss:
		r.miss()
	case canvass:
		r.canvass()
	case announce:
		r.announce()
	case fetch:
		r.ask()
	case resign:
		r.resign()
	}
}
