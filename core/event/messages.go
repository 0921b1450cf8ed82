package event

// This file defines the messages between the state machines of one broker.
//
//	router                           shard                  metadata manager
//	  | --ShardProduce---------------> |                         |
//	  | <--------------ShardProduced-- |                         |
//	  | --ShardWatch-----------------> |                         |   a fetch arrives
//	  | <-----------------ShardState-- |                         |   readable bytes, now and on each change
//	  | --ShardRead------------------> |                         |   min_bytes or max_wait is reached
//	  | <------------------ShardData-- |                         |
//	  | --ReturnBuffers--------------> |                         |   the response was sent or discarded
//	  | --ShardUnwatch, CancelRequest> |                         |   the client disconnected
//	  | --ShardListOffsets-----------> |                         |
//	  | <-----------ShardListedOffsets |                         |
//	  | --ShardFindEpochEnds---------> |                         |
//	  | <----------ShardFoundEpochEnds |                         |
//	  | --ShardDeleteRecords---------> |                         |
//	  | <----------ShardDeletedRecords |                         |
//	  | --any Request with RouteController---------------------> |
//	  | <-----------------------------------its ControllerReply--|
//	  | --CancelRequest----------------------------------------> |   the client disconnected
//	  |                                | <-----------ShardAssign-|   partitions, leaders and epochs
//	  |                                | --ShardAssigned-------> |
//	  | <-------------------------------------------ImageUpdate--|   after all shards have acknowledged
//	  | --ImageAdopted-----------------------------------------> |   responses wait for this (K-3)
//	  |                                | --ShardReady----------> |   recovery is complete
//	  |                                | <-------------ShardStop-|   leadership has moved away
//	  |                                | --ShardStopped--------> |   all data is in segments
//
// The only messages between shards are CheckpointBegun, ShortageChanged, and those that limit bulk traffic.
//
// A state machine drops messages about requests that were cancelled or have timed out.

// ShardProduce carries one shard's batches of a Produce request.
type ShardProduce struct {
	Acks     int16
	Deadline Time // when an acks=all wait ends with CodeRequestTimedOut
	Wait     Time // the request's timeout, as a duration
	Items    []ShardProduceItem
	Txn      *ProduceTxn
	// Principal is the client that sent the batches, or "". SharePercent is the fair.Share that applies to it.
	Principal    string
	SharePercent int8
}

// ShardProduceItem is one batch. Index is its position in the client's request.
type ShardProduceItem struct {
	Index    int
	TP       TP
	Batch    []byte
	Earliest int64 // see ProducePartition.Earliest
	// Internal marks a coordinator's batch. It is appended only in LeaderEpoch, and the topic's limits do not apply.
	Internal      bool
	LeaderEpoch   int32
	NullKey       bool  // see ProducePartition.NullKey
	LargestRecord int32 // see ProducePartition.LargestRecord
	// Marker is set if Batch, which is then Internal, is a marker that the shard must check against the producer's
	// state. Other Internal batches are never checked, even transactional ones: their coordinator has done that.
	Marker *Marker
	// Mirrored is set if Batch, which is then Internal, comes from a mirror. It is appended only at its base offset.
	Mirrored bool
}

// ShardProduced is the response to ShardProduce, with one result per item.
type ShardProduced struct {
	Items   []ShardProduceItem
	Results []ProducePartitionReply
}

// ShardWatch subscribes a fetch to the state of its partitions. The shard sends a ShardState immediately, and again
// on each change that could complete the fetch, until ShardRead or ShardUnwatch. The shard owns the message until it
// sends State, and keeps no reference to it.
type ShardWatch struct {
	Lease
	Items []ShardFetchItem
	// MinBytes is the total over all shards that completes the fetch, or 0 if it does not wait. The shard reads to
	// remove the Slack of its items while they could decide that.
	MinBytes int64
	// Session, unless it is 0, identifies a watch that outlasts the request. Items then lists only partitions to add
	// or to report in any case, and Removed has the Index of those to drop. The shard reports others when they change.
	Session int32
	Removed []int
	// State is the memory for the first report. The sender leaves it empty.
	State ShardState
}

// ShardFetchItem is one partition of a fetch. Index identifies it within the request or the session.
type ShardFetchItem struct {
	Index            int
	TP               TP
	CurrentEpoch     int32
	LastFetchedEpoch int32
	Offset           int64
	MaxBytes         int32
	ReadCommitted    bool
	// AllowFollower is set if this broker is in the consumer's rack, and may serve it as a follower (KIP-392). If this
	// broker is the leader in another rack, RackReplicas lists the in-sync replicas in the consumer's rack.
	AllowFollower bool
	RackReplicas  []NodeID
}

// ShardState is the response to ShardWatch. The first one covers every item; later ones cover the items that changed.
// An error completes the fetch immediately.
type ShardState struct {
	Items []ShardFetchState
	// Watch is set only in the first report, which returns it to its sender.
	Watch *ShardWatch
}

// ShardFetchState is the state of one watched partition. Bytes is a lower bound on the bytes readable from the fetch
// offset, and is positive if any are. Bytes+Slack is an upper bound.
type ShardFetchState struct {
	Index         int
	Code          Code
	Bytes         int64
	Slack         int64
	HighWatermark int64
	LastStable    int64
	LogStart      int64
	Leader        Leader
	// Log divergence, as in FetchPartitionReply. It completes the fetch immediately.
	Diverging      bool
	DivergingEpoch int32
	DivergingEnd   int64
	// Preferred read replica, as in FetchPartitionReply. When the leader sets it, the fetch completes immediately.
	HasPreferred bool
	Preferred    NodeID
}

// ShardRead ends a watch and reads some or all of the watched partitions. The shard owns the message until it sends
// Data, and keeps no reference to it.
type ShardRead struct {
	Lease
	Items []ShardGrant
	// Internal is set if the records go to no client, so that the read need not wait for response memory.
	Internal bool
	// ShareGroup is the share group that gets the records, or "" if they go to the connection of the request.
	ShareGroup string
	// Data is the memory for the response. The sender leaves it empty.
	Data ShardData
}

// ShardGrant is the byte budget of one partition. If Whole is set, the first batch is returned even if it exceeds
// Bytes (KIP-74), unless the shard has no response memory for a second.
type ShardGrant struct {
	Item  ShardFetchItem
	Bytes int64
	Whole bool
}

// ShardData is the response to ShardRead, in item order. The records point into Held, which the last user must return
// with ReturnBuffers.
type ShardData struct {
	Index   []int
	Results []FetchPartitionReply
	Held    []*Buffer
	Purged  int64 // highest Compaction.Purged among the logs that were read
	// MemoryExhausted is set if other reads must wait until buffers are returned.
	MemoryExhausted bool
	// Loading is set if an item has no records because they did not arrive from remote storage in time, or because
	// commits left no room on the link for them.
	Loading bool
	// Read is the request, which returns to its sender.
	Read *ShardRead
}

// ReturnBuffers returns buffers to their owner after the response that used them was sent or discarded. A router or
// the I/O layer sends it.
type ReturnBuffers struct{ Held []*Buffer }

// ShardUnwatch ends a watch without a read.
type ShardUnwatch struct {
	// Session, unless it is 0, is the watch that no longer outlasts its request. The present request keeps it.
	Session int32
}

// CancelRequest reports that a request's client has disconnected. Work that is still waiting for journal space or for
// a controller is dropped. Appended batches stay, and a request already sent to the controller may still be
// committed.
type CancelRequest struct{}

// ShardListOffsets carries one shard's part of a ListOffsets request.
type ShardListOffsets struct {
	Index         []int
	TP            []TP
	Items         []ListOffsetsPartition
	DebugReplica  bool // see ListOffsets
	ReadCommitted bool
}

// ShardListedOffsets is the response to ShardListOffsets, in item order.
type ShardListedOffsets struct {
	Index   []int
	Results []ListOffsetsPartitionReply
}

// ShardFindEpochEnds carries one shard's part of an OffsetForLeaderEpoch request.
type ShardFindEpochEnds struct {
	Index []int
	TP    []TP
	Items []EpochPartition
}

// ShardFoundEpochEnds is the response to ShardFindEpochEnds, in item order.
type ShardFoundEpochEnds struct {
	Index   []int
	Results []EpochEnd
}

// ShardDeleteRecords carries one shard's part of a DeleteRecords request.
type ShardDeleteRecords struct {
	Deadline Time // when items that wait for followers fail with CodeRequestTimedOut
	Index    []int
	TP       []TP
	Items    []DeleteRecordsPartition
	Mirrored bool // a mirror follows the log start offset of its source
}

// ShardDeletedRecords is the response to ShardDeleteRecords, in item order.
type ShardDeletedRecords struct {
	Index   []int
	Results []DeleteRecordsPartitionReply
}

// VotersStopped says what the voters that are stopping or fenced have left of the quorum.
type VotersStopped uint8

// The states, in the order in which a cluster stops.
const (
	QuorumHasSpare   VotersStopped = iota // Another voter can stop.
	QuorumHasNoSpare                      // Exactly a majority is left.
	QuorumStopped                         // Less than a majority is left.
)

// ShardAssign updates the partitions that a shard hosts. If Full is set, Assign is complete and up to date, so any
// other partition on the shard is a stray; otherwise it is a delta. Removed lists partitions whose deletion is
// committed.
type ShardAssign struct {
	Full    bool
	Assign  []Assignment
	Removed []TP
	// Incoming lists replicas that the next message assigns. A full assignment does not delete their logs.
	Incoming []TP
	Throttle ThrottleRates
	// VotersStopped decides which writes with acks=1 wait for their commit.
	VotersStopped VotersStopped
	// Limits is nil unless a dynamic config has changed it.
	Limits *ShardLimits
	// BrokerEpoch is the epoch of this broker's registration.
	BrokerEpoch int64
	Cluster     string // the cluster ID
	Purges      []UUID // all deleted topics whose objects this shard removes from remote storage
	// RemoteRecords is set in a full assignment if any partition of the cluster has records in remote storage.
	RemoteRecords bool
}

// ShardLimits is one shard's part of the broker configs that can change at run time.
type ShardLimits struct {
	CleanerBackoff     Time  // pause when no log needs compaction; 0 disables compaction
	CleanerRate        int64 // limit on bytes read and written per second; 0 means unlimited
	CleanerMapBytes    int64 // limit on the key map of a compaction pass
	ProducerExpiration Time  // idle time after which a producer is forgotten
	CopyRate           int64 // limit on uploads to remote storage, in bytes per second; 0 means unlimited
	Bandwidth          int64 // of the whole broker's link, in bytes per second; 0 if it is unknown
}

// ShardAssigned acknowledges that the shard has applied a ShardAssign.
type ShardAssigned struct{}

// Assignment is the committed metadata of one partition.
//
// Stable API: only TP, Leader, LeaderEpoch, LeaderBrokerEpoch, PartitionEpoch, Replicas, ISR, ELR and Limits. The rest
// may change in any release.
type Assignment struct {
	TP             TP
	Name           string // topic name, for logs and error messages
	Leader         NodeID
	LeaderEpoch    int32
	PartitionEpoch int32
	Replicas       []NodeID
	ISR            []NodeID
	ELR            []NodeID // eligible leader replicas (KIP-966)
	Adding         []NodeID // replicas that the current reassignment adds (KIP-455)
	Removing       []NodeID // replicas that it removes
	Slow           []NodeID // degraded replicas, which the leader keeps out of the ISR while it can spare them
	// Recovering is set from an unclean leader election until all replicas have followed the new leader (REPL8,
	// KIP-704).
	Recovering bool
	// UncleanEpoch is the leader epoch that the last unclean election began, or 0. Committed records of earlier epochs
	// may be lost.
	UncleanEpoch int32
	Limits       TopicLimits
	// LeaderBrokerEpoch is the broker epoch to which LeaderEpoch was granted. A restarted broker must not lead in the
	// same leader epoch (REPL16).
	LeaderBrokerEpoch int64
	// LeaderAddress is the leader's inter-broker listener, or "" if there is no remote leader. LeaderShard is the
	// shard that hosts the partition there.
	LeaderAddress string
	LeaderShard   uint8
	// Throttled is set if the topic lists this replica, in its current role, for replication throttling, or if the
	// controller is moving the partition.
	Throttled  bool
	Deleted    bool  // the topic is in the trash: the replica serves no client and appends only markers
	DeletedMs  int64 // when the topic was last moved to the trash, in Unix milliseconds; 0 unless Deleted
	Mirror     MirrorRole
	Truncation Truncation
	Copy       CopyState
	Level      Level // the finalized feature level
	Tier       TierAssignment
	// Futures lists the moves between shards that are in progress. It is immutable, and changes only with LeaderEpoch.
	Futures []FutureReplica
	// IsFuture is set if the recipient holds one of them. ISR and ELR then omit its broker.
	IsFuture bool
	Handover Handover
	Diverged []NodeID // see metadata.Partition
}

// Handover is a planned change of a partition's leader that waits for the leader's confirmation. The zero value means
// that there is none.
type Handover struct {
	Pending bool
	To      NodeID // the successor, which is in the ISR or the ELR
}

// FutureReplica is a second copy of a broker's replica, in the shard to which that replica moves (KIP-113).
type FutureReplica struct {
	Node  NodeID
	Shard uint8
}

// TopicLimits holds the topic configuration that shards enforce.
//
// Stable API: only MinInsyncReplicas. The rest may change in any release.
type TopicLimits struct {
	MaxMessageBytes   int32
	MaxRecordBytes    int32 // max.decompressed.message.bytes; 0 for no limit
	Compression       Compression
	SegmentBytes      int64
	SegmentMs         int64 // 0 for no limit
	MinInsyncReplicas int32
	LogAppendTime     bool // message.timestamp.type=LogAppendTime
	// TimestampBefore and TimestampAfter limit how much earlier or later than the broker's clock a record's timestamp
	// may be, in milliseconds.
	TimestampBefore, TimestampAfter int64
	Compacted                       bool
	Compaction                      CompactionPolicy
	// Deleted is set if cleanup.policy includes "delete". A negative retention limit means no limit.
	Deleted        bool
	RetentionBytes int64
	RetentionMs    int64
	Tier           TierLimits
}

// ShardReady reports that a shard has finished recovery, with its directory ID and the logs it found.
type ShardReady struct {
	Directory   UUID
	Incarnation uint64 // the store's new incarnation number
	Found       []FoundLog
}

// FoundLog describes a recovered log, so that the metadata manager can validate it before registering.
type FoundLog struct {
	TP    TP
	Epoch int32 // latest leader epoch in the log; -1 for none
}

// ShardPrepareStop tells a shard that its broker has begun a controlled shutdown.
type ShardPrepareStop struct {
	Report bool // The shard responds with ShardStopPrepared.
}

// ShardStopPrepared is a shard's part of a StopReport. The shard acknowledges only committed records from then on.
type ShardStopPrepared struct{ Replaceable []PartitionInEpoch }

func (*ShardPrepareStop) body()  {}
func (*ShardStopPrepared) body() {}

// ShardStop requests a clean shutdown of a shard.
type ShardStop struct{}

// ShardStopped reports that the shard has written all data to segments, truncated them to their exact length and
// taken its final checkpoint.
type ShardStopped struct{}

// ImageUpdate publishes an immutable *metadata.Image to a router. The field is untyped to avoid an import cycle.
type ImageUpdate struct{ Image any }

// ImageAdopted acknowledges an ImageUpdate. The router's later responses use that image or a newer one.
type ImageAdopted struct{}

// ImageStale tells a router, a shard or a share manager whether the quorum has failed to confirm the image for longer
// than a broker's session.
type ImageStale struct {
	Stale bool
	// CutOff is set if the image is stale although the cluster may have a controller, which then replaces this broker.
	CutOff bool
}

// ConfirmImage asks the metadata manager for ImageConfirmed. A router gets none after MaxConfirmationTime.
type ConfirmImage struct{}

// ImageConfirmed follows an image or an assignment that has every election from before the ConfirmImage.
type ImageConfirmed struct{}

// MaxConfirmationTime is how long a client's request waits for ImageConfirmed.
const MaxConfirmationTime = Second

// CheckpointBegun notifies the other shards that a checkpoint is starting. They may start their own to share the cost
// of the file system sync.
type CheckpointBegun struct{}

// Direction is one direction of a broker's link.
type Direction uint8

// Directions.
const (
	Sending Direction = iota
	Receiving
)

// BulkUsage tells the first shard of the bytes that a shard has transferred without a grant.
type BulkUsage struct {
	Direction Direction
	Bytes     int64
}

// BulkRequest asks the first shard for bytes of bulk traffic. It replaces the sender's earlier request for that user,
// which is a flow.User. With 0 bytes, it only withdraws that request.
type BulkRequest struct {
	Direction Direction
	User      uint64
	Bytes     int64
}

// BulkGrant is the response to a BulkRequest, once the link has room for it.
type BulkGrant BulkRequest

// ReaderGone tells a shard that the connection of its RequestID has closed. A router sends it if the bandwidth is set.
type ReaderGone struct{}

// CacheLimit resizes a shard's read cache. The I/O layer sends it as the other uses of memory grow and shrink.
type CacheLimit struct{ Bytes int64 }

// AutoCreate creates the unknown topics of a Metadata request.
//
//wire:message
type AutoCreate struct {
	Names []string `wire:"1"`
}

// Descriptor implements Request.
func (*AutoCreate) Descriptor() Descriptor {
	return Descriptor{Route: RouteController, Timeout: DefaultTimeout, NeedsSpace: true}
}

// ErrorReply implements Rejectable.
func (r *AutoCreate) ErrorReply(f Failure) Body {
	return failed(&AutoCreated{Codes: make([]Code, len(r.Names))}, f)
}

// AutoCreated is the response to AutoCreate, with one code per name. The router receives the image with the new
// topics first.
//
//wire:message
type AutoCreated struct {
	Codes []Code `wire:"1"`
}

// Fail implements ControllerReply. It always reports LEADER_NOT_AVAILABLE, which every client retries.
func (r *AutoCreated) Fail(Failure) {
	for i := range r.Codes {
		r.Codes[i] = CodeLeaderNotAvailable
	}
}

// PIDRequest requests a block of producer IDs.
//
//wire:message
type PIDRequest struct{}

// Descriptor implements Request.
func (*PIDRequest) Descriptor() Descriptor {
	return Descriptor{Route: RouteController, Timeout: DefaultTimeout}
}

// PIDBlock grants Count durably allocated producer IDs starting at First. A Count of 0 means that the request failed
// and may be retried.
//
//wire:message
type PIDBlock struct {
	First int64 `wire:"1"`
	Count int32 `wire:"2"`
}

// Fail implements ControllerReply.
func (r *PIDBlock) Fail(Failure) {
	*r = PIDBlock{}
}

func (*ShardProduce) body()        {}
func (*ShardProduced) body()       {}
func (*ShardWatch) body()          {}
func (*ShardState) body()          {}
func (*ShardRead) body()           {}
func (*ShardData) body()           {}
func (*ReturnBuffers) body()       {}
func (*ShardUnwatch) body()        {}
func (*ShardListOffsets) body()    {}
func (*ShardListedOffsets) body()  {}
func (*ShardFindEpochEnds) body()  {}
func (*ShardFoundEpochEnds) body() {}
func (*ShardDeleteRecords) body()  {}
func (*ShardDeletedRecords) body() {}
func (*ShardAssign) body()         {}
func (*ShardReady) body()          {}
func (*ShardStop) body()           {}
func (*ShardStopped) body()        {}
func (*ImageUpdate) body()         {}
func (*CancelRequest) body()       {}
func (*ShardAssigned) body()       {}
func (*ImageAdopted) body()        {}
func (*ImageStale) body()          {}
func (*ConfirmImage) body()        {}
func (*ImageConfirmed) body()      {}
func (*CacheLimit) body()          {}
func (*CheckpointBegun) body()     {}
func (*BulkUsage) body()           {}
func (*BulkRequest) body()         {}
func (*ReaderGone) body()          {}
func (*BulkGrant) body()           {}
