package shard

import (
	"iter"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/log/tier"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/store"
)

// ReplicaView exposes one replica's replication state and log state. The shard owns both: they are read-only, and
// valid until its next Step.
type ReplicaView struct {
	TP         event.TP
	Replica    replica.View
	Log        *log.Log
	Rebuilding bool           // the log was truncated and its derived state is still being rebuilt
	Damage     []store.Damage // damaged ranges, lowest offset first
	Tier       *event.TierState
	Mirror     event.MirrorRole
	Deleted    bool // the topic is in the trash
	// HasManifest is set if the replica leads a tiered log and knows the epochs of its remote records.
	HasManifest bool
	// AssignmentSeq numbers the replica's latest assignment among all those of the shard. While it stays the same, so
	// do Tier, Mirror, Deleted, and the epochs and limits in the assignment.
	AssignmentSeq uint64
	part          *store.Partition
}

// Producers returns the replica's idempotent producer state.
func (v *ReplicaView) Producers() *producer.Table { return v.part.Derived().(*producer.Table) }

// Replicas yields the replicas assigned to the shard, in partition order. Each view overwrites the one before.
func (s *Shard) Replicas() iter.Seq[*ReplicaView] {
	return func(yield func(*ReplicaView) bool) {
		var v ReplicaView
		for _, p := range s.orderedPartitions() {
			v.set(p)
			if !p.isFuture() && !yield(&v) {
				return
			}
		}
	}
}

// Replica returns the shard's replica of tp, if it has one.
func (s *Shard) Replica(tp event.TP) (v ReplicaView, ok bool) {
	p := s.partitions[tp]
	if p == nil || p.isFuture() {
		return v, false
	}
	return p.View(), true
}

// Future returns the shard's future replica of tp, if it has one. The other views omit future replicas.
func (s *Shard) Future(tp event.TP) (v ReplicaView, ok bool) {
	p := s.partitions[tp]
	if p == nil || !p.isFuture() {
		return v, false
	}
	return p.View(), true
}

func (p *partition) isFuture() bool { return p.Replica().Assignment().IsFuture }

// set makes v a view of p. It assigns each field, which is several times faster than copying a literal.
func (v *ReplicaView) set(p *partition) {
	v.TP = p.TP()
	v.Replica = p.Replica()
	v.Log = p.Log()
	v.Rebuilding = p.Stored().Rebuilding()
	v.Damage = p.Stored().Damaged()
	v.Tier = &p.tier.state
	v.Mirror = p.mirror
	v.Deleted = p.deleted
	v.HasManifest = p.HasManifest()
	v.AssignmentSeq = p.assignmentSeq
	v.part = p.Stored()
}

// Usage returns the resource usage of the shard's store.
func (s *Shard) Usage() store.Usage { return s.store.Usage() }

// LogStart returns the log start offset that clients see. It is below that of Log if older records are remote.
func (v *ReplicaView) LogStart() int64 { return tier.LogStart(v.Tier, v.Log.Start()) }

// HostedReplica is a replica of a shard. Its methods read single parts of a ReplicaView, for an observer that checks
// every replica after every step and cannot afford to build the views.
type HostedReplica = partition

// Hosted returns the replicas that Replicas yields, in the same order. The caller must not modify or retain the slice.
func (s *Shard) Hosted() []*HostedReplica {
	all := s.orderedPartitions()
	if slices.ContainsFunc(all, (*partition).isFuture) {
		return slices.DeleteFunc(slices.Clone(all), (*partition).isFuture)
	}
	return all
}

// View returns the whole view of p.
func (p *partition) View() (v ReplicaView) {
	v.set(p)
	return v
}

// AssignmentSeq returns ReplicaView.AssignmentSeq.
func (p *partition) AssignmentSeq() uint64 { return p.assignmentSeq }

// HasManifest returns ReplicaView.HasManifest.
func (p *partition) HasManifest() bool { return p.tier.leader != nil && p.tier.leader.HasManifest() }
