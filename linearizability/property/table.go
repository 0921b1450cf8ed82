package property

// The names of the properties. Each has a row in the table below. Plans and results store them, so they must not
// change.
const (
	// Logs and their clients.
	LostRecord       Name = "lost-record"
	AppendOrder      Name = "append-order"
	Linearizability  Name = "linearizability"
	StableOffsets    Name = "stable-offsets"
	DurableBeforeAck Name = "durable-before-ack"
	NoResurrection   Name = "no-resurrection"
	Idempotence      Name = "idempotence"
	CommittedReads   Name = "committed-reads"
	LogStart         Name = "log-start"
	NoGaps           Name = "no-gaps"
	FetchSize        Name = "fetch-size"
	RequestTimeout   Name = "request-timeout"
	WrongClock       Name = "wrong-clock"
	RequestDeadline  Name = "request-deadline"
	ProducerState    Name = "producer-state"

	// Replication.
	HighWatermarkOrder    Name = "high-watermark-order"
	ReplicaAgreement      Name = "replica-agreement"
	SingleLeader          Name = "single-leader"
	FinalReplicaAgreement Name = "final-replica-agreement"
	ReplicaConvergence    Name = "replica-convergence"

	// Recovery and disks.
	RepeatableRecovery    Name = "repeatable-recovery"
	RefusalChangesNothing Name = "refusal-changes-nothing"
	StaleFilesRefused     Name = "stale-files-refused"
	NoFalseStaleness      Name = "no-false-staleness"
	ForeignDisk           Name = "foreign-disk"
	StoreRecovery         Name = "store-recovery"
	PowerCut              Name = "power-cut"
	RecoveryDecision      Name = "recovery-decision"
	JournalReuse          Name = "journal-reuse"

	// Resources.
	BufferLeak       Name = "buffer-leak"
	CacheMemory      Name = "cache-memory"
	BytesRead        Name = "bytes-read"
	CompleteDeadline Name = "complete-deadline"
	BusyLoop         Name = "busy-loop"

	// Runs that last for days.
	ProducerLifetime Name = "producer-lifetime"
	ScrubPeriod      Name = "scrub-period"
	MemoryGrowth     Name = "memory-growth"
	DiskGrowth       Name = "disk-growth"

	// Metadata and the quorum.
	TopicVisibility        Name = "topic-visibility"
	PartitionCount         Name = "partition-count"
	ConfigValue            Name = "config-value"
	MessageSize            Name = "message-size"
	SingleController       Name = "single-controller"
	MetadataAgreement      Name = "metadata-agreement"
	FinalMetadataAgreement Name = "final-metadata-agreement"
	TopicLinearizability   Name = "topic-linearizability"
	QuorumElection         Name = "quorum-election"

	// Comparison with the reference model.
	LogStructure        Name = "log-structure"
	ProduceResponse     Name = "produce-response"
	FetchResponse       Name = "fetch-response"
	OffsetResponse      Name = "offset-response"
	Retention           Name = "retention"
	AdminResponse       Name = "admin-response"
	ReplicationRules    Name = "replication-rules"
	ElectionRules       Name = "election-rules"
	ControllerRefusals  Name = "controller-refusals"
	QuorumRules         Name = "quorum-rules"
	WriteOrder          Name = "write-order"
	FailureDetection    Name = "failure-detection"
	InheritedState      Name = "inherited-state"
	Credentials         Name = "credentials"
	Authorization       Name = "authorization"
	ACLChanges          Name = "acl-changes"
	TopicCodec          Name = "topic-codec"
	ReplicationThrottle Name = "replication-throttle"
	FeatureLevel        Name = "feature-level"
	DiskIsolation       Name = "disk-isolation"
	ShardPlacement      Name = "shard-placement"
	FetchSchedule       Name = "fetch-schedule"
	DeletionSchedule    Name = "deletion-schedule"
	SegmentRoll         Name = "segment-roll"

	// The steps of coordinators and share managers.
	GroupFencing           Name = "group-fencing"
	GroupAssignment        Name = "group-assignment"
	GroupDescription       Name = "group-description"
	MemberLifetime         Name = "member-lifetime"
	OffsetLifetime         Name = "offset-lifetime"
	OffsetOrder            Name = "offset-order"
	TransactionFencing     Name = "transaction-fencing"
	TransactionLifetime    Name = "transaction-lifetime"
	TransactionDescription Name = "transaction-description"
	ShareFencing           Name = "share-fencing"
	CoordinatorLoading     Name = "coordinator-loading"
	CoordinatorResponse    Name = "coordinator-response"
	CoordinatorSchedule    Name = "coordinator-schedule"
	AssignmentPolicy       Name = "assignment-policy"

	// Consumer groups.
	SingleOwner       Name = "single-owner"
	CommitFencing     Name = "commit-fencing"
	CommittedOffsets  Name = "committed-offsets"
	PartitionHandover Name = "partition-handover"
	StaticFencing     Name = "static-fencing"
	GroupConvergence  Name = "group-convergence"
	PoolShare         Name = "pool-share"
	InternalGrowth    Name = "internal-growth"

	// Large clusters.
	FailoverTime    Name = "failover-time"
	StepCost        Name = "step-cost"
	IdleMessages    Name = "idle-messages"
	ShardBalance    Name = "shard-balance"
	PeerConnections Name = "peer-connections"

	// Self-healing.
	HealingConverges   Name = "healing-converges"
	HealingKeepsCopies Name = "healing-keeps-copies"
	HealingCautious    Name = "healing-cautious"
	HealingPolicy      Name = "healing-policy"

	// Deleted topics.
	TrashLifetime     Name = "trash-lifetime"
	TrashRecords      Name = "trash-records"
	TrashTransactions Name = "trash-transactions"

	// Backups.
	BackupContent  Name = "backup-content"
	BackupAtomic   Name = "backup-atomic"
	BackupCausal   Name = "backup-causal"
	BackupOffsets  Name = "backup-offsets"
	BackupProgress Name = "backup-progress"

	// The operator's commands.
	RestoreContent  Name = "restore-content"
	RestoreSettings Name = "restore-settings"
	BackupLocation  Name = "backup-location"
	StandbyAccess   Name = "standby-access"
	CommandOutcome  Name = "command-outcome"

	// Compaction.
	CompactionSubsequence Name = "compaction-subsequence"
	LatestValue           Name = "latest-value"
	CompactionDelay       Name = "compaction-delay"
	CompactedReads        Name = "compacted-reads"
	CompactionBounds      Name = "compaction-bounds"
	CompactionProgress    Name = "compaction-progress"
	Erasure               Name = "erasure"
	CompactedProducers    Name = "compacted-producers"
	CompactionLayout      Name = "compaction-layout"

	// Transactions.
	AbortedRead          Name = "aborted-read"
	PartialTransaction   Name = "partial-transaction"
	LostTransaction      Name = "lost-transaction"
	TransactionDuplicate Name = "transaction-duplicate"
	ExactlyOnce          Name = "exactly-once"
	HangingTransaction   Name = "hanging-transaction"
	StableOffsetResponse Name = "stable-offset-response"
	StableOffsetState    Name = "stable-offset-state"

	// Share groups.
	ShareRedelivery Name = "share-redelivery"
	ShareLock       Name = "share-lock"
	ShareBackoff    Name = "share-backoff"
	ShareSaving     Name = "share-saving"
	ShareResponse   Name = "share-response"
	ShareOutcome    Name = "share-outcome"
	DeadLetter      Name = "dead-letter"

	// Tiered storage.
	UploadedRecords   Name = "uploaded-records"
	ReferencedObjects Name = "referenced-objects"
	LocalRetention    Name = "local-retention"
	TieredRetention   Name = "tiered-retention"
	TieredReads       Name = "tiered-reads"
	TierConvergence   Name = "tier-convergence"
	TieredOffsets     Name = "tiered-offsets"
	UploadPolicy      Name = "upload-policy"
	PrefixOwner       Name = "prefix-owner"

	// Mirroring.
	MirrorPrefix         Name = "mirror-prefix"
	MirrorSkips          Name = "mirror-skips"
	MirrorTombstones     Name = "mirror-tombstones"
	MirrorReadOnly       Name = "mirror-read-only"
	MirrorOffsets        Name = "mirror-offsets"
	PromotionComplete    Name = "promotion-complete"
	PromotionQuiet       Name = "promotion-quiet"
	PromotionPositions   Name = "promotion-positions"
	PromotionWritable    Name = "promotion-writable"
	MirrorRate           Name = "mirror-rate"
	MirrorStatus         Name = "mirror-status"
	MirrorFollows        Name = "mirror-follows"
	MirrorAdministration Name = "mirror-administration"
	MirrorPermissions    Name = "mirror-permissions"
	MirrorProgress       Name = "mirror-progress"
	FailbackExact        Name = "failback-exact"
	FailbackFenced       Name = "failback-fenced"
	FailbackConverges    Name = "failback-converges"

	// The run as a whole.
	Liveness        Name = "liveness"
	TimelyProgress  Name = "timely-progress"
	IdleAtRest      Name = "idle-at-rest"
	FullDisk        Name = "full-disk"
	BoundedStall    Name = "bounded-stall"
	ClientIsolation Name = "client-isolation"
	Overload        Name = "overload"
	RetryOrder      Name = "retry-order"
	ClientBudgets   Name = "client-budgets"
	UnexpectedHalt  Name = "unexpected-halt"
	Protocol        Name = "protocol"
	Panic           Name = "panic"
	Crash           Name = "crash"
	CPULimit        Name = "cpu-limit"
	MemoryLimit     Name = "memory-limit"
	InvalidPlan     Name = "invalid-plan"
)

var table = []Property{
	{Name: LostRecord, KillsMutants: true, Floor: 350,
		Statement: "Every acknowledged record is in the final log, at its offset. The final reader reaches the end " +
			"of every log, and a log is reported as damaged only if a fault damaged it."},
	{Name: AppendOrder, KillsMutants: true, Floor: 350,
		Statement: "If append B was invoked after append A returned, or arrived after it on the same connection, B " +
			"has the higher offset. A latest offset covers everything that was acknowledged before it was requested."},
	{Name: Linearizability, Floor: 350,
		Statement: "The client history is linearizable: some sequential order of the operations explains it."},
	{Name: StableOffsets, KillsMutants: true, Floor: 350,
		Statement: "The record at an offset never changes. A batch acknowledged with acks=1 is either at its " +
			"acknowledged offset or absent."},
	{Name: DurableBeforeAck, KillsMutants: true, Floor: 500,
		Statement: "When a Produce response is sent, each acknowledged batch is durable on the leader and, for " +
			"acks=all, on min.insync.replicas disks."},
	{Name: NoResurrection, Floor: 40,
		Statement: "A batch that a recovery did not find never reappears, unless a client sent it again."},
	{Name: Idempotence, KillsMutants: true, Floor: 450,
		Statement: "An idempotent producer's records are stored once and in order, and a definitively rejected " +
			"record is never read. A retried batch is acknowledged at its original offset, and a producer's last " +
			"five batches never get DUPLICATE_SEQUENCE_NUMBER."},
	{Name: CommittedReads, KillsMutants: true, Floor: 350,
		Statement: "A fetch returns contiguous records that start at the requested offset, are below the returned " +
			"high watermark and were written by a client. The returned high watermark never decreases."},
	{Name: LogStart, KillsMutants: true, Floor: 160,
		Statement: "The log start offset never decreases or exceeds the high watermark, and no record below it is " +
			"returned again. Only DeleteRecords and retention advance it."},
	{Name: NoGaps, KillsMutants: true, Floor: 400,
		Statement: "A recovered or final log has no gap below its high watermark."},
	{Name: FetchSize, KillsMutants: true, Floor: 450,
		Statement: "A fetch returns no more bytes than requested, summed over all shards, except that the first " +
			"batch is returned whole."},
	{Name: WrongClock, KillsMutants: true, Floor: 30,
		Statement: "A broker neither expires data by a time that only its own clock has reached, nor dates data by a " +
			"time that all other clocks have passed. It ignores a step of its own clock for an hour."},
	{Name: RequestTimeout, KillsMutants: true, Floor: 450,
		Statement: "An empty fetch response or a produce timeout is sent only after the requested time has elapsed, " +
			"regardless of the wall clock."},
	{Name: RequestDeadline, KillsMutants: true, Floor: 500,
		Statement: "A Produce outside a transaction, a DeleteRecords and a request for the controller get a response " +
			"by their timeout, even while the broker waits for its own disk."},
	{Name: ProducerState, Class: Invariant, Floor: 500,
		Statement: "A replica's producer state equals a replay of its log, apart from producers that were idle for " +
			"long enough to expire."},

	{Name: HighWatermarkOrder, Class: Invariant, Floor: 350,
		Statement: "Within one process, a partition's high watermark never decreases."},
	{Name: ReplicaAgreement, Class: Invariant, Floor: 350,
		Statement: "Any two replicas have identical batches at the offsets that both consider committed."},
	{Name: SingleLeader, Class: Invariant, Floor: 350,
		Statement: "At most one process leads a partition in each leader epoch, and no process returns to an older " +
			"epoch."},
	{Name: FinalReplicaAgreement, Class: Invariant, Floor: 200,
		Statement: "After the final shutdown, in-sync replicas have byte-identical logs."},
	{Name: ReplicaConvergence, KillsMutants: true, Floor: 350,
		Statement: "Within 20 seconds without faults or writes, every partition has a leader, its whole log is " +
			"committed, and every replica is in sync and caught up, unless replication is still making progress."},

	{Name: RepeatableRecovery, Floor: 40,
		Statement: "Recovery yields the same logs when it is repeated, killed midway, or followed by a kill or power " +
			"loss (WAL9, WAL10). A power loss during recovery preserves at least what was durable before. Whatever " +
			"one recovery found, the next finds too or reports as damaged. The log start offset never decreases."},
	{Name: RefusalChangesNothing, Floor: 8,
		Statement: "A broker that refuses to start because some of a store's files are stale leaves that store " +
			"unmodified. Once the current files are restored, no data is missing."},
	{Name: StaleFilesRefused, Floor: 8,
		Statement: "A broker rejects a stale journal, identity file or hard state that lacks acknowledged data " +
			"(WAL8)."},
	{Name: NoFalseStaleness, Floor: 400,
		Statement: "No crash makes a shard look like a stale copy of itself (K-8)."},
	{Name: ForeignDisk, KillsMutants: true, Floor: 17,
		Statement: "A broker never serves from another broker's disk, or from a copy of a running broker's."},
	{Name: StoreRecovery, KillsMutants: true, Floor: 450,
		Statement: "A copy of a running store recovers the same logs. With one bad block in its journal or direct " +
			"writes, it reports what that block held and loses nothing else."},
	{Name: PowerCut, KillsMutants: true, Floor: 500,
		Statement: "After a power cut during any kind of disk operation, a copy of a store recovers without damage, " +
			"with every flushed record and every reported log start offset."},
	{Name: RecoveryDecision, Class: Prediction, KillsMutants: true, Floor: 400,
		Statement: "With a bad block in a frame's header, a copy of a store refuses to start exactly if the frame is " +
			"the last one or the first of its chunk. It keeps no part of a write that may be torn."},
	{Name: JournalReuse, Class: Invariant, KillsMutants: true, Floor: 450,
		Statement: "A journal chunk is overwritten only when the checkpoint on disk covers all its frames."},

	{Name: BufferLeak, Class: Invariant, Floor: 300,
		Statement: "A broker releases all buffers before it exits."},
	{Name: CacheMemory, KillsMutants: true, Floor: 500,
		Statement: "Between turns, the buffers that written batches keep alive, and the saved index entries that " +
			"are not in use, fit in their caches."},
	{Name: BytesRead, Class: Prediction, KillsMutants: true, Floor: 350,
		Statement: "The shards read no more batches for a fetch than its limit allows. Each read of a segment " +
			"exceeds its own limit by at most a few index intervals and batches."},
	{Name: CompleteDeadline, Class: Invariant, KillsMutants: true, Floor: 500,
		Statement: "A tick before a worker's deadline has no effect."},
	{Name: BusyLoop, Class: Invariant, KillsMutants: true, Floor: 500,
		Statement: "A worker's deadline does not stay due while its ticks have no effect."},

	{Name: ProducerLifetime,
		Statement: "A replica forgets an idle producer within two check intervals of producer.id.expiration.ms."},
	{Name: ScrubPeriod,
		Statement: "A running broker reads every segment once per log.scrub.period.ms."},
	{Name: MemoryGrowth,
		Statement: "Under a steady load, the memory of the brokers stops growing after the longest lifetime. It " +
			"returns to its early level once everything has expired."},
	{Name: DiskGrowth,
		Statement: "Under a steady load, the files of the brokers stop growing after the longest lifetime. They " +
			"return to their early size once everything has expired."},

	{Name: TopicVisibility, KillsMutants: true, Floor: 450,
		Statement: "Once a response shows that a topic exists, later requests find it: on every connection after " +
			"CreateTopics, and on the connections of the same worker after Metadata."},
	{Name: PartitionCount, KillsMutants: true, Floor: 500,
		Statement: "A topic never has fewer partitions than were acknowledged, reported on the same connection, or " +
			"reported before a restart, and never more than were requested."},
	{Name: ConfigValue, KillsMutants: true, Floor: 300,
		Statement: "A config has the value of the last acknowledged change, or of a concurrent or later one."},
	{Name: MessageSize, KillsMutants: true, Floor: 20,
		Statement: "Once a change of max.message.bytes is acknowledged, new batches are accepted or rejected by that " +
			"limit."},
	{Name: SingleController, Class: Invariant, Floor: 400,
		Statement: "At most one process leads the metadata quorum in each epoch."},
	{Name: MetadataAgreement, Class: Invariant, Floor: 350,
		Statement: "All nodes that apply the metadata log up to an offset have the same records and the same image."},
	{Name: FinalMetadataAgreement, Class: Prediction, Floor: 200,
		Statement: "After a clean shutdown, all metadata logs have identical batches up to the offset that every " +
			"node had applied."},
	{Name: TopicLinearizability, KillsMutants: true, Floor: 300,
		Statement: "Topic creations and deletions are linearizable across brokers."},
	{Name: QuorumElection, KillsMutants: true, Floor: 350,
		Statement: "If all voters are up and connected, the quorum has a leader within 15 seconds."},

	{Name: LogStructure, Class: Invariant, KillsMutants: true, Floor: 450,
		Statement: "A replica's log is a path through the batches that leaders appended. Its epoch cache, segments, " +
			"index and producer state are what those batches imply, also after truncation and recovery."},
	{Name: ProduceResponse, KillsMutants: true, Floor: 450,
		Statement: "A leader appends only what the topic's limits and the producer's sequence allow, and a Produce " +
			"response describes what happened. No producer ID is issued twice."},
	{Name: FetchResponse, KillsMutants: true, Floor: 450,
		Statement: "A Fetch response has the right error, offsets, batches and session state, and is neither early " +
			"nor late."},
	{Name: OffsetResponse, KillsMutants: true, Floor: 450,
		Statement: "ListOffsets, OffsetForLeaderEpoch and DeleteRecords return the right errors and offsets."},
	{Name: Retention, KillsMutants: true, Floor: 200,
		Statement: "Records are deleted only as requested or as retention allows, and expired segments do not stay."},
	{Name: AdminResponse, KillsMutants: true, Floor: 500,
		Statement: "Responses that describe the cluster match the metadata, and admin responses match their effects."},
	{Name: ReplicationRules, Class: Invariant, KillsMutants: true, Floor: 450,
		Statement: "Followers report only flushed offsets, the high watermark waits for the ISR, every ISR and ELR " +
			"member has all committed records, and a restart keeps what was flushed."},
	{Name: ElectionRules, Class: Invariant, KillsMutants: true, Floor: 500,
		Statement: "Metadata changes follow the leader, ISR and ELR rules, reach the shards unchanged, and are the " +
			"same after a restart."},
	{Name: ControllerRefusals, KillsMutants: true, Floor: 500,
		Statement: "On any committed metadata, the controller would refuse a request that is outdated, drops a " +
			"needed replica, or relies on a broker that is down."},
	{Name: QuorumRules, Class: Invariant, KillsMutants: true, Floor: 350,
		Statement: "A voter votes once per epoch, durably, for an up-to-date log. Elections and commits need a " +
			"majority. A restart keeps the epoch."},
	{Name: WriteOrder, Class: Invariant, KillsMutants: true, Floor: 500,
		Statement: "Control files are written in the stated order, and a saved hard state reads back equal."},
	{Name: FailureDetection, Class: Prediction, KillsMutants: true, Floor: 400,
		Statement: "Fencing is neither early nor late, and an isolated quorum leader resigns."},
	{Name: InheritedState, Class: Invariant, KillsMutants: true, Floor: 400,
		Statement: "The voter set and the producers of deleted batches survive truncation, reset and restart."},
	{Name: Credentials, KillsMutants: true, Floor: 300,
		Statement: "An acknowledged credential change is committed, is described correctly, and survives failover, " +
			"snapshots and restarts."},
	{Name: Authorization, KillsMutants: true, Floor: 170,
		Statement: "A request is allowed or denied as the committed ACLs say, and a revoked permission stays " +
			"revoked. A denial is audited, and does not name a hidden topic."},
	{Name: ACLChanges, KillsMutants: true, Floor: 170,
		Statement: "An acknowledged ACL or quota change is committed, and survives failover, snapshots and " +
			"restarts. ACLs change only as requested, and each change is audited."},
	{Name: TopicCodec, KillsMutants: true, Floor: 60,
		Statement: "A leader stores batches with the topic's compression.type."},
	{Name: ReplicationThrottle, KillsMutants: true, Floor: 20,
		Statement: "Throttled replicas outside the ISR are copied no faster than the rate."},
	{Name: FeatureLevel, KillsMutants: true, Floor: 500,
		Statement: "A feature level is used only once all brokers support it and the user has stored it."},
	{Name: DiskIsolation, KillsMutants: true, Floor: 110,
		Statement: "Replicas on a replaced disk are not electable, and directories are described correctly."},
	{Name: ShardPlacement, KillsMutants: true, Floor: 500,
		Statement: "Added shards move no replica, cordoned directories get none, and no move or rebuild discards a " +
			"copy that its partition depends on."},
	{Name: FetchSchedule, Class: Prediction, KillsMutants: true, Floor: 350,
		Statement: "A waiting fetch starts reading in the turn in which its records arrive, or with several workers " +
			"as soon as their messages allow."},
	{Name: DeletionSchedule, Class: Prediction, KillsMutants: true, Floor: 70,
		Statement: "An expired segment is deleted within a check interval, and the purge of a deleted topic's " +
			"objects ends only after 20 upload intervals."},
	{Name: SegmentRoll, Class: Prediction, KillsMutants: true, Floor: 450,
		Statement: "An append begins a new segment only if segment.bytes or segment.ms requires that."},

	{Name: GroupFencing, KillsMutants: true, Floor: 400,
		Statement: "A group rejects a request exactly if its member ID, instance ID, generation, epoch or partitions " +
			"are outdated, or its state forbids the request. A rejected request changes nothing."},
	{Name: GroupAssignment, KillsMutants: true, Floor: 300,
		Statement: "Only the leader of a classic group assigns partitions, once per generation. A member of a " +
			"KIP-848 group keeps a partition, as its only owner, until it has released it. Rebalances start and end " +
			"when they are due, assignments are complete, and each member learns its own."},
	{Name: GroupDescription, KillsMutants: true, Floor: 400,
		Statement: "The responses that store, read, list, describe or delete groups and offsets agree with the " +
			"coordinator's state."},
	{Name: MemberLifetime, KillsMutants: true, Floor: 350,
		Statement: "A member stays until it leaves, is replaced, or misses its session or rebalance timeout."},
	{Name: OffsetLifetime, KillsMutants: true, Floor: 350,
		Statement: "An offset stays until it is deleted, or until its retention time has passed while the group has " +
			"no subscriber and no open transaction for it. An expired offset does not stay."},
	{Name: OffsetOrder, KillsMutants: true, Floor: 170,
		Statement: "A committed transaction's offset takes effect unless one that was written later already has."},
	{Name: TransactionFencing, KillsMutants: true, Floor: 300,
		Statement: "A transactional ID changes only as a request of its current producer demands. A request with " +
			"another producer ID or epoch, or for an earlier transaction, is rejected and changes nothing."},
	{Name: TransactionLifetime, KillsMutants: true, Floor: 250,
		Statement: "A transaction is aborted, and an idle transactional ID expires, only when its timeout has ended. " +
			"An expired ID does not stay."},
	{Name: TransactionDescription, KillsMutants: true, Floor: 170,
		Statement: "ListTransactions and DescribeTransactions agree with the coordinator's state."},
	{Name: ShareFencing, KillsMutants: true, Floor: 150,
		Statement: "A share request needs the epoch of its session, and an acknowledgement the locks of its records. " +
			"A rejected one changes nothing."},
	{Name: CoordinatorLoading, KillsMutants: true, Floor: 400,
		Statement: "A coordinator or share partition loads a state that its predecessor had at or after its last " +
			"committed write. A replay of a coordinator's committed records gives its state."},
	{Name: CoordinatorResponse, KillsMutants: true, Floor: 400,
		Statement: "A running coordinator or share manager responds to every request within the timeouts of its " +
			"writes and of a rebalance, even if the client has gone."},
	{Name: CoordinatorSchedule, Class: Prediction, KillsMutants: true, Floor: 350,
		Statement: "Sessions, rebalance phases, transactions and share backoffs end at the first tick after their " +
			"timeouts, and an expiry pass deletes all offsets and groups that are due."},
	{Name: AssignmentPolicy, Class: Prediction, KillsMutants: true, Floor: 200,
		Statement: "The assignments of a KIP-848 group are balanced and move no partition without need. Each " +
			"heartbeat takes its member as far towards its target as possible."},

	{Name: SingleOwner, KillsMutants: true, Floor: 90,
		Statement: "A partition has one owner per group generation or member epoch."},
	{Name: CommitFencing, KillsMutants: true, Floor: 90,
		Statement: "A commit is rejected once another member owns the partition in a later generation."},
	{Name: CommittedOffsets, KillsMutants: true, Floor: 130,
		Statement: "The committed offset of each group and partition is a linearizable register, which only deletion " +
			"and the end of the retention time reset. A replaced coordinator may return its last value, but not " +
			"with RequireStable."},
	{Name: PartitionHandover, KillsMutants: true, Floor: 130,
		Statement: "A commit is rejected once the partition has moved to another member, also if the group " +
			"changes type, or is deleted and the sender has not joined again with the same member ID."},
	{Name: StaticFencing, KillsMutants: true, Floor: 130,
		Statement: "A static member is fenced only after another process has joined with its instance ID."},
	{Name: GroupConvergence, KillsMutants: true, Floor: 170,
		Statement: "After faults end, a group's members reach one generation, with one owner for each partition."},
	{Name: BackupContent, KillsMutants: true, Floor: 60,
		Statement: "A restored log has the records of its cut and no others, except those that a later record in the " +
			"cut displaces. The cut has what was committed before the backup began."},
	{Name: BackupAtomic, KillsMutants: true, Floor: 30,
		Statement: "A cut has every part of a transaction or none, and a restored log has no open transaction."},
	{Name: BackupCausal, KillsMutants: true, Floor: 18,
		Statement: "A cut that has a transaction has the committed records below the offsets that it commits."},
	{Name: BackupOffsets, KillsMutants: true, Floor: 50,
		Statement: "A restored group offset is the last one that the cut commits, and at most the end of its log."},
	{Name: BackupProgress, KillsMutants: true, Floor: 60,
		Statement: "A backup succeeds once the faults have ended, and lacks only what damage has made unreadable."},
	{Name: RestoreContent, KillsMutants: true, Floor: 30,
		Statement: "A restore that succeeds has only committed records, and all that existed at its time, except " +
			"where it says otherwise."},
	{Name: RestoreSettings, KillsMutants: true, Floor: 20,
		Statement: "A restored cluster has the users, ACLs, quotas and group configs of the time of its backup."},
	{Name: BackupLocation, KillsMutants: true, Floor: 40,
		Statement: "A location has the backups of one cluster. Commands delete no foreign object and no backup that " +
			"a rule keeps, and every remaining backup is intact."},
	{Name: StandbyAccess, KillsMutants: true, Floor: 12,
		Statement: "A standby changes a user, ACL or quota only as its source has, and catches up after the faults."},
	{Name: CommandOutcome, KillsMutants: true, Floor: 130,
		Statement: "A command that reports success has had its effect, and a backup or restore fails only for a " +
			"documented reason."},
	{Name: PoolShare, KillsMutants: true, Floor: 8,
		Statement: "A principal holds at most its share of a coordinator's groups or transactional IDs, also after " +
			"a failover."},
	{Name: InternalGrowth, KillsMutants: true,
		Statement: "After faults end, the internal topics have all the replicas that the controller would create " +
			"them with."},

	{Name: FailoverTime, KillsMutants: true,
		Statement: "In a large cluster, every partition with a surviving in-sync replica accepts writes again within " +
			"1 s of a broker's exit, or 3 s of its silence, besides the time to elect a controller."},
	{Name: StepCost, Class: Prediction, KillsMutants: true,
		Statement: "In a large cluster, a step costs at most 1,024 plus 8 for each replica of its shard. On " +
			"worker 0, it may also handle each partition of the cluster 4 times, and apply one read of the metadata " +
			"log."},
	{Name: ShardBalance, Class: Prediction,
		Statement: "With four partitions per shard, no shard of a large cluster leads or stores more than 1.3 times " +
			"its share plus one partition, or plus two after the failure of one broker."},
	{Name: IdleMessages, Class: Prediction, KillsMutants: true,
		Statement: "An idle broker of a large cluster sends 2 requests per second for each shard of a leader that it " +
			"follows, and 8 for the metadata quorum. Its fetches list no partitions."},
	{Name: PeerConnections, Class: Prediction, KillsMutants: true,
		Statement: "A broker of a large cluster opens at most 8 connections to another, plus 2 for each shard."},

	{Name: HealingConverges, KillsMutants: true, Floor: 30,
		Statement: "The controller replaces the replicas and the vote of a lost broker, relieves a full disk and " +
			"demotes a slow broker as far as the other brokers allow, and then stops."},
	{Name: HealingKeepsCopies, KillsMutants: true, Floor: 90,
		Statement: "The controller's own moves keep the replication factor, and drop a replica with all committed " +
			"records only when a full set of others is in sync."},
	{Name: HealingCautious, KillsMutants: true, Floor: 90,
		Statement: "The controller starts no move before the timeout, during maintenance or another reassignment, " +
			"while many brokers are down, to a disk without room, or that puts more replicas into one rack without a " +
			"loss. It does not undo an operator's reassignment for the sake of racks."},
	{Name: HealingPolicy, Class: Prediction, KillsMutants: true, Floor: 130,
		Statement: "The controller chooses the best rack for a replacement, and soon gives up a target that has " +
			"filled. It moves replicas for their racks, and changes the voters without a loss, only once the brokers " +
			"have worked for a minute."},

	{Name: TrashLifetime, KillsMutants: true, Floor: 350,
		Statement: "A protected topic is not deleted. Any other keeps its configs in the trash, until a request, a " +
			"limit or a full disk removes it, and no longer than topic.trash.retention.ms."},
	{Name: TrashRecords, KillsMutants: true, Floor: 110,
		Statement: "A topic in the trash takes no records and loses none, and its leader has all that were " +
			"acknowledged, also after it is undeleted."},
	{Name: TrashTransactions, KillsMutants: true, Floor: 50,
		Statement: "A transaction that has ended has its marker in every topic that it wrote to and that is not " +
			"purged."},

	{Name: CompactionSubsequence, KillsMutants: true, Floor: 400,
		Statement: "Every replica and fetch response of a compacted partition is a subsequence of what its leaders " +
			"appended, in batches whose headers agree with their records."},
	{Name: LatestValue, KillsMutants: true, Floor: 400,
		Statement: "Each compacted segment, and every replica after the final shutdown, gives each key the same " +
			"latest committed value as the uncompacted history. A replica has the last record unless an unclean " +
			"election has cut it short."},
	{Name: CompactionDelay, KillsMutants: true, Floor: 400,
		Statement: "Only stable, flushed records of a compacted topic are compacted, and not within " +
			"min.compaction.lag.ms. A tombstone or marker stays for delete.retention.ms after the pass that first " +
			"covers it."},
	{Name: CompactedReads, KillsMutants: true, Floor: 200,
		Statement: "A fetch skips only tombstones, markers, and records that are aborted, have no key or were " +
			"replaced by a committed one. It has no empty batch, except where an unclean election has cut a " +
			"compacted log short, or a mirror has ended the log in one."},
	{Name: CompactionBounds, Class: Invariant, KillsMutants: true, Floor: 400,
		Statement: "Below its clean offset, a compacted replica has one record for each key, and none that is " +
			"aborted or has no key, except the last. It lacks tombstones and markers only below its purged offset, " +
			"also after it has copied them or restarted. A segment has the age of those that it replaces."},
	{Name: CompactionProgress, KillsMutants: true, Floor: 110,
		Statement: "Expired tombstones do not stay. After faults end, every replica makes the compaction passes that " +
			"its configs require."},
	{Name: Erasure, KillsMutants: true, Floor: 400,
		Statement: "The file of a removed segment leaves a working disk within a bounded time. After faults end, so " +
			"do the deleted batches in the journals and in the other segments."},
	{Name: CompactedProducers, KillsMutants: true, Floor: 140,
		Statement: "Compaction keeps the headers of each live producer's last batches, its last marker, and the " +
			"marker of every remaining record."},
	{Name: CompactionLayout, Class: Prediction, KillsMutants: true, Floor: 400,
		Statement: "A pass begins only when its configs allow that. It merges as many segments as segment.bytes and " +
			"retention allow, and removes the tombstones and markers whose wait it ends."},

	{Name: AbortedRead, KillsMutants: true, Floor: 110,
		Statement: "A read_committed fetch returns no record of an aborted or open transaction."},
	{Name: PartialTransaction, KillsMutants: true, Floor: 100,
		Statement: "If one effect of a transaction is visible, all are."},
	{Name: LostTransaction, KillsMutants: true, Floor: 100,
		Statement: "A record of a committed transaction is returned by every read_committed fetch that covers its " +
			"offset, and by the final one."},
	{Name: TransactionDuplicate, KillsMutants: true, Floor: 100,
		Statement: "A transaction's record has one offset, and an offset has one record."},
	{Name: ExactlyOnce, KillsMutants: true, Floor: 90,
		Statement: "Committed transactions consume each input offset once, without gaps."},
	{Name: HangingTransaction, KillsMutants: true, Floor: 110,
		Statement: "After faults end, every transaction ends within its timeout."},
	{Name: StableOffsetResponse, KillsMutants: true, Floor: 110,
		Statement: "A read_committed response passes no transaction with an uncommitted marker, and stops at no " +
			"other."},
	{Name: StableOffsetState, Class: Invariant, Floor: 110,
		Statement: "After every step, a replica's last stable offset passes no transaction with an uncommitted " +
			"marker, and stops at no other."},

	{Name: ShareRedelivery, KillsMutants: true, Floor: 90,
		Statement: "A share group does not receive a record after its acceptance or rejection was confirmed."},
	{Name: ShareLock, KillsMutants: true, Floor: 90,
		Statement: "A record stays locked until it is acknowledged, its session closes or the lock duration ends. It " +
			"is not delivered meanwhile, and afterwards only up to the delivery limit."},
	{Name: ShareBackoff, KillsMutants: true, Floor: 18,
		Statement: "A released record waits for its group's backoff and no longer, also under a new leader. Later " +
			"records are read meanwhile."},
	{Name: ShareSaving, KillsMutants: true, Floor: 140,
		Statement: "A share partition saves every change of its delivery counts and outcomes without further " +
			"requests, and before it confirms the change or delivers records."},
	{Name: ShareResponse, KillsMutants: true, Floor: 90,
		Statement: "Acquired records are in the response, committed, and within the record and delivery limits."},
	{Name: ShareOutcome, KillsMutants: true, Floor: 70,
		Statement: "When a share group reports no lag, every record was accepted or has a dead letter."},
	{Name: DeadLetter, KillsMutants: true, Floor: 30,
		Statement: "A dead letter's record was rejected or reached the delivery limit, and a copy has its content."},

	{Name: UploadedRecords, KillsMutants: true, Floor: 70,
		Statement: "Every committed manifest names objects that exist and hold, without gaps, the batches that " +
			"leaders appended below the last stable offset, with their epochs and largest timestamps. With " +
			"remote.log.copy.disable, a leader begins no upload."},
	{Name: ReferencedObjects, KillsMutants: true, Floor: 80,
		Statement: "No object is overwritten, or deleted while the committed manifest names it."},
	{Name: LocalRetention, KillsMutants: true, Floor: 70,
		Statement: "A leader deletes local records only below the committed end of remote storage, and only as local " +
			"retention allows."},
	{Name: TieredRetention, KillsMutants: true, Floor: 20,
		Statement: "The start of a tiered log advances only as total retention or DeleteRecords allows."},
	{Name: TieredReads, KillsMutants: true, Floor: 80,
		Statement: "A fetch from a tiered topic returns the appended bytes and, once they are uploaded, the uploaded " +
			"ones."},
	{Name: TierConvergence, KillsMutants: true, Floor: 80,
		Statement: "After faults end, all that is due is uploaded, local and total retention are applied, the " +
			"manifests and metrics are current, and no orphan or object of a deleted topic remains."},
	{Name: TieredOffsets, KillsMutants: true, Floor: 80,
		Statement: "A leader appends only at or above the committed end of remote storage, and to a log that " +
			"agrees with it, also after an unclean election."},
	{Name: UploadPolicy, Class: Prediction, KillsMutants: true, Floor: 70,
		Statement: "A leader uploads only what local retention would delete, and sealed segments that have reached " +
			"the copy lag."},
	{Name: PrefixOwner, Floor: 80,
		Statement: "A broker writes or deletes objects, and deletes uploaded local records, only while it has last " +
			"found its cluster to own the prefix. It does not claim a prefix whose owner has disappeared."},

	{Name: MirrorPrefix, KillsMutants: true, Floor: 7,
		Statement: "Every record of a copy is in the source's committed history, at the same offset. If an unclean " +
			"election has forked that history, the copy follows one branch."},
	{Name: MirrorSkips, KillsMutants: true, Floor: 7,
		Statement: "A copy lacks only records that the source's compaction or deletion has made obsolete before the " +
			"copy began."},
	{Name: MirrorTombstones, KillsMutants: true, Floor: 1,
		Statement: "A copy has the tombstone of each deleted value that it holds, and the marker of each transaction."},
	{Name: MirrorReadOnly, KillsMutants: true, Floor: 5,
		Statement: "A mirrored topic, its origin and the group of its mirror reject clients' changes."},
	{Name: MirrorOffsets, KillsMutants: true, Floor: 12,
		Statement: "A copied group offset is not beyond the copy, and never has the metadata of another offset. " +
			"It is stored unless it would move a local consumer back, a member subscribes to the topic, or the " +
			"mirror has changed since it was read."},
	{Name: PromotionComplete, KillsMutants: true, Floor: 12,
		Statement: "After a promotion without force, the target has the source's records, offsets, partitions and " +
			"configs, and has deleted the records that the source has."},
	{Name: PromotionQuiet, KillsMutants: true, Floor: 2,
		Statement: "A promotion without force waits until the source's groups have not committed for the quiet " +
			"period."},
	{Name: PromotionPositions, KillsMutants: true, Floor: 9,
		Statement: "After any promotion, a consumer from the source finds a later leader epoch, and learns that its " +
			"own ends where the copied records do."},
	{Name: PromotionWritable, KillsMutants: true, Floor: 9,
		Statement: "After any promotion, the topics take writes and have no open transaction."},
	{Name: FailbackExact, KillsMutants: true, Floor: 4,
		Statement: "A failback finds the offset at which the standby's copy ended, counts the records after it, and " +
			"refuses a topic that is not the origin of that copy."},
	{Name: FailbackFenced, KillsMutants: true, Floor: 4,
		Statement: "A failback discards no acknowledged record or commit that its accepted plan does not list. It " +
			"ends the transactions of its topics everywhere, no group advances in them, and canceling it makes " +
			"them writable."},
	{Name: FailbackConverges, KillsMutants: true, Floor: 4,
		Statement: "After a failback, a partition has the standby's records and no open transaction, and no group " +
			"is beyond the point of divergence."},
	{Name: MirrorRate, KillsMutants: true, Floor: 12,
		Statement: "A broker fetches no faster than its share of a mirror's rate limit allows, and not at all while " +
			"the mirror is paused."},
	{Name: MirrorStatus, KillsMutants: true, Floor: 12,
		Statement: "The state, end, lag, problems and metrics that a mirror reports come to agree with what has " +
			"happened at its source."},
	{Name: MirrorFollows, KillsMutants: true, Floor: 12,
		Statement: "A running mirror copies the topics, partitions, configs, deletions and group offsets that it " +
			"selects, and no others."},
	{Name: MirrorAdministration, KillsMutants: true, Floor: 12,
		Statement: "The controller accepts exactly the valid changes of a mirror, and each raises its revision. A " +
			"description has the mirror's configs and topics, and none of its secrets."},
	{Name: MirrorPermissions, KillsMutants: true, Floor: 12,
		Statement: "Describing a mirror needs DescribeConfigs on the cluster, and changing it AlterConfigs. A " +
			"failback, and a mirror that copies users, ACLs, quotas or schemas, also need Alter."},
	{Name: MirrorProgress, KillsMutants: true, Floor: 12,
		Statement: "After faults end, every partition catches up, or has stopped for a reason that the source's " +
			"history confirms."},

	{Name: Liveness, KillsMutants: true, Floor: 450,
		Statement: "Once faults end, clients and shutdowns keep making progress until they have finished."},
	{Name: TimelyProgress, Class: Prediction, KillsMutants: true, Floor: 400,
		Statement: "While all brokers serve and no work is in flight, no flush, copy, commit, handover or response " +
			"to a write waits for as long as a long poll, and a replica that has caught up returns to the ISR. In " +
			"dense runs, even during faults, a leader commits and acknowledges within 200 ms what it knows to be " +
			"flushed."},
	{Name: IdleAtRest, Class: Prediction, KillsMutants: true, Floor: 120,
		Statement: "Once the clients have finished and the replicas have caught up, a broker only polls, sends " +
			"heartbeats and checks its disks."},
	{Name: FullDisk, KillsMutants: true, Floor: 25,
		Statement: "A broker whose own writes have filled its disk starts again after a crash, serves reads and " +
			"offset commits, ends transactions, and takes writes once a deletion has made room."},
	{Name: BoundedStall, KillsMutants: true, Floor: 60,
		Statement: "While a minority of the brokers stays broken, a produce, an offset commit, a transaction and a " +
			"rebalance each finish within 10 s, if their partitions keep min.insync.replicas working replicas."},
	{Name: ClientIsolation, KillsMutants: true, Floor: 40,
		Statement: "A principal that uploads slowly, never reads, holds long polls or exceeds its quota does not " +
			"keep another from producing and fetching."},
	{Name: Overload, KillsMutants: true, Floor: 1,
		Statement: "Without a fault, producers that offer twice what a leader's link can replicate get at least 0.8 " +
			"of that limit. No ISR falls below its minimum, no broker is fenced and no batch is rejected. A " +
			"connection that sends little hardly waits, and consumers of history keep getting batches, and gain on " +
			"the writes once those ease."},
	{Name: ClientBudgets, KillsMutants: true, Floor: 110,
		Statement: "Partial requests and requests in progress stay within their budgets, apart from one oversized " +
			"request each, and producers and consumers stay within their quotas."},
	{Name: RetryOrder, KillsMutants: true, Floor: 30,
		Statement: "After the schema validation of an idempotent batch has timed out, a connection rejects the " +
			"producer's later batches for that leader, and no others, until the producer retries."},
	{Name: UnexpectedHalt, KillsMutants: true, Floor: 450,
		Statement: "A broker exits only on request or for a reason that a fault explains."},
	{Name: Protocol, KillsMutants: true, Floor: 500,
		Statement: "Responses are valid Kafka responses."},
	{Name: Panic, Floor: 500,
		Statement: "The broker and the simulator do not panic."},
	{Name: Crash, Floor: 500,
		Statement: "A run does not end its process, for example by overflowing the stack."},
	{Name: CPULimit, Floor: 500,
		Statement: "A run ends within its limit of CPU time, so no step loops forever."},
	{Name: MemoryLimit, Floor: 500,
		Statement: "The live memory of a run stays within its limit."},
	{Name: InvalidPlan, Floor: 500,
		Statement: "A plan uses only known names and values in range."},
}
