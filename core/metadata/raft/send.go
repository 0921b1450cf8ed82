package raft

import "github.com/highwater-log/highwater/core/event"

// send emits a request.
func (r *Raft) send(to event.VoterID, m event.QuorumMessage) {
	r.emit(Output{Kind: Send, Packet: event.Packet{Cluster: r.cfg.Cluster, From: r.cfg.Self, To: to, Message: m}})
}

// reply emits the response to p.
func (r *Raft) reply(p *event.Packet, m event.QuorumMessage) {
	r.emit(Output{Kind: Send, Packet: event.Packet{
		Cluster: r.cfg.Cluster, From: r.cfg.Self, To: p.From, RequestID: p.RequestID, Message: m,
	}})
}

// traceRejection emits the reason why p had no effect, for diagnostics.
func (r *Raft) traceRejection(p *event.Packet, reason string) {
	r.emit(Output{Kind: Rejected, Packet: *p, Reason: reason})
}

// reject sends a negative response with the current epoch and leader. If p is itself a response, it is dropped.
func (r *Raft) reject(p *event.Packet, code event.Code, reason string) {
	r.traceRejection(p, reason)
	switch m := p.Message.(type) {
	case event.Vote:
		r.reply(p, event.VoteReply{
			ErrorCode: code, ReplicaEpoch: m.ReplicaEpoch, PreVote: m.PreVote, Leader: r.leaderHint(),
		})
	case event.BeginQuorumEpoch, event.EndQuorumEpoch:
		r.sendEpochReply(p, code)
	case event.FetchSnapshot:
		r.reply(p, event.FetchSnapshotReply{
			ErrorCode: code, RequestEpoch: m.CurrentLeaderEpoch, Snapshot: m.Snapshot, Position: m.Position,
			Leader: r.leaderHint(),
		})
	case event.QuorumFetch:
		a := r.newFetchReply(m)
		a.ErrorCode = code
		r.reply(p, a)
	}
}

// sendEpochReply responds to BeginQuorumEpoch or EndQuorumEpoch.
func (r *Raft) sendEpochReply(p *event.Packet, code event.Code) {
	_, epoch := classifyMessage(p.Message)
	r.reply(p, event.QuorumEpochReply{ErrorCode: code, RequestEpoch: epoch, Leader: r.leaderHint()})
}

// leaderHint returns the epoch and leader that every response carries.
func (r *Raft) leaderHint() event.Leader { return event.Leader{Node: r.leader, Epoch: r.hard.Epoch} }
