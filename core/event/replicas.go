package event

// This file defines the inter-broker requests for partition replication.
//
//	follower shard                           leader shard
//	  | --ReplicaFetch----------------------> |   log end and flushed offsets
//	  | <--------------------ReplicaFetched-- |   batches or the divergence point; high watermark
//
//	leader shard                             active controller
//	  | --Forward{AlterPartition}-----------> |   proposed ISR, sent through the metadata manager
//	  | <----Forwarded{AlterPartitionReply}-- |   committed or rejected
//
// Each ReplicaFetch permits one response, and a pair of shards has as many in flight as its round trip needs. The
// flushed offsets in a fetch acknowledge earlier responses.
//
// Fetches form an incremental session (KIP-227). A request lists only the partitions whose state changed, and the
// leader remembers the rest, so idle partitions cost nothing. The responses for one partition form a stream, in which
// each continues where the previous one ended. The follower begins a new stream to fetch from another place.

// ReplicaFetch reports a follower's progress and requests more records. The leader delays its response until a
// partition in the session has an update or MaxWait expires.
type ReplicaFetch struct {
	Node        NodeID // the follower
	BrokerEpoch int64  // the follower's broker epoch
	From        uint8  // the follower's shard
	To          uint8  // the leader's shard
	CatchUp     bool   // marks the separate session for partitions that lag far behind
	Session     int32  // positive, and unique among the follower's sessions
	Epoch       int32  // sequence number in the session; 0 starts it and replaces the previous one
	MaxWait     Time   // in whole milliseconds
	MaxBytes    int32  // limit on record bytes; unless it is 0, the first batch is returned even if it is larger
	Partitions  []ReplicaState
	Ranges      []RangeChecksum // for the leader to compare with its own logs
	// LazyWatermarks means that no consumer reads from the follower, so that new high watermarks are not urgent.
	LazyWatermarks bool
	// Depth is how many requests of the session the leader may hold, and how often it may respond for a partition
	// before the follower lists that again. 0 means 1.
	Depth uint8
	// RoundTrip is the follower's measurement of the network without queues. Transit is how much longer the latest
	// responses have taken. Both are in whole microseconds.
	RoundTrip, Transit Time
}

// RangeChecksum is the running checksum of the batches in the offset range [From, To), where From is the base offset
// of a segment.
type RangeChecksum struct {
	TP       TP
	From, To int64
	Checksum uint64
}

// ReplicaState is the state of a follower's log of one partition.
//
// Stable API: only TP, LeaderEpoch, Offset, LastEpoch, LogStart, Flushed and HighWatermark. The rest may change in any
// release.
type ReplicaState struct {
	TP            TP
	LeaderEpoch   int32 // current leader epoch known to the follower
	Offset        int64 // fetch offset: the follower's log end offset
	LastEpoch     int32 // leader epoch of its last record, -1 for an empty log
	LogStart      int64
	Flushed       int64 // end of the durable records; at most Offset
	HighWatermark int64 // as known to the follower
	// ProducersCursor, if not 0, asks for a page of the producer state below LogStart instead of records.
	ProducersCursor int64
	// Stream, if it equals that of the previous report, means that this one only acknowledges. Otherwise, or if it is
	// 0, the leader continues at Offset.
	Stream int32
	Space  Space
	// PreviousEpoch is the leader epoch before LastEpoch in the follower's log, and PreviousEnd its end offset. If the
	// leader has sent a DivergingEpoch with CodeOffsetNotAvailable, it is at most that epoch. Both are 0 if there is
	// none, or if the log has records of the current epoch. An empty log sets them only to show that it has had records
	// since the last unclean election.
	PreviousEpoch int32
	PreviousEnd   int64
	// Restarted is set if the follower has found the log at its start, and no leader has confirmed it yet.
	Restarted bool
}

// Space says which records of a partition a follower can store.
type Space uint8

// The states of a follower's disk.
const (
	SpaceAmple Space = iota // The disk is not full.
	SpaceLow                // The disk is full, but may take transaction markers and the batches of coordinators.
	SpaceNone               // The batch at the fetch offset does not fit, so the follower asks only for offsets.
)

// ReplicaFetched is the response to ReplicaFetch. It lists only partitions with updates.
type ReplicaFetched struct {
	Code        Code  // CodeFetchSessionIDNotFound: unknown session or sequence gap; request ignored
	BrokerEpoch int64 // the leader's broker epoch (REPL16)
	Partitions  []ReplicaResponse
	Held        []*Buffer // buffers that back the records; see FetchReply
	Waited      Time      // for how long the leader had the request, in whole microseconds
}

// ReplicaResponse is the leader's response for one partition. If Diverging is set and Code is CodeNone, the follower
// must only truncate; it must not use the other fields, above all HighWatermark. With CodeOffsetNotAvailable, the
// leader may be behind: the follower must keep its records, and report where DivergingEpoch ends in its own log.
//
// Stable API: only TP, Code, LeaderEpoch, Offset, LastEpoch, Diverging, DivergingEpoch, DivergingEnd, LogStart,
// HighWatermark and Records. The rest may change in any release.
type ReplicaResponse struct {
	TP             TP
	Code           Code
	LeaderEpoch    int32 // the responder's current leader epoch
	Offset         int64 // the log end offset that the follower must have, to detect stale responses
	LastEpoch      int32 // the leader epoch of the record before it
	Stream         int32 // from the request
	Behind         bool  // the follower must get the next records on its catch-up session
	Complete       bool  // a follower that has set Restarted has all committed records
	Diverging      bool  // with CodeOffsetNotAvailable, the next two fields may describe an earlier epoch
	DivergingEpoch int32 // the largest epoch of the leader's log that is <= the follower's last epoch; -1 for none
	DivergingEnd   int64 // end offset of that epoch; the leader's log start offset if it is -1
	LogStart       int64
	HighWatermark  int64
	Producers      []byte     // a page of producer state, for a follower that resets its log; or nil
	Records        [][]byte   // whole batches from Offset on, possibly not yet durable on the leader
	Compaction     Compaction // state of the leader's log; zero unless it is rewritten at Offset
	// StartEpoch is the leader epoch of the record at LogStart. It is valid only if HasStartEpoch is set. Only the
	// response to a repair request may have it.
	StartEpoch    int32
	HasStartEpoch bool
}

// AlterPartition is a leader's request to the active controller to change ISRs (KIP-497, KIP-903).
//
//wire:message
type AlterPartition struct {
	Broker     NodeID        `wire:"1"`
	Epoch      int64         `wire:"2"` // broker epoch
	Partitions []ISRProposal `wire:"3"`
}

// Descriptor implements Request. The timeout is short so that the leader soon retries with an up-to-date proposal.
func (*AlterPartition) Descriptor() Descriptor {
	return Descriptor{Route: RouteController, Timeout: 2 * Second}
}

// ISRProposal is the proposed ISR of one partition. It is accepted only if both epochs are current.
//
// Stable API: only TP, LeaderEpoch, PartitionEpoch and ISR. The rest may change in any release.
type ISRProposal struct {
	TP             TP          `wire:"1"`
	LeaderEpoch    int32       `wire:"2"`
	PartitionEpoch int32       `wire:"3"`
	ISR            []ISRMember `wire:"4"` // in node order
	// Intact is set by a leader that leaves the ISR only because its disk is slow. It has lost no records, so it stays
	// eligible like any other replica that leaves.
	Intact bool         `wire:"5"`
	Kind   ProposalKind `wire:"6"`
	// Future is the broker whose future replica has caught up, for ProposeSwitch.
	Future ISRMember `wire:"7"`
	// Successor, unless it is nil, is a follower that has more records than the leader, or has deleted more, and must
	// replace it. ISR is then the current one.
	Successor *ISRMember `wire:"8"`
	// Incomplete lists the followers that lack committed records, which must not be in the ELR either.
	Incomplete []NodeID `wire:"9"`
}

// ProposalKind is what an ISRProposal asks for. Only ProposeISR changes the members of the ISR.
type ProposalKind int8

// The kinds of proposal.
const (
	ProposeISR ProposalKind = iota
	// ProposeSwitch is the leader's request to replace a replica with its future replica.
	ProposeSwitch
	// ProposeNewEpoch comes from a future replica that has lost records, whose progress the leader must forget.
	ProposeNewEpoch
	// ProposeRemoval comes from a replica that has verified its log, so that a reassignment may remove others.
	ProposeRemoval
	// ProposeHandover is the leader's confirmation that its successor has flushed every acknowledged record.
	ProposeHandover
	// ProposeDiverged comes from a follower that has stopped, because it has committed records that its leader lacks.
	// Its epochs are those at which it stopped.
	ProposeDiverged
)

// ISRMember is a member of a proposed ISR. BrokerEpoch is the epoch in which the leader saw it in sync, so that a
// broker that has since restarted is rejected. It is -1 for an existing member that has not fetched in this leader
// epoch.
type ISRMember struct {
	Node        NodeID `wire:"1"`
	BrokerEpoch int64  `wire:"2"`
}

// AlterPartitionReply holds either a top-level error or one code per partition, in request order. The leader learns
// the committed ISR from its next Assignment.
//
//wire:message
type AlterPartitionReply struct {
	Code  Code   `wire:"1"`
	Codes []Code `wire:"2"`
}

// Fail implements ControllerReply.
func (r *AlterPartitionReply) Fail(f Failure) {
	*r = AlterPartitionReply{Code: f.Code}
}

func (*ReplicaFetch) body()   {}
func (*ReplicaFetched) body() {}
