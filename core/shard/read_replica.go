package shard

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/replica"
)

// Fetch from follower (KIP-392). The leader redirects a consumer to an in-sync replica in the consumer's rack. That
// follower serves the records it knows to be committed, and redirects the consumer back if it falls out of sync.
//
// A follower learns the high watermark from its next fetch response, so a consumer can be ahead of it. The consumer
// then waits, and never receives a record twice.

// checkReadable returns CodeNone if p may serve a consumer whose leader epoch is current: either as the leader, or as
// a follower in the consumer's rack (near).
func checkReadable(p *partition, current int32, near bool) event.Code {
	if near && p.Replica().Role() == replica.Follower && (current < 0 || current == p.Replica().Epoch()) {
		return event.CodeNone
	}
	return checkLeader(p, current)
}

// preferredReadReplica finds a replica in the consumer's rack that has the requested offset.
func (s *Shard) preferredReadReplica(p *partition, item *event.ShardFetchItem) (event.NodeID, bool) {
	for _, n := range item.RackReplicas {
		if p.Replica().IsReadReplica(s.now, n, item.Offset) {
			return n, true
		}
	}
	return -1, false
}

// followerFetchState fills in st for a consumer reading from a follower, which serves only records that are committed
// and locally durable. If there are none and the follower may be lagging, it redirects to the leader. It also
// redirects offsets outside its log, because an error would make some clients reset their position.
func (s *Shard) followerFetchState(
	p *partition, item *event.ShardFetchItem, known *measured, st *event.ShardFetchState,
) {
	s.replicas.OnConsumerRead(p.Partition)
	log := p.Log()
	st.HighWatermark = min(p.Replica().HighWatermark(), log.Flushed())
	if mutant.Enabled(mutant.FollowerUncommitted) {
		st.HighWatermark = log.End()
	}
	st.LastStable = p.lastStable(st.HighWatermark)
	if p.isTiered() {
		// Its metadata may lag. The leader may already have uploaded the records that it has told p to delete.
		st.LogStart = min(st.LogStart, p.tier.state.Start)
	}
	lacksTxnState := item.ReadCommitted && p.checkTxnState() != event.CodeNone
	inRange := log.Start() <= item.Offset && item.Offset <= log.End() && !p.Stored().DamagedAt(item.Offset) &&
		!lacksTxnState
	if inRange {
		st.Bytes, st.Slack = known.size(p, item.Offset, readableEnd(item, st))
	}
	switch leader := p.Replica().LeaderHint().Node; {
	case leader >= 0 && st.Bytes == 0 && (!inRange || !s.replicas.IsCaughtUp(p.Partition)):
		st.HasPreferred, st.Preferred = true, leader
	case lacksTxnState: // An empty response would state a last stable offset that the follower does not know.
		st.Code = event.CodeNotLeaderOrFollower
	}
}
