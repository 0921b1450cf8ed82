package shard

import (
	"github.com/highwater-log/highwater/core/flow"
	"github.com/highwater-log/highwater/core/log/tier"
	"github.com/highwater-log/highwater/core/recent"
	"github.com/highwater-log/highwater/core/replication"
	"github.com/highwater-log/highwater/core/store"
)

// Stats is a snapshot of a shard's metrics.
type Stats struct {
	// Unrecoverable is why the store could not be opened, if the shard is offline for that reason.
	Unrecoverable string

	Replication replication.Stats
	TrashBytes  int64               // in the replicas of deleted topics, as of the last assignment
	Sizes       []ReplicaBytes      // of all replicas, as of the last MeasureLoad requests; shared and read-only
	Orphans     recent.List[Orphan] // transactions that this leader has ended after a loss of records

	Producers      ProducerStats
	Transactions   TransactionStats
	Store          store.Stats
	Tier           tier.Stats
	Cleaner        CleanerStats
	Blocked        int   // produce requests waiting for journal space
	ResponseMemory int64 // bytes held by in-flight responses to clients
	WaitingReads   int   // fetches waiting for response memory
	Sent, Received flow.Traffic
	// Totals since startup: produce requests that were blocked, and data appended as leader.
	TotalBlocked   uint64
	Batches        uint64
	Records, Bytes uint64
}

// counters holds the running totals for Stats.
type counters struct {
	blocked, batches, records, bytes uint64
	producers                        ProducerStats
}

// Stats returns the current metrics in constant time.
func (s *Shard) Stats() Stats {
	return Stats{
		Unrecoverable:  s.unrecoverable,
		Replication:    s.replicas.Stats(),
		TrashBytes:     s.trash.bytes,
		Sizes:          s.load.sizes.complete,
		Orphans:        s.txnMonitor.resolver.ended,
		Producers:      s.count.producers,
		Transactions:   s.txnMonitor.stats,
		Store:          s.store.Stats(),
		Tier:           s.tier.Stats(),
		Cleaner:        s.cleaner.stats,
		Blocked:        s.blocked.Len(),
		ResponseMemory: s.responseMemory.pinned,
		WaitingReads:   len(s.responseMemory.waiting),
		Sent:           s.sending().Traffic(s.now),
		Received:       s.receiving().Traffic(s.now),
		TotalBlocked:   s.count.blocked,
		Batches:        s.count.batches,
		Records:        s.count.records,
		Bytes:          s.count.bytes,
	}
}

// CacheBytes returns the memory that the read cache uses.
func (s *Shard) CacheBytes() int64 { return s.store.CacheStats().Bytes }

// DamagedRanges lists all damage, in partition order. It visits every partition, so call it only when the damage
// counter in Stats.Store has increased.
func (s *Shard) DamagedRanges() (list []replication.DamagedRange) {
	for _, sp := range s.store.Partitions() {
		for _, d := range sp.Damaged() {
			w := replication.DamagedRange{TP: sp.TP(), Damage: d}
			if p := s.partitions[sp.TP()]; p != nil {
				w.Name = p.Name()
			}
			list = append(list, w)
		}
	}
	return list
}

// Mismatches returns the latest ranges in which a follower differs from this leader. The caller must not modify them.
func (s *Shard) Mismatches() []replication.Mismatch { return s.replicas.Stats().Mismatches.Latest }
