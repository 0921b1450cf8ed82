package broker

import "github.com/highwater-log/highwater/core/fair"

// Pool is a limited table of a worker, which all principals share.
type Pool int

// The pools whose shortages refuse requests.
const (
	PoolGroupBytes Pool = iota
	PoolGroups
	PoolTransactionBytes
	PoolTransactionalIDs
	PoolShareBytes
	PoolShareSessions
	PoolShardProducers
	PoolPartitionProducers
	poolCount
)

// String names the pool and its unit for an operator.
func (p Pool) String() string {
	return [poolCount]string{
		PoolGroupBytes:         "bytes of groups and offsets",
		PoolGroups:             "groups in a partition",
		PoolTransactionBytes:   "bytes of transactional IDs",
		PoolTransactionalIDs:   "transactional IDs in a partition",
		PoolShareBytes:         "bytes of share sessions",
		PoolShareSessions:      "share sessions",
		PoolShardProducers:     "producer IDs in a shard",
		PoolPartitionProducers: "producer IDs in a partition",
	}[p]
}

func (w *Worker) shortages() (s [poolCount]fair.Shortage) {
	s[PoolGroupBytes], s[PoolGroups] = w.groups.Shortages()
	s[PoolTransactionBytes], s[PoolTransactionalIDs] = w.txns.Shortages()
	s[PoolTransactionBytes].Lasts = false // The pool stays full, but makes room for new IDs.
	s[PoolShareBytes], s[PoolShareSessions] = w.shares.Shortages()
	s[PoolShardProducers], s[PoolPartitionProducers] = w.shard.ProducerShortages()
	return s
}
