// Package mutant lists deliberate bugs that mutation tests enable, one at a time, to verify that the simulator and
// tests detect them. Without the mutants build tag, Enabled is always false and the compiler removes them.
//
// Product code may use Enabled only as the whole condition of a separate if statement, so that deleting those
// statements leaves the correct code. TestMutants_AreSeparateIfs in package core enforces this.
//
//	stale := epoch < current
//	if mutant.Enabled(mutant.RaftStaleVote) {
//		stale = false
//	}
package mutant

// ID identifies a mutant or a variant.
type ID uint16

// Mutants and variants. Each has a row in table.go, and their order has no meaning. D is the journal's durable bound.
const (
	None                     ID = iota
	AckBeforeFlush              // a produce is acknowledged when its journal frame is submitted
	AckOutOfOrder               // frame N+1 counts as durable while frame N is in flight
	ReuseEarly                  // journal space is reused before the checkpoint that frees it is durable
	TornTailAccepted            // recovery accepts a frame at or above D with a bad payload checksum
	DiscardBelowDurable         // a corrupt frame below D is discarded as a torn tail
	TornFrameReturns            // recovery reuses the incarnation, so discarded frames can reappear
	CountVolatile               // recovered data counts as durable before it is synced (WAL10)
	RewriteUnjournaled          // a partial segment block is rewritten without a journaled copy (WAL4)
	DedupWindow                 // the idempotence window remembers four batches, not five
	ReplayTwice                 // recovery replays a frame that the checkpoint covers (WAL9)
	DuplicateEarly              // a duplicate is acknowledged before the original is durable
	ReadUncommitted             // a fetch returns records above the high watermark
	ReadReleased                // a buffer is released while a response references it
	MetadataEarly               // metadata changes are acknowledged before they commit
	StaleLimits                 // a leader ignores topic config changes until its next epoch
	TrimEarly                   // a new log start offset takes effect before it is durable (WAL8)
	ReplyByArrival              // a fetch response lists partitions in completion order, not request order
	BudgetPerShard              // each shard gets the whole byte limit of a fetch
	PausedWatchMissesChanges    // a session's watch ignores the changes between two fetches
	LateReportLost              // a change that the router learns of after its response is not reported again
	LateReportTakenForFirst     // a fetch that watches again takes a report of its earlier watch for the first
	SessionKeepsLocations       // a session does not locate its partitions again in a new image
	ReadReusedBeforeResponse    // the router uses a ShardRead again while the shard has it
	StaleBrokerResetsReaders    // a broker with stale metadata tells a consumer that its position does not exist
	ReadAbandonedEarly          // the router responds without a read that has taken a millisecond
	ReadIgnoresMemory           // a first batch is read although response memory is exhausted
	BudgetByLowerBound          // a fetch is charged the least that each read may return
	CacheChargesBatches         // the tail cache counts the bytes of batches, not of their buffers
	IndexNeverEvicted           // segment indexes stay in memory
	ReadCacheUnbounded          // the read cache evicts nothing
	ReadCacheReleasesEarly      // the read cache does not keep its buffers
	ReadIgnoresIndex            // a read scans its segment from the start
	ImageBeforeShards           // routers get a new metadata image before the shards do
	AckBeforeDirect             // a frame counts as durable while a dependent write is in flight
	DirectRewrites              // a direct write overwrites a partial block without journaling it
	ShardsUndrained             // resharding uses the old checkpoints and ignores the old journals
	NoSeal                      // an idle journal writes no seal, so its last frames stay above D (WAL2)
	LengthTrusted               // recovery trusts a segment's length as proof of its contents (WAL5)
	OneSlot                     // the hard state is always written to the same slot (WAL7)
	CheckpointUnsynced          // a checkpoint is written before the data it covers is synced (WAL6)
	ImageUnsynced               // the checkpoint file is not synced
	UnreadableImageKept         // recovery rewrites blocks that an unreadable checkpoint covers, and keeps it (WAL4)
	UnpublishedImageUsed        // recovery continues from a checkpoint that the hard state does not name (WAL4)
	CutWriteNotAwaited          // a checkpoint does not wait for a write that a truncation has cut (WAL4)
	InputOverwritten            // recovery extends a segment although that changes bytes of which it has no copy (S-31)
	InputUnprotected            // the same, and S-31 is not checked
	DirUnsynced                 // a segment's directory entry is not synced
	ErrorIgnored                // the store treats a failed disk operation as successful
	FrameErrorIgnored           // a frame counts as durable although its write failed
	CompletionByOrder           // a completion is credited to the oldest frame in flight
	StateBeforeAppend           // producer state includes a batch that is still waiting for journal space
	ProducersForgotten          // recovery does not apply replayed batches to producer state
	RollsUnbounded              // timestamps roll any number of small segments
	ConfigReset                 // changing one topic config resets the others
	CopyIgnored                 // recovery ignores the directory copy of a corrupt frame (WAL3)
	LostAtRoll                  // a segment write that hit a full disk is dropped when the log rolls
	DatesFollowClock            // data gets its timestamp from a wall clock that is known to be behind
	ExpiryFollowsClock          // data expires by a wall clock that is known to be ahead
	PeerClocksIgnored           // a broker does not compare its wall clock with those of the others
	WaitByWall                  // request timeouts use the wall clock, which may jump
	FilesFirst                  // segments are deleted before the new log start offset is durable (WAL8)
	ChunkUnregistered           // a journal chunk is used before the hard state records it
	RetentionEarly              // retention.bytes deletes a segment that is needed to keep that many bytes
	RetentionLate               // retention.ms is ignored
	TimestampSkipped            // a lookup by time skips a record with exactly that timestamp
	SequenceUnwrapped           // sequence number 0 does not follow the largest one
	VoteUnsaved                 // the hard state is saved without the directory that was voted for
	MirrorUnwritten             // the mirror copy in a checkpoint file is not written

	// Clusters.
	StaleController    // a re-elected controller treats its old, overwritten records as committed
	ForwardTwice       // a request is forwarded to the controller again after a lost response
	WipedLeads         // a broker that lost its data directory leads its old partitions
	VoterAddressesOnly // followers cannot reach a partition leader that is not a voter
	SnapshotSkips      // replay after a metadata snapshot skips one record
	CopyIsTrusted      // a process with the directory IDs of a running broker takes its place
	AddressIsIdentity  // a broker accepts a connection that is meant for another broker
	ServeBehind        // a restarted broker serves before it has caught up on metadata

	OfflineShardLeads        // replicas on an offline disk stay leaders and ISR members
	ReplacedShardTrusted     // the empty replicas on a replaced disk stay electable
	AddedShardsRehash        // replicas are looked for in other shards once the broker has gained some
	MovedReplicaTrusted      // a replica switches to another shard before the copy there has caught up
	RemovalUnverified        // the replication factor is lowered although no remaining replica has read its log
	NeverReopens             // a store stays read-only although its disk works again
	InaccessibleIsDamage     // a read that cannot reach its file counts as corruption
	MetadataNeverRetried     // a metadata store that was set aside is not tried again
	ReplacementBootstraps    // voters that have replaced their metadata stores create a new cluster
	CordonIgnored            // new replicas are placed in cordoned directories
	OnlyCopyDiscarded        // a damaged shard is rebuilt although no other broker leads its partitions
	RecordBeforeFinalization // a record is written before its level is finalized
	FinalizeIgnoresBrokers   // a level is finalized although a broker lacks it
	LevelUnsaved             // shards use a level before the data directory records it

	PoolShareIgnored        // one principal may create all groups and transactional IDs
	PoolOwnerForgotten      // a new coordinator does not read the owners from the log
	GrowthSkipsTransactions // the controller adds no replicas to __transaction_state

	// Replication. More are listed below for core/replica.
	ProducersUncopied       // a follower keeps no producer state
	ActiveProducerExpires   // a batch does not reset its producer's idle time
	SnapshotUntruncated     // a truncation keeps snapshots of producer state from above it
	SnapshotNotReplayed     // producer state is restored from a snapshot without the later batches
	HandoverKeepsAcking     // acks=1 writes are acknowledged before their commit during a handover
	HandoverUnconfirmed     // the leader confirms a handover before its successor has caught up
	ShutdownSkipsHandover   // a controlled shutdown elects new leaders at once
	DivergedReplicaDropped  // a reassignment deletes a replica with committed records that the leader lacks
	RemovalBelowMinISR      // a reassignment ends with fewer than min.insync.replicas in sync
	DefaultIgnoresBrokers   // the default replication factor can exceed the number of brokers
	CommandStateReplaced    // AlterConfigs removes a cordon, a maintenance or the throttle of a reassignment
	DuplicateUnreported     // the controller does not report a second process with the ID of a broker
	HungReadKeepsController // the active controller keeps leading while a read of the metadata log hangs
	CancelDropsLastCopy     // a canceled reassignment deletes the new copies of a partition without a leader
	SparesOutrankTrash      // a nearly full disk purges deleted topics instead of freeing spare segments
	LinksElectStopping      // a demoted leader and a stopping broker pass a leadership back and forth
	EmptyISRAwaited         // the ELR waits for the return of a leader that has resigned
	ShutdownLeavesELR       // an ELR member replaces a stopped leader that has uncommitted acks=1 records
	LeaderAcksUnreported    // a stopping leader reports that the ELR has the records that it alone has acknowledged
	InheritedAcksUnreported // it does so for the records that an earlier leader has acknowledged
	RemovalSkipsHandover    // a reassignment removes the leader at once
	SwitchSkipsHandover     // the leader's replica switches to another shard without its uncommitted records
	AckAtHandover           // pending produces are acknowledged on a leader change
	TrimUnfollowed          // DeleteRecords is acknowledged before followers have the new log start
	FollowerUncommitted     // a follower serves consumers records above its high watermark
	EpochsSurviveTruncation // truncation keeps the leader epochs of the removed records

	// Transactions.
	TxnUnverified             // a batch opens a transaction without asking the coordinator (KAFKA-14402)
	TxnVerifiedOnce           // a verification stays valid after a marker has ended its transaction (KIP-890)
	TxnMarkerUnfenced         // neither the relay nor the partition rejects a delayed marker (KIP-98)
	TxnStableBeforeCommit     // the last stable offset passes a transaction whose marker is uncommitted
	TxnReadsUnstable          // a read_committed read ends at the high watermark (KAFKA-9807)
	TxnDelayedReadUnfiltered  // a read that has to wait lists no aborted transactions (KAFKA-5376)
	TxnNoLookahead            // a read ignores the aborted transactions that the index omits
	TxnAbortedUnsaved         // the index of aborted transactions is lost while their data is kept (KAFKA-7866)
	TxnOpenUnsaved            // a snapshot of producer state omits open transactions (Redpanda 30003)
	TxnCompactsUnstable       // compaction passes the last stable offset (KAFKA-13194, Redpanda 19931)
	TxnAbortedDisplaces       // compaction lets an aborted record displace a committed one
	TxnMarkerCompactedEarly   // compaction removes a marker whose data remains (KAFKA-8351)
	TxnRepeatedMarkerRejected // a resent marker fails because its epoch is not higher (KAFKA-19999)
	TxnMarkersNotResent       // a loaded transaction stays prepared without pending markers (KAFKA-16352)
	TxnEndUnfenced            // EndTxn is accepted with another epoch (KAFKA-9600)
	TxnEpochOverflows         // the last epoch gets no new producer ID (KAFKA-19367)
	TxnMarkersEarly           // markers are sent before the outcome is committed
	TxnOffsetsAppliedEarly    // offsets take effect in memory before their transaction (KAFKA-15784)
	TxnStableUnconfirmed      // a deposed coordinator serves an OffsetFetch with RequireStable
	TxnMarkerDropped          // a marker is not retried if its partition has moved (KAFKA-5610)

	CredentialNotReplaced   // a new password leaves the old credential in place
	CredentialNotRemoved    // a deleted credential stays in the image
	CredentialNotInSnapshot // metadata snapshots omit credentials

	ACLNotRemoved        // a deleted ACL stays in the image
	ACLRevivedBySnapshot // metadata snapshots include deleted ACLs
	ACLNotInSnapshot     // metadata snapshots omit ACLs
	ACLCacheStale        // cached decisions outlive their image
	ACLDenyIgnored       // an ACL that allows overrides one that denies
	QuotaNotInSnapshot   // metadata snapshots omit quotas

	// Compaction.
	CompactSkipsDirty       // the first dirty segment is not scanned for keys, so values outlive their tombstones
	CompactSkipsDeleted     // the deleted records of the first batch are not scanned for keys
	CompactDropsLast        // an expired tombstone is removed even if it is the last record
	CompactRemovesEarly     // replaced segments are removed before a checkpoint lists their replacement
	CompactMissesTombstones // a follower keeps its log although the leader has removed tombstones that it lacks

	// Retained journal chunks.
	ChunkFreedBeforeCheckpoint // chunks are freed as soon as their ranges are moved, before a checkpoint records that
	LiveChunkRecycled          // the journal overwrites a retained chunk that still has a few live bytes
	RecycledChunkUnlisted      // the checkpoint omits recycled chunks from the ring, so recovery ignores their frames
	MoveUnverified             // a move copies a range without verifying its batches
	TrimKeepsChunks            // a trim gives no deadline to the retained chunks that hold its records
	RemovalInRingForgotten     // chunks are retained without a deadline, although records in them were removed before
	SplitForgetsRemoval        // the members of a merged set do not inherit its deadline
	ReplacementForgetsFrames   // a compacted segment forgets the copies that still need a deadline
	PreallocationKept          // preallocated space is filled with copies before chunks are retained
	CopiedSegmentRemoved       // recovery removes a segment before its batches are durable in another
	RetainsOnIdleDisk          // chunks are retained although the disk has time to copy them
	ScanFillsCache             // the read cache keeps what its readers have passed
	SkipPassesLimit            // a read from the cache takes batches beyond its last offset
	WindowsConfused            // a shared read of one chunk is taken for that of another
	RetryUsesWindow            // a read that has found a bad batch is repeated from the same shared read
	DeletedGroupNotErased      // compaction gives no deadline to the copies of offsets that a user has deleted
	WatermarkWithheld          // a leader never sends a high watermark that was allowed to wait
	WritesUnpaced              // a leader appends however far its followers are behind
	OneFetchInFlight           // a distant follower waits for each response before it asks for the next
	FetchesExceedDepth         // an idle follower keeps more requests in flight than it lets the leader hold
	BulkIgnoresOtherTraffic    // bulk traffic takes the whole bandwidth, whatever else uses the link
	BulkCountsTurns            // readers get equal numbers of turns, whatever their sizes
	GrowthCountsAsBulk         // a replica that catches up gets only its share, even if its partition grows faster
	FullFollowerRefetches      // a follower keeps downloading the records that its full disk cannot take
	FullLeaderStays            // a leader whose disk is full keeps leading although a follower has room
	FullSuccessorChosen        // a leader whose disk is full hands over to a follower whose disk is full too
	ReadDepthKept              // the reads of a disk stay as deep although they slow down its flushes
	FetchesStaySmall           // a follower keeps its fetches at the least size although that does not end their delay
	ReducedISRCommitsLate      // while a replica is out of the ISR, the leader's own flush commits nothing
	ReducedISRAcksLate         // while a replica is out of the ISR, only the next write releases the committed ones
	QueuedWriteNotResumed      // a write that waits for its followers continues only when another one arrives
	BusyDiskBlamed             // a disk is compared with those of brokers that write much less
	LongerRouteBlamed          // a broker that keeps up is demoted before its new round trip is known
	OverloadShrinksISR         // a leader removes followers that work, although no commit gains by it
	StreamNeverRewinds         // a follower that has dropped records does not ask for them again
	ReportRewindsStream        // an acknowledgement makes the leader repeat the records in flight
	JoinNeverAwaited           // the high watermark does not wait for a follower that is about to join
	TruncatesBelowStoredHW     // after an unclean election, a follower truncates below its stored high watermark
	FrameOvertakesZeros        // a frame is written while the zeros after the previous one are in flight
	TruncationUnjournaled      // a file is truncated inside a block that the journal lacks
	DirectHeadUnjournaled      // the block before a direct write is rewritten without its prefix
	ScrubNeverRests            // the scrubber begins each round as soon as the last has ended
	FullDiskFailsReads         // a store on a full disk serves no consumer
	ObsoleteSegmentKept        // the file of a segment that has left its log stays until the store stops
	StaleBytesKept             // a reused segment keeps the removed records after its end
	SparesKeptWhenFull         // spare segments stay on a full disk
	PreallocatesWhenFull       // preallocation takes the space of the released reserve
	PreallocationUnbounded     // preallocation ignores the free space
	PreallocationNotReleased   // a disk that fills keeps its preallocated space
	UnwrittenExceedsReserve    // a disk fills with more in the journal than recovery can copy
	JournalGrowthUncounted     // new chunks of the journal do not count against the free space
	NewJournalWaitsAlone       // a store without room for its first journal chunks does not tell the others
	SmallJournalNotFreed       // no checkpoint frees a journal that a full disk keeps from growing
	EssentialNeverWaits        // a full disk rejects a commit that only has to wait for a checkpoint
	FullPerShard               // a store takes the space that another on its disk has released
	CleanerNeverYields         // compaction on a full disk keeps taking the reserve that commits need
	FullDiskNotCompacted       // commits keep the space of the reserves on a full disk
	EssentialTakesReserve      // offset commits take the space that recovery needs
	LeftoversRetained          // a retained chunk keeps the frames of its earlier use
	JournalNeverErased         // removed records stay in the journal's ring until new frames overwrite them
	NewestFramesOverwritten    // a frame begins the chunk again that holds the newest frames
	NewestFramesErased         // the journal erases the frames that tell it from an older copy
	DeletedBatchesStay         // batches below the log start offset stay for as long as their segment

	RereadDiscarded      // recovery discards the parts of a journal chunk that it reads separately
	UnreadableAsZeros    // recovery takes an unreadable journal block for zeros
	ReuseNeededFrame     // a journal chunk that ends with the first needed frame is reused
	BoundTimerForgotten  // the store's deadline omits the save of the durable bound
	SilentFollowerStays  // a follower that never fetches from a new leader stays in the ISR
	TruncatedVotersKept  // Raft keeps a voter set whose record was truncated
	LastBatchUninherited // a reset follower does not learn of the batch that ends at its log start

	FullFollowerSkipsPages // a follower with a full disk joins the ISR without the producers of deleted batches
	DeletedDamageForgotten // a replica that lost deleted batches is not repaired, although it lacks their producers
	TruncationExposesTrim  // a truncation applies a log start offset that is not durable
	TxnStaysStable         // a transaction stays stable although the high watermark falls back to its marker

	TxnInDoubtContinues   // a transaction that was open at an unclean election takes more batches and any marker
	TxnOrphanUnasked      // a leader aborts a transaction that its coordinator is still going to end
	TxnLossUnfenced       // a coordinator keeps its producers after an unclean election of its own partition
	TxnCommitsAcrossLoss  // a transaction commits although one of its partitions has had an unclean election
	TierProducersUnloaded // a log restarts at the end of remote storage without the uploaded producer state

	CodecIgnored        // a batch keeps the producer's codec although the topic sets another
	OversizedUnprepared // a batch larger than a frame is written before its segment's name is durable
	LeaderUnthrottled   // a leader ignores its replication throttle
	FollowerUnthrottled // a follower ignores its replication throttle
	UncleanUnrequested  // the controller elects an out-of-sync replica although the topic forbids it

	GroupSharesAssignment  // every classic member receives the first member's assignment
	GroupLateKeepsRevoked  // a member that has missed a response may own partitions that it has lost
	GroupCommitUnfenced    // a commit is accepted from any member and generation
	GroupCommitUnwritten   // a commit changes memory but writes no record
	GroupSkipsRevocation   // a KIP-848 member gets partitions that another still owns
	GroupIgnoresRelease    // a KIP-848 member never gets the partitions that it waits for
	GroupStaticIDUnwritten // a static member's new ID is stored only when the rebalance ends
	GroupExpiresEarly      // offsets expire without regard to their commit time
	GroupAbandonsSync      // a SyncGroup that waits when its member leaves or joins again gets no response
	CoordinatorDropsCall   // a request that arrives after its partition was unloaded gets no response

	// Share groups.
	ShareRespondsEarly      // a response does not wait for its snapshot to commit
	ShareSaveUnwritten      // the coordinator keeps a snapshot only in memory
	ShareSpansForgotten     // a new leader restores only the start offset
	ShareLockShort          // locks expire early
	ShareLimitIgnored       // a record is released even at the delivery limit
	ShareLetterDropped      // a dead letter that cannot be written is discarded
	ShareBackoffUnsaved     // a snapshot has a delayed offset as available
	ShareBackoffFixed       // the backoff does not grow with the delivery count
	ShareBackoffHoldsWindow // the lock limit counts from the oldest delayed offset

	// Streams groups.
	StreamsSkipsRevocation // an active task goes to its next owner before the last one has released it
	StreamsSharesProcess   // a member gets a task that another member of its process still has
	StreamsCommitAnyTask   // a member with an older epoch may commit for a task that it has given up
	StreamsStandbyUnloaded // a new coordinator does not load the standby tasks

	// Quotas.
	QuotaCheckedOnArrival // a fetch that was within its quota on arrival is served in any case

	// Tiered storage.
	TierTrimsUncommitted  // local data is deleted before its upload is committed
	TierUploadUnverified  // an upload is committed although the store has lost an object
	TierUploadsUnstable   // records of open transactions are uploaded
	TierAbortedOmitted    // uploads omit the aborted transactions
	TierReadUnverified    // remote bytes are served without checking their checksum
	TierSweepsUndecided   // a sweep runs while a commit is undecided
	TierSweepsLaterEpochs // a deposed leader's sweep deletes the objects of its successor
	TierKeepsOrphans      // the orphans of earlier leaders are never deleted
	TierCommitUnfenced    // the controller accepts a deposed leader's commit
	TierCountsTwice       // retention.bytes counts records that are both local and remote twice
	TierUploadStartsOver  // one failed request discards the progress of an upload
	TierUploadsIntoDamage // a leader keeps uploading the start of a segment whose rest is damaged
	TierCheckStopsUploads // a failed check of the owner discards the progress of all uploads
	TierDivergenceIgnored // an unclean leader reuses offsets that remote storage holds

	// The store destroys directly written data before a later journal frame records it as durable. This and the next
	// five mutants are detected by the tests in core/store, because simulated runs reach them too rarely.
	TruncateBeforeProven
	// Truncation keeps a stale index file for a segment that then receives other batches.
	IndexSurvivesTruncation
	// An index file covers unflushed batches, which may be lost and replaced after a power loss.
	IndexOfUnflushed
	// A read that was in flight during a truncation returns its stale data.
	OldGeneration
	// A checkpoint captures each partition when it is visited, not as of the start of the checkpoint.
	CheckpointCapturedLate
	// A segment is repaired with batches that differ from the originals.
	PatchUnproven

	// A follower reports a log reset before it is durable. A test in core/shard detects it; a simulated run would
	// need a power loss at that moment followed by an election that relies on the report.
	ResetReportedEarly
	// A damaged follower takes its records below the leader's log start offset as committed, although they differ.
	RepairIgnoresEpoch

	// Raft mutants, detected by the randomized tests in core/metadata/raft, and some also by the "quorum" profile.
	RaftVoteEarly       // a vote response is sent before the vote is durable
	RaftEpochInMemory   // a candidate does not persist its epoch or its own vote
	RaftLongerLogWins   // voters compare log length before last epoch
	RaftOlderEpoch      // records of older epochs are committed by counting replicas (Raft, figure 8)
	RaftUnflushed       // the leader counts its own unflushed records
	RaftLostStateAsZero // an unreadable hard state is treated as that of a new voter
	RaftPreVoteWaits    // a pre-vote request delays the receiver's election timer
	RaftStaleVote       // a vote from an older epoch is counted
	RaftLostStateCounts // a voter that lost its hard state counts for the high watermark
	RaftFetchUnflushed  // a follower fetches, and so acknowledges, before flushing

	RaftVotersOnCommit    // a voter change takes effect on commit instead of on append
	RaftTwoChanges        // a voter change starts before the previous one commits
	RaftVotersBeforeEpoch // a leader changes voters before committing a record in its epoch
	RaftRemovedCounts     // a leader that removed itself still counts towards the majority
	RaftWipedVotes        // a voter with a new disk grants votes addressed to its old directory
	RaftSnapshotOffByOne  // a follower one record short of the leader's log gets no snapshot
	RaftFetchEpochIgnored // a fetch with a higher epoch is rejected, so a removed candidate stays alone in its epoch

	// Replica mutants, detected by the randomized tests in core/replica, which use the real controller.
	ReplicaUnflushed           // the leader counts a follower's unflushed records
	ReplicaLeaderUnflushed     // the leader counts its own unflushed records
	ReplicaJoiningUncounted    // the high watermark ignores a replica with a pending ISR addition
	ReplicaLeavingUncounted    // the high watermark ignores a replica with a pending ISR removal
	ReplicaNoMinimum           // records commit with an ISR below min.insync.replicas
	ReplicaOldReports          // follower positions carry over to the next leader epoch
	ReplicaOldIncarnation      // a follower's position carries over its restart
	ReplicaDivergingCounts     // the position of a diverged follower is counted
	ReplicaDivergingWatermark  // a follower accepts the high watermark in a diverging response
	ReplicaTruncateToWatermark // a follower truncates to its high watermark (KIP-101)
	ReplicaTruncateTooFar      // a follower truncates one record too many
	ReplicaTruncateByOffset    // a follower truncates to the end of an epoch that it lacks (KIP-279)
	ReplicaLateResponse        // a stale fetch response is accepted if the offset matches
	ReplicaAppendsGap          // a follower appends batches that do not start at its log end
	ReplicaJoinsEarly          // a replica joins the ISR without all records of earlier epochs
	ReplicaOldGrant            // a restarted broker keeps leading in its old epoch
	ReplicaLatestEarly         // a new leader reports the latest offset too early (KIP-207)
	ReplicaRefusalSettles      // a leader drops a rejected ISR proposal without a committed rejection
	ReplicaResponseSettles     // a leader applies an ISR change on the response, not on the commit

	// Controller mutants, detected by the same tests. ELR is the set of eligible leader replicas.
	ControllerELRKept         // the ELR is kept after the ISR is large enough again
	ControllerELRKeptByConfig // the ELR is kept after lowering min.insync.replicas makes the ISR sufficient
	ControllerWipedEligible   // a replica that lost its disk stays in the ELR
	ControllerElectsAny       // any live replica can be elected
	ControllerFencedLeads     // a fenced broker remains leader
	ControllerEpochKept       // a restarted leader gets no new leader epoch
	ControllerStaleMember     // a replica joins the ISR with a stale broker epoch (KIP-903)
	UnregisterKeepsAccess     // the certificate of an unregistered broker stays valid
	UnregisterLastCopy        // a broker is unregistered with the last complete replica
	ReassignToFenced          // a reassignment adds a replica on a fenced broker
	UncleanDeposesLeader      // a requested unclean election replaces a leader
	ForceIgnoresISR           // a forced election ignores an ISR change that its caller has not seen
	RemovalBeforeSync         // a reassignment ends while a replica that it must wait for is out of sync
	ControllerStaleProposal   // an ISR proposal with a stale partition epoch is accepted

	// Mirror mutants.
	MirrorWritable          // a client may write to a mirrored topic
	MirrorKeepsProducers    // a mirror keeps the producer IDs of the source
	MirrorForgetsEpoch      // a new leader does not know the source's epoch at the end of its log
	MirrorIgnoresDivergence // a mirror continues after the source was truncated
	MirrorSkipsDeleted      // a mirror skips records that the source has deleted
	MirrorMissesTombstones  // a mirror continues although the source may have removed tombstones
	MirrorOffsetsUnclamped  // a group offset is copied before the records that it follows
	MirrorKeepsMetadata     // a lowered group offset keeps the metadata of the source's
	MirrorRewindsLocal      // a copied offset replaces a local consumer's later one
	MirrorPromotesEarly     // a promotion does not wait for the records
	MirrorLeavesOpen        // a forced promotion leaves transactions open
	MirrorIgnoresCommits    // a promotion does not wait for the source's groups to stop committing
	MirrorTrustsGroupList   // a promotion ignores that the source may not have listed a group
	MirrorSkipsMarkers      // a mirror that skips deleted records leaves their transactions open
	MirrorUnthrottled       // a mirror ignores its rate limit
	MirrorKeepsHanging      // a copy continues with an open transaction that the source does not have
	MirrorSkipsMarkerWait   // a copy stops at once at a transaction that the source may only have forgotten
	MirrorKeepsConfigs      // a copy keeps its configs when the source's change
	MirrorHidesDeletion     // the status omits that the source has deleted a topic
	MirrorNeedsNoAlter      // AlterConfigs alone permits a failback, or a mirror of users and ACLs

	// Clients that move to a copy.
	PromotionKeepsEpoch // a promotion starts no leader epoch
	CopyDeniesEpochs    // a copy takes the leader epochs of its source for deleted ones

	// Failbacks.
	FailbackKeepsTail      // replicas keep the records that a failback discards
	FailbackTrustsOffsets  // a batch counts as shared if both logs have one at its offsets
	FailbackLeavesOpen     // a transaction that is open at the truncation is not ended by the source's marker
	FailbackKeepsOffsets   // groups keep offsets that lie among the discarded records
	FailbackLeavesWritable // the leaders of a fenced topic accept records
	FailbackKeepsTxns      // coordinators ignore the transactions of a fenced topic
	FailbackTakesCommits   // groups can advance their offsets in a fenced topic
	FailbackSkipsRecheck   // a failback discards what was written between its plan and its fence

	// Backups.
	BackupMarkersUnstamped  // each partition's leader chooses the timestamp of a commit marker
	BackupSkipsMarkerWait   // a backup does not wait for the markers of prepared transactions
	BackupKeepsLateCommits  // a backup keeps every transaction whose marker it has copied
	BackupIgnoresInput      // a transaction is kept without the transactions that it has read
	BackupIgnoresCompaction // a cut is accepted although later records have displaced earlier ones
	BackupMissesTombstones  // a copy continues although the tombstones after it have expired
	BackupHidesOmission     // a backup does not list the partitions that it has given up
	BackupForgetsDeleted    // a restore to a time starts each log where the next backup does
	BackupRetriesDeleted    // the deletion of a topic makes a backup start its attempt again
	BackupIgnoresCreated    // a cut does not look for its transactions in the topics that were created during it
	BackupKeepsOldStart     // a copy keeps its start although the log start offset has decreased

	// The state that a recovery carries or replaces.
	ShareCopyKeepsLocalStart // a share group that has started at the end of a copy ignores its copied start offset
	MirrorPurgesUnchecked    // a replaced topic is purged without checking that it has stayed empty
	BackupOmitsShareOffsets  // a backup lacks the start offsets of share groups

	// Outdated participants, lifetimes and administrative requests.
	ACLOffsetDeleteReads     // OffsetDelete needs only READ on its group
	GroupCommitPredatesOwner // a commit may name an epoch before its member got the partition
	GroupLateTxnOverwrites   // a transaction's offset replaces one that was committed after it
	ShareExpiryUnsaved       // a share partition does not save the expiry of a lock
	GroupListIgnoresStates   // ListGroups ignores its filter of states
	TxnInitIgnoresEpoch      // InitProducerID accepts any epoch of the current producer ID
	TxnRecentIDExpires       // a full pool expires a transactional ID that was used a moment ago
	TxnIDExpiresEarly        // an idle transactional ID expires after half of its time
	ShareAcksAnyLock         // a member may acknowledge records that another one holds
	CompactPurgesEarly       // tombstones are removed without waiting for delete.retention.ms

	// Compaction, tiering and ACLs, in cases that ordinary clients do not reach.
	CompactDropsEmptyValues // a record with an empty value counts as a tombstone
	CompactForgetsPurged    // recovery loses the offset below which tombstones were removed
	TierCopiesWhenDisabled  // remote.log.copy.disable has no effect
	ACLFetchChecksFirstID   // a fetch by topic ID needs only the permission for its first topic

	// Deleted topics.
	TrashGetsNoMarkers  // a transaction ends without markers in its deleted topics
	TrashLosesOffsets   // group offsets stay under the name that a deleted topic had
	TrashKeepsRetention // retention continues in the trash
	ProtectionIgnored   // a topic with deletion.protection=true can be deleted

	// The operator's commands.
	PruneDeletesForeign     // a prune deletes everything under data/ that no backup refers to
	StandbyTrustsAddress    // a mirror follows any cluster that responds at its source's address
	UntilOmitsDeletedTopic  // a restore to a time leaves out the topics that the later backup lacks
	UntilTrustsTimestamps   // a restore to a time silently ends at the first later timestamp
	RestoreKeepsRetention   // a restored log keeps a retention.bytes that it exceeds because of replaced values
	BackupOmitsGroupConfigs // a backup lacks the configs of groups
	BackupNeedsAllLeaders   // one unavailable partition fails the whole backup

	// Self-healing.
	HealIgnoresTimeout      // the replicas of a broker are replaced as soon as it is fenced
	HealIgnoresRacks        // a replacement is chosen without regard to racks
	HealIgnoresSpace        // a replica moves to a disk that has no room for it
	HealForgetsMassLoss     // a new controller does not restart the timeout after a mass loss
	HealIgnoresMassLoss     // replicas are replaced although many brokers are down
	HealIgnoresMaintenance  // replicas move during maintenance
	HealDropsSourceEarly    // a replica leaves a filling disk before its replacement is in sync
	HealKeepsLostTarget     // a move waits forever for a target that is lost
	HealKeepsLostVoter      // a lost voter stays in the quorum after a spare has joined
	HealIgnoresHungDisk     // idle replicas stay on a disk that hangs
	HealKeepsStalledVoter   // a voter that sends heartbeats keeps its vote, although its log does not advance
	HealSpreadsAtOnce       // replicas move to a rack as soon as it is back
	HealForgetsRacks        // replicas keep sharing a rack after another has returned
	HealForgetsVoterRacks   // voters keep sharing a rack after another has returned
	SlowLeaderReturns       // preferred leader elections return leaderships to a slow broker
	SlowFollowerNeverCounts // a slow follower leaves the ISR even if that stops commits
	ProbeUnpadded           // a link that loses only large packets passes its probes
	ObserverDropsLeader     // an observer forgets the leader while it waits for its own disk
	PausesForgotten         // a broker that keeps pausing regains its leaderships each time
	SlowLinksIgnored        // a broker with slow links stays in the ISRs
	BusyBrokerBlamed        // a broker is demoted although it does more work than its peers
	PeakWorkForgotten       // the busiest broker is not demoted, however far its throughput has fallen
	BurstsLookSlow          // a broker is demoted because its producers pause between bursts
	SpreadTrustsSpare       // a node that has just failed gets a vote for the sake of its rack
	IdleLinksBlamed         // a broker with few writes is demoted for a fault that has ended
	LaggingBrokerRestored   // a demoted broker is restored although it cannot keep up
	SlowControllerStays     // a degraded broker remains the active controller

	// Liveness mutants, detected by the tests of progress during a fault in sim/world.
	AnnouncementIsContact    // BeginQuorumEpoch and its response always count as contact
	BrokenLinksIgnored       // a broker that others cannot reach keeps its leaderships
	TimeoutIgnoresDisk       // a write does not time out while the leader's disk is busy
	ControllerTimeoutIgnored // a request waits for the controller beyond its timeout
	RebalanceIgnoresLinks    // preferred leaders are restored although others cannot reach them
	CutOffLeaderWaits        // a leader without followers and controller holds requests until they time out
	StaleBrokerKeepsClients  // a broker with stale metadata responds to lookups forever
	StaleBrokerKeepsReaders  // a broker with stale metadata returns empty fetches forever
	HungDiskKeepsIdle        // a shard whose disk hangs keeps leading the partitions that get no writes
	SlowUploadKept           // the connection that waits for receive memory is closed, not the slow one that holds it
	SlowReaderKept           // a client that does not read keeps the response memory that others wait for
	LongPollKept             // a long poll keeps the request budget that others wait for
	RetryOvertaken           // a batch overtakes an earlier one whose schema validation timed out
	RetryAwaitedForever      // later batches are rejected even after the retry has arrived

	// Mutants of a broker that acts on what only it believes.
	RestartedLogTrusted          // a leader serves the log that it has found at its start without comparing it
	LeaderTruncatesFollowerAhead // a leader truncates a follower that has more records, instead of yielding to it
	TrimmedFollowerTruncated     // the same, if that follower has deleted all records of its earlier epochs
	UndecidedFollowerTruncated   // the same, if the leader needs a second fetch to decide
	LeaderKeepsDeletedRecords    // a restored leader serves records that its followers have deleted
	DivergedFollowerTrims        // a follower with other records takes all below its leader's log start as committed
	EmptyFollowerIgnored         // after an unclean election, a leader ignores that an empty follower is ahead
	IncompleteFollowerStays      // a follower that has lost committed records stays in the ISR or the ELR
	EarlierRunTrusted            // a broker on a snapshot from before its last start stays electable
	RestartedVoterTrusted        // voters that have just started elect a leader without hearing the others
	ReplacedLeaderReportsEnd     // a leader reports the end of its log without confirming that it still leads
	CutOffControllerIsCurrent    // the active controller notices a second later than others that it is cut off
	CutOffLeaderAcknowledges     // a leader that is cut off acknowledges acks=1 writes before they are committed
	PausedLeaderAcknowledges     // a leader does the same after a pause
	LostQuorumIsCutOff           // acks=1 waits for the commit although most brokers agree that there is no controller
	IdleHighWaterUnwritten       // an idle partition never stores its last high watermark
	IdleBoundUnsaved             // the durable bound of an idle journal is saved as late as that of a busy one
	ShareSkipsNewPartition       // a share group starts at the end of a partition that is newer than its subscription

	// Variants are correct alternative behaviors. A checker that fails under one has a false positive.
	VariantInline          // no direct writes
	VariantSmallGroups     // flush groups hold only a few entries
	VariantCheckpointOften // checkpoint whenever anything has changed
	VariantSealAtOnce      // seal journal frames without delay
	VariantLastLeads       // elect the last eligible replica
	VariantSmallResponses  // replica fetch responses carry one batch per partition
	VariantJoinsLate       // a follower joins the ISR only when fully caught up
	VariantRestartUnseen   // followers skip the redundant check for a leader restart

	VariantMirrorRetriesLater // a mirror waits longer before it repeats a failed request
	VariantMirrorSmallFetches // a mirror fetches a few KiB at a time
	VariantMirrorLargeFetches // a mirror fetches as much as its memory and one second of its rate allow
)
