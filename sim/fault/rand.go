package fault

import "github.com/highwater-log/highwater/core/rand"

// Stream identifies an independent sequence of random numbers. Adding or removing a draw in one stream does not
// affect any other.
type Stream uint64

// The numeric values determine what each seed generates. Append new streams; never insert or reorder.
const (
	StreamFamilies Stream = iota + 1
	streamKnobs           // see Knob
	StreamWorkload
	StreamCrash
	StreamNetFault
	StreamSlowDisk
	StreamBitFlip
	StreamReadError
	StreamWriteError
	StreamClock
	StreamDelay
	StreamSplit
	StreamDiskTime
	StreamTieBreak
	StreamTurn
	StreamIdentity
	StreamRetention
	StreamMessage        // messages between workers
	StreamMultiPartition // requests that span partitions
	StreamShards         // shard count per incarnation
	StreamProfile
	StreamPause
	StreamBoundary
	StreamSyncError
	StreamBootCrash
	StreamStop
	StreamRedundantDamage
	StreamFatalDamage
	StreamNoSpace
	StreamStaleRestore
	StreamScrub
	StreamTruncation
	StreamDirectDamage
	StreamQuorum    // cluster topology
	StreamPeers     // connections between brokers
	StreamPartition // network partitions
	StreamPeerNet   // other inter-broker network faults
	StreamWipe
	StreamSwap
	StreamLeader
	StreamVoteCrash
	StreamReplication // replication factors
	StreamReplica
	StreamBlackout
	StreamReassign
	StreamRacks // racks of brokers and consumers
	StreamReplicaDamage
	StreamLiveDamage
	StreamBadDisk
	StreamAutoCreate // automatic topic creation
	StreamVariety    // request versions, batch contents and the explorer
	StreamChurn
	StreamJournalDamage
	StreamRarePath
	StreamReplicaCut
	StreamDiskLoss
	StreamRolling
	StreamStaleLeader
	StreamBrokenLink
	StreamDiskChange
	StreamValidation
	StreamStall
	StreamRackLoss
	StreamAddress
	StreamQuorumChurn
	StreamCapacity
	StreamCopy
)

// Rand is a counter-based random source: the n-th number is a hash of seed, stream, entity and n. It is stateless, so
// the order of calls does not matter.
type Rand struct{ key uint64 }

// NewRand returns the source for one entity, such as a client, connection or node, in stream s.
func NewRand(seed uint64, s Stream, entity uint64) Rand {
	return Rand{key: rand.Mix3(seed, uint64(s), entity)}
}

// At returns the n-th number.
func (r Rand) At(n uint64) uint64 { return rand.Mix2(r.key, n) }

// Below returns the n-th number, reduced to [0, limit).
func (r Rand) Below(n uint64, limit int) int { return int(r.At(n) % uint64(limit)) }

// Seq returns a cursor that yields the numbers of r in order.
func (r Rand) Seq() *Seq { return &Seq{r: r} }

// Seq is a cursor over a Rand.
type Seq struct {
	r Rand
	n uint64
}

// Next returns the next number.
func (s *Seq) Next() uint64 {
	s.n++
	return s.r.At(s.n)
}

// Below returns a number in [0, limit).
func (s *Seq) Below(limit int) int { return int(s.Next() % uint64(limit)) }

// Between returns a number in [lo, hi].
func (s *Seq) Between(lo, hi int) int { return lo + s.Below(hi-lo+1) }

// OneIn returns true with probability 1/n.
func (s *Seq) OneIn(n int) bool { return s.Next()%uint64(n) == 0 }

// Pick returns a random element of choices.
func Pick[T any](s *Seq, choices ...T) T { return choices[s.Below(len(choices))] }

// LogBetween returns a roughly log-uniform number in [lo, hi]. lo must be at least 1.
func (s *Seq) LogBetween(lo, hi int) int {
	span := 0
	for v := lo; v < hi; v *= 2 {
		span++
	}
	top := lo << s.Below(span+1)
	return min(hi, s.Between(max(lo, top/2), top))
}
