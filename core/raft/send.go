package raft

import "github.com/highwater-log/highwater/core/event"

// send orders a message.
func (r *Raft) send(to event.VoterID, m event.QuorumMessage) {
	r.put(Output{Kind: Send, Packet: event.Packet{Cluster: r.cfg.Cluster, From: r.cfg.Self, To: to, Message: m}})
}

// reply orders the answer to a question.
func (r *Raft) reply(p *event.Packet, m event.QuorumMessage) {
	r.put(Output{Kind: Send, Packet: event.Packet{
		Cluster: r.cfg.Cluster, From: r.cfg.Self, To: p.From, RequestID: p.RequestID, Message: m,
	}})
}

// note tells people why a message came to nothing.
func (r *Raft) note(p *event.Packet, reason string) {
	r.put(Output{Kind: Refused, Packet: *p, Reason: reason})
}

// refuse answers a question with no, the epoch that this machine is in, and its leader. An answer is dropped.
func (r *Raft) refuse(p *event.Packet, code event.Code, reason string) {
	r.note(p, reason)
	switch m := p.Message.(type) {
	case event.Vote:
		r.reply(p, event.VoteReply{ErrorCode: code, ReplicaEpoch: m.ReplicaEpoch, PreVote: m.PreVote, Leader: r.knows()})
	case event.BeginQuorumEpoch, event.EndQuorumEpoch:
		r.acknowledge(p, code)
	case event.FetchSnapshot:
		r.reply(p, event.FetchSnapshotReply{
			ErrorCode: code, AskedEpoch: m.CurrentLeaderEpoch, Snapshot: m.Snapshot, Position: m.Position, Leader: r.knows(),
		})
	case event.QuorumFetch:
		a := r.fetchAnswer(m)
		a.ErrorCode = code
		r.reply(p, a)
	}
}

// acknowledge answers BeginQuorumEpoch and EndQuorumEpoch.
func (r *Raft) acknowledge(p *event.Packet, code event.Code) {
	_, epoch := kindOf(p.Message)
	r.reply(p, event.QuorumEpochReply{ErrorCode: code, AskedEpoch: epoch, Leader: r.knows()})
}

// knows is what every answer tells about this machine's epoch.
func (r *Raft) knows() event.Leader { return event.Leader{Node: r.leader, Epoch: r.hard.Epoch} }
