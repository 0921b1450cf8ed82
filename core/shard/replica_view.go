package shard

import (
	"iter"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/producer"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/core/tier"
)

// ReplicaView exposes one replica's replication state and log state. The shard owns both: they are read-only, and
// valid until its next Step.
type ReplicaView struct {
	TP         event.TP
	Replica    *replica.Replica
	Log        *log.Log
	Rebuilding bool           // the log was truncated and its derived state is still being rebuilt
	Damage     []store.Damage // damaged ranges, lowest offset first
	Tier       event.TierState
	// HasManifest is set if the replica leads a tiered log and knows the epochs of its remote records.
	HasManifest bool
	part        *store.Partition
}

// Producers returns the replica's idempotent producer state.
func (v *ReplicaView) Producers() *producer.Table { return v.part.Derived().(*producer.Table) }

// Buffered returns the batch that contains offset if it is in memory, and nil otherwise.
func (v *ReplicaView) Buffered(offset int64) record.Batch { return v.part.Buffered(offset) }

// Replicas yields the replicas assigned to the shard, in partition order.
func (s *Shard) Replicas() iter.Seq[ReplicaView] {
	return func(yield func(ReplicaView) bool) {
		for _, sp := range s.store.Partitions() {
			if p := s.partitions[sp.TP()]; p != nil && !yield(viewOf(p, sp)) {
				return
			}
		}
	}
}

// Replica returns the shard's replica of tp, if it has one.
func (s *Shard) Replica(tp event.TP) (ReplicaView, bool) {
	p := s.partitions[tp]
	if p == nil {
		return ReplicaView{}, false
	}
	return viewOf(p, p.log), true
}

func viewOf(p *partition, sp *store.Partition) ReplicaView {
	hasManifest := p.tier.leader != nil && p.tier.leader.HasManifest()
	return ReplicaView{p.tp, p.replica, sp.Log(), sp.Rebuilding(), sp.Damaged(), p.tier.state, hasManifest, sp}
}

// Usage returns the resource usage of the shard's store.
func (s *Shard) Usage() store.Usage { return s.store.Usage() }

// LogStart returns the log start offset that clients see. It is below that of Log if older records are remote.
func (v *ReplicaView) LogStart() int64 { return tier.LogStart(&v.Tier, v.Log.Start()) }
