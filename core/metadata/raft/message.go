package raft

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// classifyMessage returns a message's row in the rules table and its epoch. A response has its request's epoch.
func classifyMessage(m event.QuorumMessage) (in Input, epoch int32) {
	switch m := m.(type) {
	case event.Vote:
		if m.PreVote {
			return OnPreVote, m.ReplicaEpoch
		}
		return OnVote, m.ReplicaEpoch
	case event.VoteReply:
		if m.PreVote {
			return OnPreVoteResponse, m.ReplicaEpoch
		}
		return OnVoteResponse, m.ReplicaEpoch
	case event.BeginQuorumEpoch:
		return OnBeginQuorumEpoch, m.LeaderEpoch
	case event.EndQuorumEpoch:
		return OnEndQuorumEpoch, m.LeaderEpoch
	case event.QuorumEpochReply:
		return OnQuorumEpochResponse, m.RequestEpoch
	case event.QuorumFetch:
		return OnFetch, m.CurrentLeaderEpoch
	case event.QuorumFetchReply:
		return OnFetchResponse, m.RequestEpoch
	case event.FetchSnapshot:
		return OnFetchSnapshot, m.CurrentLeaderEpoch
	case event.FetchSnapshotReply:
		return OnSnapshotResponse, m.RequestEpoch
	}
	invariant.Violated("E-10: no rule for message type %T", m)
	return 0, 0
}
