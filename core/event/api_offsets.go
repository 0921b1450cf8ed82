package event

// Special timestamps of ListOffsets (Kafka's ListOffsetsRequest).
const (
	TimestampLatest        = -1
	TimestampEarliest      = -2
	TimestampMax           = -3
	TimestampEarliestLocal = -4
	TimestampLatestTiered  = -5
	TimestampPendingUpload = -6
	// TimestampWritable is a Highwater extension for DebugReplica requests. It returns no offset, only the error that
	// any produce request with acks=all would get.
	TimestampWritable = -10_000
	// TimestampTierStatus is another such extension. It returns no offset, only the leader's TierStatus.
	TimestampTierStatus = -10_001
	// TimestampDivergence is a third. It returns the offset from which a stopped follower has committed records that
	// its leader lacks, or -1 for any other replica.
	TimestampDivergence = -10_002
)

// ListOffsets looks up offsets by timestamp. With DebugReplica it queries the local replica, leader or not, and
// includes uncommitted records; only the earliest and latest offsets are then supported.
type ListOffsets struct {
	Partitions    []ListOffsetsPartition
	DebugReplica  bool
	ReadCommitted bool // the log ends at the last stable offset
}

// Descriptor implements Request.
func (*ListOffsets) Descriptor() Descriptor {
	return Descriptor{Route: RouteShards, NotReady: Failure{Code: CodeNotLeaderOrFollower}}
}

// ErrorReply implements Rejectable.
func (r *ListOffsets) ErrorReply(f Failure) Body {
	return NewListOffsetsReply(len(r.Partitions), f.Code)
}

// ListOffsetsPartition is one lookup. Timestamp is in milliseconds, or one of the Timestamp constants.
type ListOffsetsPartition struct {
	Name         string
	ID           UUID
	Partition    int32
	CurrentEpoch int32
	Timestamp    int64
}

// ListOffsetsReply is the response to ListOffsets.
type ListOffsetsReply struct{ Partitions []ListOffsetsPartitionReply }

// CountCodes implements Response.
func (r *ListOffsetsReply) CountCodes(c CodeCounter) {
	for i := range r.Partitions {
		c.Count(r.Partitions[i].Code)
	}
}

// NewListOffsetsReply returns a response for n partitions, each with code and no offsets.
func NewListOffsetsReply(n int, code Code) *ListOffsetsReply {
	item := ListOffsetsPartitionReply{Code: code, Offset: -1, Timestamp: -1, Epoch: -1}
	return &ListOffsetsReply{Partitions: repeat(item, n)}
}

// ListOffsetsPartitionReply is the result of one lookup. If Batch is nil, Offset and Timestamp are final (-1 for no
// match).
//
// Otherwise the protocol layer finds the record within Batch, because the core does not decompress: the first record
// at or after the requested time or, for TimestampMax, the first with the largest timestamp. Offset is then the log
// start offset if that falls inside Batch, and -1 if not. Records below it must be skipped, and Next is the batch to
// try if the remaining records have no match or a worse one.
type ListOffsetsPartitionReply struct {
	Code      Code
	Offset    int64
	Timestamp int64
	Epoch     int32 // leader epoch of the record found; -1 for none
	Batch     []byte
	Next      []byte
	Tier      *TierStatus // for TimestampTierStatus; nil for an untiered partition, unless the store is failing
}

// OffsetForLeaderEpoch requests the end offsets of leader epochs, which consumers use to detect truncation (KIP-320).
type OffsetForLeaderEpoch struct{ Partitions []EpochPartition }

// Descriptor implements Request.
func (*OffsetForLeaderEpoch) Descriptor() Descriptor {
	return Descriptor{Route: RouteShards, NotReady: Failure{Code: CodeNotLeaderOrFollower}}
}

// ErrorReply implements Rejectable.
func (r *OffsetForLeaderEpoch) ErrorReply(f Failure) Body {
	return NewOffsetForLeaderEpochReply(len(r.Partitions), f.Code)
}

// EpochPartition requests the end offset of Epoch in one partition.
type EpochPartition struct {
	Name         string
	Partition    int32
	CurrentEpoch int32 // leader epoch known to the client; -1 skips the check
	Epoch        int32
}

// OffsetForLeaderEpochReply is the response to OffsetForLeaderEpoch.
type OffsetForLeaderEpochReply struct{ Partitions []EpochEnd }

// CountCodes implements Response.
func (r *OffsetForLeaderEpochReply) CountCodes(c CodeCounter) {
	for i := range r.Partitions {
		c.Count(r.Partitions[i].Code)
	}
}

// NewOffsetForLeaderEpochReply returns a response for n partitions, each with code and no offsets.
func NewOffsetForLeaderEpochReply(n int, code Code) *OffsetForLeaderEpochReply {
	item := EpochEnd{Code: code, Epoch: -1, End: -1}
	return &OffsetForLeaderEpochReply{Partitions: repeat(item, n)}
}

// EpochEnd is the largest epoch in the log that is <= the requested one, and its end offset. Both are -1 if unknown.
type EpochEnd struct {
	Code  Code
	Epoch int32
	End   int64
}

// HighWatermark is the DeleteRecords offset that deletes all committed records.
const HighWatermark = -1

// DeleteRecords advances the log start offset of each partition.
type DeleteRecords struct {
	Partitions []DeleteRecordsPartition
	TimeoutMs  int32
}

// Descriptor implements Request.
func (r *DeleteRecords) Descriptor() Descriptor {
	return Descriptor{
		Route:    RouteShards,
		Timeout:  writeTimeout(r.TimeoutMs),
		NotReady: Failure{Code: CodeNotLeaderOrFollower},
	}
}

// ErrorReply implements Rejectable.
func (r *DeleteRecords) ErrorReply(f Failure) Body {
	return NewDeleteRecordsReply(len(r.Partitions), f.Code)
}

// DeleteRecordsPartition gives a partition's new log start offset, or HighWatermark.
type DeleteRecordsPartition struct {
	Name      string
	Partition int32
	Offset    int64
}

// DeleteRecordsReply is the response to DeleteRecords.
type DeleteRecordsReply struct{ Partitions []DeleteRecordsPartitionReply }

// CountCodes implements Response.
func (r *DeleteRecordsReply) CountCodes(c CodeCounter) {
	for i := range r.Partitions {
		c.Count(r.Partitions[i].Code)
	}
}

// NewDeleteRecordsReply returns a response for n partitions, each with code and no offsets.
func NewDeleteRecordsReply(n int, code Code) *DeleteRecordsReply {
	item := DeleteRecordsPartitionReply{Code: code, LowWatermark: -1}
	return &DeleteRecordsReply{Partitions: repeat(item, n)}
}

// DeleteRecordsPartitionReply is the outcome for one partition. LowWatermark is the durable log start offset, or -1
// on error.
type DeleteRecordsPartitionReply struct {
	Code         Code
	LowWatermark int64
}

func (*ListOffsets) body()               {}
func (*ListOffsetsReply) body()          {}
func (*DeleteRecords) body()             {}
func (*DeleteRecordsReply) body()        {}
func (*OffsetForLeaderEpoch) body()      {}
func (*OffsetForLeaderEpochReply) body() {}
