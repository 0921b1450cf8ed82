package raft

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// Receive handles a message. It checks the sender and the epoch, then dispatches through the rules table.
func (r *Raft) Receive(now event.Time, p event.Packet) []Output {
	r.now = now
	if r.halted {
		return r.finish()
	}
	in, epoch := classifyMessage(p.Message)
	if code, reason := r.validatePacket(&p, in); reason != "" {
		r.reject(&p, code, reason)
		if code == event.CodeInconsistentVoterSet && in == OnPreVoteResponse && r.role == Prospective {
			// Every other voter in the local log may have a new directory. The response to a fetch is accepted from any
			// node, and names the leader.
			r.sendFetch()
			r.noteReplacedVoter(&p)
		}
		return r.finish()
	}
	if a, ok := p.Message.(interface{ Hint() event.Leader }); ok {
		r.applyLeaderHint(p.From.Node, a.Hint())
	}
	if mutant.Enabled(mutant.RaftStaleVote) {
		if in == OnVoteResponse {
			epoch = r.hard.Epoch
		}
	}
	if mutant.Enabled(mutant.RaftFetchEpochIgnored) {
		if epoch > r.hard.Epoch && (in == OnFetch || in == OnFetchSnapshot) {
			r.reject(&p, event.CodeUnknownLeaderEpoch, "unknown epoch")
			return r.finish()
		}
	}
	switch {
	case epoch < r.hard.Epoch:
		r.reject(&p, event.CodeFencedLeaderEpoch, "stale epoch")
		return r.finish()
	case epoch > r.hard.Epoch && in != OnPreVote:
		r.advanceEpoch(epoch, event.NoNode)
	}
	r.leaderResigned = r.leaderResigned ||
		in == OnEndQuorumEpoch && (r.leader == event.NoNode || r.leader == p.From.Node)
	r.runAction(rules()[in][r.role], &p)
	return r.finish()
}

// RetryFetch handles a QuorumFetch again, and so produces a current response. Unlike Receive, it does not count as
// contact with the sender, which may have failed since.
//
// It lets the caller hold a fetch. Pass each fetch to Receive first, because it acknowledges records. If the response
// would bring neither a record nor a high watermark above the fetch's own, drop it and keep p. Call RetryFetch once
// either has advanced, Leads reports false, or half of Config.Retry has passed, and send that response.
func (r *Raft) RetryFetch(now event.Time, p event.Packet) []Output {
	r.retrying = true
	outputs := r.Receive(now, p)
	r.retrying = false
	return outputs
}

// validatePacket checks the cluster ID, the recipient and the sender. reason is empty if the packet is acceptable.
func (r *Raft) validatePacket(p *event.Packet, in Input) (code event.Code, reason string) {
	switch {
	case p.Cluster != r.cfg.Cluster:
		return event.CodeInconsistentClusterID, "wrong cluster ID"
	case p.To.Node != r.cfg.Self.Node || !p.To.IsZero() && !sameVoter(p.To, r.cfg.Self):
		return event.CodeInvalidVoterKey, "wrong recipient node or directory"
	case r.voterByID(p.From) == nil && !r.acceptsFromNonVoter(in, p.From):
		return event.CodeInconsistentVoterSet, "sender is not a voter"
	}
	return event.CodeNone, ""
}

// acceptsFromNonVoter reports whether to handle a message from outside the local voter set. The local log may be
// behind, and the sender a new voter that is leader or candidate (KIP-853). Or the sender may be unaware of its
// removal, so its vote requests must not disrupt a live leader. Fetches and their responses are always accepted.
func (r *Raft) acceptsFromNonVoter(in Input, from event.VoterID) bool {
	switch in {
	case OnFetch, OnFetchSnapshot, OnFetchResponse, OnSnapshotResponse:
		return true
	case OnVoteResponse, OnPreVoteResponse, OnQuorumEpochResponse:
		return false // the sender was removed after the request was sent
	case OnVote:
		return !from.IsZero() && r.role != Leader && !r.heardFromLeader
	}
	return !from.IsZero()
}

// applyLeaderHint adopts the epoch and leader reported in a response.
func (r *Raft) applyLeaderHint(from event.NodeID, h event.Leader) {
	if h.Node == r.cfg.Self.Node {
		h.Node = event.NoNode // the hint refers to this node with an earlier directory
	}
	if h.Epoch > r.hard.Epoch {
		r.advanceEpoch(h.Epoch, h.Node)
	} else if h.Epoch == r.hard.Epoch && h.Node != event.NoNode && r.trustsLeaderHint(from, h.Node) {
		r.transitionTo(Follower, h.Node)
		r.sendFetch()
	}
}

// trustsLeaderHint reports whether to follow a leader of the current epoch that a response names. A Prospective
// ignores third-party hints: others may not have noticed the leader's failure yet, and a live leader sends
// BeginQuorumEpoch to its voters. But a node that is unaware of its removal gets no BeginQuorumEpoch, so it does
// trust the leader itself, and any hint that names a leader outside its voter set.
func (r *Raft) trustsLeaderHint(from, leader event.NodeID) bool {
	return r.leader == event.NoNode && !r.leaderResigned && r.role != Resigned &&
		(r.role != Prospective || from == leader || r.voterByNode(leader) == nil)
}

// advanceEpoch moves to a higher epoch, with no vote cast.
func (r *Raft) advanceEpoch(epoch int32, leader event.NodeID) {
	r.saveHardState(HardState{Epoch: epoch, Lost: r.hard.Lost})
	if leader == event.NoNode {
		r.transitionTo(Unattached, event.NoNode)
		return
	}
	r.transitionTo(Follower, leader)
	r.sendFetch()
}

// runAction executes an entry of the rules table. p is nil for timeouts.
func (r *Raft) runAction(a action, p *event.Packet) {
	switch a {
	case stale:
		r.reject(p, event.CodeNone, "stale message")
	case vote:
		r.handleVote(p)
	case preVote:
		r.handlePreVote(p)
	case followerPreVote:
		if r.heardFromLeader {
			r.reject(p, event.CodeNone, "leader is still responding")
		} else {
			r.handlePreVote(p)
		}
	case rejectVoted:
		r.reject(p, event.CodeNone, "already voted for itself")
	case rejectHasLeader:
		r.reject(p, event.CodeNone, "the epoch has a leader")
	case observerVote:
		r.handleVoteAsObserver(p)
	case rejectIsLeader:
		r.reject(p, event.CodeNone, "this node is the leader")
	case rejectOwnEpoch:
		r.reject(p, event.CodeInvalidRequest, "this node was elected in this epoch")
	case rejectFetch:
		r.reject(p, event.CodeNotLeaderOrFollower, "not the leader")
	case follow:
		r.followLeader(p)
	case confirmLeader:
		r.confirmLeader(p)
	case endEpoch:
		r.handleEndQuorumEpoch(p)
	case dropLeader:
		r.dropSilentLeader()
	case serveFetch:
		r.handleFetch(p)
	case countVote:
		r.handleVoteResponse(p)
	case recordContact:
		r.handleEpochResponse(p)
	case serveSnapshot:
		r.handleFetchSnapshot(p)
	case storePiece:
		r.handleSnapshotResponse(p)
	case applyFetch:
		r.handleFetchResponse(p)
	case startPreVote:
		r.startPreVote()
	case schedulePreVote:
		r.schedulePreVote()
	case requestVotes:
		r.requestVotes()
		if r.role == Prospective && r.voterWait.active {
			r.tallyVotes()
		}
	case beginEpoch:
		r.sendBeginQuorumEpoch()
	case fetch:
		if r.awaitsResponse() {
			r.fetchSize.OnOverdue()
		}
		r.sendFetch()
	case resign:
		r.resign()
	}
}
