package shard

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/tier"
	"github.com/highwater-log/highwater/core/recent"
	"github.com/highwater-log/highwater/core/store"
)

// Stats is a snapshot of a shard's metrics.
type Stats struct {
	// Unrecoverable is why the store could not be opened, if the shard is offline for that reason.
	Unrecoverable string

	Replication        ReplicationStats
	Stopped            recent.List[Diverged] // followers that stopped fetching because committed records diverged
	UncleanTruncations recent.List[Diverged] // followers that discarded records after an unclean leader election (REPL8)
	Repaired           recent.List[Repaired] // damage repaired from other replicas
	Mismatches         recent.List[Mismatch] // ranges in which a follower differs from this leader
	Orphans            recent.List[Orphan]   // transactions that this leader has ended after a loss of records

	Producers      ProducerStats
	Transactions   TransactionStats
	Store          store.Stats
	Tier           tier.Stats
	Cleaner        CleanerStats
	Blocked        int   // produce requests waiting for journal space
	ResponseMemory int64 // bytes held by in-flight responses to clients
	WaitingReads   int   // fetches waiting for response memory
	// Totals since startup: produce requests that were blocked, and data appended as leader.
	TotalBlocked    uint64
	Batches         uint64
	Records, Bytes  uint64
	ReplicatedBytes uint64 // bytes appended as follower
}

// counters holds the running totals for Stats.
type counters struct {
	blocked, batches, records, bytes, copied uint64
	producers                                ProducerStats
}

// Stats returns the current metrics in constant time.
func (s *Shard) Stats() Stats {
	return Stats{
		Unrecoverable:      s.unrecoverable,
		Replication:        s.replication.ReplicationStats,
		Stopped:            s.stopped,
		UncleanTruncations: s.uncleanTruncations,
		Repaired:           s.repaired,
		Mismatches:         s.mismatches,
		Orphans:            s.txnMonitor.resolver.ended,
		Producers:          s.count.producers,
		Transactions:       s.txnMonitor.stats,
		Store:              s.store.Stats(),
		Tier:               s.tier.Stats(),
		Cleaner:            s.cleaner.stats,
		Blocked:            len(s.blocked),
		ResponseMemory:     s.responseMemory.pinned,
		WaitingReads:       len(s.responseMemory.waiting),
		TotalBlocked:       s.count.blocked,
		Batches:            s.count.batches,
		Records:            s.count.records,
		Bytes:              s.count.bytes,
		ReplicatedBytes:    s.count.copied,
	}
}

// CacheBytes returns the memory that the read cache uses.
func (s *Shard) CacheBytes() int64 { return s.store.CacheStats().Bytes }

// DamagedRange is a lost or corrupt offset range of a partition.
type DamagedRange struct {
	Name   string // topic name; empty until the partition is assigned
	TP     event.TP
	Damage store.Damage
}

// Repaired is a damaged range that was restored from another replica.
type Repaired struct {
	DamagedRange
	FullCopy  bool // the whole log was copied, rather than the range patched in place
	StateOnly bool // the records were deleted, so only their producer state is copied
}

// DamagedRanges lists all damage, in partition order. It visits every partition, so call it only when the damage
// counter in Stats.Store has increased.
func (s *Shard) DamagedRanges() (list []DamagedRange) {
	for _, sp := range s.store.Partitions() {
		for _, d := range sp.Damaged() {
			w := DamagedRange{TP: sp.TP(), Damage: d}
			if p := s.partitions[sp.TP()]; p != nil {
				w.Name = p.name
			}
			list = append(list, w)
		}
	}
	return list
}
