package event

import "slices"

// This file defines the load reports from which the active controller heals the cluster, and its status
// (docs/internals/design/cluster.md#self-healing).
//
//	I/O layer --DiskSpace--> metadata manager --MeasureLoad--> shards
//	                           |          ^-------ShardLoad-----'
//	                           '--BrokerHeartbeat{Load}--> active controller

// LoadInterval is how often the server sends DiskSpace.
const LoadInterval = Second

// DiskSpace tells the metadata manager how full the data directories are. Each one makes the broker report its load
// and, if it is the active controller, look for something to heal. An I/O layer that sends none disables both.
type DiskSpace struct{ Dirs []DirSpace }

// DirSpace describes the file system of a data directory.
type DirSpace struct {
	Shards     []int
	Free, Size int64 // bytes; Size is not positive if they are unknown
}

// MeasureLoad asks a shard for a ShardLoad with at most Limit partitions.
type MeasureLoad struct {
	Limit    int
	LowSpace bool // the disk is nearly full, so the shard must keep no spare segments
	// FreeShare is the shard's share of the free bytes of its disk: at least 1, or 0 if that is unknown.
	FreeShare int64
}

// ShardLoad is the response to MeasureLoad. Its fields are as in LoadReport.
type ShardLoad struct {
	Flush      Time
	Partitions []PartitionLoad
	Hung       Time // as in HungStore; 0 if the disk responds
	Diverged   bool
	Full       bool
	Trash      []PartitionLoad // the measured replicas of deleted topics, whether or not they lead
	Work       Work
	SpareBytes int64 // disk space that was kept for reuse
	// PreallocatedBytes is the other disk space that was allocated ahead.
	PreallocatedBytes int64
	// SpaceDemand is the bytes that the shard has counted against its previous MeasureLoad.FreeShare.
	SpaceDemand int64
}

// LoadReport describes one broker during one LoadInterval.
type LoadReport struct {
	// Flush is the mean time from an append to its flush, in the slowest shard. It is 0 if nothing was flushed.
	Flush Time       `wire:"1"`
	Disks []DiskLoad `wire:"2"`
	// Partitions has some of the partitions that the broker leads. Successive reports cover them all.
	Partitions []PartitionLoad `wire:"3"`
	Hung       []HungStore     `wire:"4"`
	// Diverged is set if a follower has stopped, because it has committed records that its leader lacks.
	Diverged bool `wire:"5"`
	Work     Work `wire:"6"`
	// Full is set if a shard waits for free disk space.
	Full bool `wire:"7"`
}

// Work is what a broker or a shard has done since its previous report.
type Work struct {
	Written   int64          `wire:"1"` // bytes appended, as a leader or a follower
	Read      int64          `wire:"2"` // bytes sent to consumers
	Followers []FollowerWork `wire:"3"` // at most one for each broker
}

// FollowerWork is what one broker has copied from the reporting one, as a member of ISRs.
type FollowerWork struct {
	Node       NodeID `wire:"1"`
	Bytes      int64  `wire:"2"`
	Delay      Time   `wire:"3"` // the mean time from the leader's append to the follower's report of the flush
	RoundTrip  Time   `wire:"4"` // the shortest one of the network
	LeastDelay Time   `wire:"5"` // the shortest of the times in Delay, which is long only if the backlog never ended
}

// HungStore is a shard that waits for a write which its disk neither completes nor fails.
type HungStore struct {
	Store UUID `wire:"1"` // as in RegisterBroker.Directories
	For   Time `wire:"2"`
}

// DiskLoad describes the file system of a data directory whose size is known.
type DiskLoad struct {
	Stores []UUID `wire:"1"` // the IDs of its shards, as in RegisterBroker.Directories
	Free   int64  `wire:"2"` // bytes
	Size   int64  `wire:"3"` // bytes
}

// PartitionLoad describes a partition as its leader sees it. Bytes is its local size.
type PartitionLoad struct {
	TP      TP    `wire:"1"`
	Bytes   int64 `wire:"2"`
	Traffic `wire:"3"`
	// Lagging lists the followers that must advance before they can join the ISR.
	Lagging []FollowerOffset `wire:"4"`
	Damaged bool             `wire:"5"` // the leader cannot read some of its records
	// DeletedMs is the Assignment.DeletedMs at the time of the measurement.
	DeletedMs int64 `wire:"6"`
}

// FollowerOffset is how far a follower has copied its leader's log.
type FollowerOffset struct {
	Node    NodeID `wire:"1"`
	Flushed int64  `wire:"2"` // -1 if its log has not matched in this leader epoch
	// FarBehind is set if it lacks records that are older than half of replica.lag.time.max.ms.
	FarBehind bool `wire:"3"`
}

// Traffic is what producers write to a replica and consumers read from it, in bytes per second. The rates are averages
// over about a minute.
//
//wire:message
type Traffic struct {
	WriteRate int64 `wire:"1"`
	ReadRate  int64 `wire:"2"`
}

// MoveCause says who started a reassignment, and why. The values are stored in the metadata log.
type MoveCause int8

// Causes of reassignments.
const (
	MoveRequested   MoveCause = iota // by an operator, or to add replicas to an internal topic
	MoveLostReplica                  // a broker or a disk has been down, or a replica has not advanced, for too long
	MoveFillingDisk
	MoveBalance
	MoveRacks // to regain a SpreadGoal
)

// SpreadGoal is what a partition should regain, after the controller had to put several of its replicas in one rack.
//
//wire:message
type SpreadGoal struct {
	TP     TP    `wire:"1"`
	Spread int32 `wire:"2"` // pairs of replicas in different racks; 0 for no goal
}

// QuorumGoal tells the operator's choice of voters from the changes of self-healing.
//
//wire:message
type QuorumGoal struct {
	// Voters are those from before self-healing first replaced one. An operator's change empties the list.
	Voters []NodeID `wire:"1"`
	// Removed lists the nodes whose votes an operator has taken away. Self-healing gives them none.
	Removed []NodeID `wire:"2"`
}

// HealingStatus is what the active controller does to heal the cluster. It is immutable.
type HealingStatus struct {
	// Paused is why no new action is taken. Its Kind is "" if healing is active.
	Paused    HealingNote   `wire:"1"`
	Moves     int32         `wire:"2"` // reassignments in progress that the controller has started
	MoveBytes int64         `wire:"3"` // the size of the replicas that they add
	Waits     []HealingNote `wire:"4"` // what is not healed yet, and why
	Actions   []HealingNote `wire:"5"` // the latest ones of this controller, oldest first
}

// HealingNote describes an action, or a reason for taking none.
type HealingNote struct {
	Kind   string `wire:"1"` // a stable name; package heal lists them
	Broker NodeID `wire:"2"` // that it concerns, or NoNode
	Count  int32  `wire:"3"` // of partitions; 0 if it concerns none
	Detail string `wire:"4"`
	AtMs   int64  `wire:"5"` // when the action was taken or the wait began, in Unix milliseconds
}

// The kinds of the waits that name a degraded broker.
const (
	WaitSlowDisk  = "disk-slow"
	WaitSlowLinks = "links-slow"
	WaitPausing   = "broker-pausing"
	WaitDemoted   = "broker-demoted"   // by an earlier controller
	WaitCutOff    = "broker-cut-off"   // Several brokers cannot reach it.
	WaitStuck     = "metadata-stalled" // It applies no metadata.
)

// IsDegraded reports whether a wait of this kind names a degraded broker.
func IsDegraded(kind string) bool {
	return slices.Contains([]string{WaitSlowDisk, WaitSlowLinks, WaitPausing, WaitDemoted, WaitCutOff, WaitStuck}, kind)
}

func (*DiskSpace) body()   {}
func (*MeasureLoad) body() {}
func (*ShardLoad) body()   {}
