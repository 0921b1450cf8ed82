package shard

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/replica"
)

// Consumers read from a replica near them, if there is one (KIP-392):
//
//	consumer in rack b --> leader, in rack a     "read from node 2": it is in sync, and in rack b
//	                   --> follower on node 2    what is committed, as far as it has heard; and when it is not in sync itself: "read from the leader"
//
// A follower hears of a high watermark with the next answer of its leader, so a reader may know more than it does. It waits then, and never gets
// anything twice.

// answers reports whether p may serve a consumer: as its leader, or as a follower near it, in the epoch that both believe in.
func answers(p *partition, current int32, near bool) event.Code {
	if near && p.replica.Role() == replica.Follower && (current < 0 || current == p.replica.Epoch()) {
		return event.CodeNone
	}
	return leads(p, current)
}

// nearer finds a replica near the consumer that has what it asks its leader for.
func (s *Shard) nearer(p *partition, item *event.ShardFetchItem) (event.NodeID, bool) {
	for _, n := range item.Nearer {
		if p.replica.Holds(s.now, n, item.Offset) {
			return n, true
		}
	}
	return -1, false
}

// followed is what a consumer finds at a follower: what is committed, as far as that is known and durable here. Where there is nothing, and there
// should perhaps be something, the leader knows better. An offset that lies outside of this log is for the leader to judge, too: some clients would
// take an error for a reason to begin anew.
func (s *Shard) followed(p *partition, item *event.ShardFetchItem, st *event.ShardFetchState) {
	log := p.log.Log()
	st.HighWatermark = min(p.replica.HighWatermark(), log.Flushed())
	if mutant.Enabled(mutant.FollowerUncommitted) {
		st.HighWatermark = log.End()
	}
	here := log.Start() <= item.Offset && item.Offset <= log.End() && !damagedAt(p, item.Offset)
	if here {
		st.Bytes = log.BytesBetween(item.Offset, st.HighWatermark)
	}
	if leader := p.replica.LeaderHint().Node; leader >= 0 && st.Bytes == 0 && (!here || !s.abreast(p)) {
		st.Elsewhere, st.Preferred = true, leader
	}
}

// abreast reports whether p follows closely, as far as it can tell: it is in the in-sync set, and its leader has answered within the window in which
// it would have to leave that.
func (s *Shard) abreast(p *partition) bool {
	return p.replica.InSync() && p.stream != nil && s.now < p.stream.heard+s.cfg.Lag
}
