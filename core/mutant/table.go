package mutant

// Detector is the set of tests that must fail when a mutant is enabled.
type Detector uint8

// Detectors.
const (
	Simulator     Detector = iota // `highwater sim mutants` and sim/regress
	StoreTests                    // core/store
	ShardTests                    // core/shard
	RaftTests                     // core/raft
	ReplicaTests                  // core/replica
	ProgressTests                 // sim/world
	BackupTests                   // core/backup
	NoDetector                    // a variant, which every test must accept
)

// Info describes a mutant or a variant.
type Info struct {
	ID       ID
	Name     string // selects it on the command line; saved plans are named after it, so it must not change
	Detector Detector
	Profile  string // the simulator profile that triggers it soonest; "" for any single-broker profile
}

// Describe returns the row of c. None has the name "none".
func (c ID) Describe() Info {
	for _, m := range All() {
		if m.ID == c {
			return m
		}
	}
	return Info{ID: c, Name: "none"}
}

// String returns the name that selects c on the command line.
func (c ID) String() string { return c.Describe().Name }

// IsVariant reports whether c is a correct variant rather than a bug.
func (c ID) IsVariant() bool { return c.Describe().Detector == NoDetector }

// Named returns the mutant or variant with the given name, and reports whether there is one.
func Named(name string) (ID, bool) {
	for _, m := range All() {
		if m.Name == name {
			return m.ID, true
		}
	}
	return None, false
}

// DetectedBy returns the mutants that d must detect.
func DetectedBy(d Detector) []ID {
	var ids []ID
	for _, m := range All() {
		if m.Detector == d {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// All returns every mutant and variant.
func All() []Info {
	return []Info{
		{AckBeforeFlush, "ack-before-flush", Simulator, ""},
		{AckOutOfOrder, "ack-out-of-order", Simulator, ""},
		{ReuseEarly, "reuse-before-checkpoint", Simulator, ""},
		{TornTailAccepted, "torn-tail-accepted", Simulator, ""},
		{DiscardBelowDurable, "cut-below-durable", Simulator, ""},
		{TornFrameReturns, "torn-frame-returns", Simulator, ""},
		{CountVolatile, "count-volatile", Simulator, ""},
		{RewriteUnjournaled, "rewrite-unjournaled", Simulator, ""},
		{DedupWindow, "dedup-window", Simulator, "crash"},
		{ReplayTwice, "replay-twice", Simulator, ""},
		{DuplicateEarly, "duplicate-acked-early", Simulator, ""},
		{ReadUncommitted, "read-uncommitted", Simulator, ""},
		{ReadReleased, "read-after-release", Simulator, ""},
		{MetadataEarly, "metadata-acked-early", Simulator, ""},
		{StaleLimits, "stale-limits", Simulator, ""},
		{TrimEarly, "trim-before-durable", Simulator, ""},
		{ReplyByArrival, "reply-by-arrival", Simulator, ""},
		{BudgetPerShard, "budget-per-shard", Simulator, ""},
		{BudgetByLowerBound, "budget-by-lower-bound", Simulator, ""},
		{CacheChargesBatches, "cache-charges-batches", Simulator, ""},
		{IndexNeverEvicted, "index-never-evicted", Simulator, ""},
		{ReadCacheUnbounded, "read-cache-unbounded", Simulator, ""},
		{ReadCacheReleasesEarly, "read-cache-frees-early", Simulator, ""},
		{ReadIgnoresIndex, "read-ignores-index", Simulator, ""},
		{ImageBeforeShards, "image-before-shards", Simulator, ""},
		{AckBeforeDirect, "ack-before-direct", Simulator, ""},
		{DirectRewrites, "direct-rewrites-block", Simulator, "crash"},
		{ShardsUndrained, "shards-undrained", Simulator, ""},
		{NoSeal, "no-seal", Simulator, ""},
		{LengthTrusted, "length-believed", Simulator, ""},
		{OneSlot, "one-slot", Simulator, ""},
		{CheckpointUnsynced, "checkpoint-unsynced", Simulator, ""},
		{ImageUnsynced, "image-unsynced", Simulator, ""},
		{DirUnsynced, "folder-unsynced", Simulator, ""},
		{ErrorIgnored, "disk-error-ignored", Simulator, ""},
		{FrameErrorIgnored, "frame-error-ignored", Simulator, ""},
		{CompletionByOrder, "completion-by-order", Simulator, ""},
		{StateBeforeAppend, "state-before-append", Simulator, ""},
		{ProducersForgotten, "producers-forgotten", Simulator, ""},
		{ConfigReset, "config-reset", Simulator, ""},
		{CopyIgnored, "copy-ignored", Simulator, "disk-errors"},
		{LostAtRoll, "lost-at-roll", Simulator, "disk-full"},
		{WaitByWall, "wait-by-wall-clock", Simulator, ""},
		{FilesFirst, "files-before-record", Simulator, ""},
		{ChunkUnregistered, "chunk-uncounted", Simulator, ""},
		{RetentionEarly, "retention-early", Simulator, ""},
		{RetentionLate, "retention-late", Simulator, ""},
		{TimestampSkipped, "timestamp-skipped", Simulator, ""},
		{SequenceUnwrapped, "sequence-unwrapped", Simulator, ""},
		{VoteUnsaved, "vote-unsaved", Simulator, ""},
		{MirrorUnwritten, "half-unwritten", Simulator, ""},
		{StaleController, "stale-controller", Simulator, "quorum"},
		{ForwardTwice, "forward-twice", Simulator, "quorum"},
		{WipedLeads, "wiped-leads", Simulator, "quorum"},
		{VoterAddressesOnly, "voter-addresses-only", Simulator, "replicas"},
		{SnapshotSkips, "snapshot-skips", Simulator, "quorum"},
		{ServeBehind, "serve-behind", Simulator, "quorum"},
		{OfflineShardLeads, "offline-shard-leads", Simulator, "disk-loss"},
		{ReplacedShardTrusted, "replaced-shard-trusted", Simulator, "disk-loss"},
		{AddedShardsRehash, "added-shards-rehash", Simulator, "disk-changes"},
		{MovedReplicaTrusted, "moved-replica-trusted", Simulator, "disk-changes"},
		{CordonIgnored, "cordon-ignored", Simulator, "disk-changes"},
		{OnlyCopyDiscarded, "only-copy-discarded", Simulator, "disk-changes"},
		{OfflineBeforeFinalization, "offline-before-finalization", Simulator, "upgrade"},
		{FinalizeIgnoresBrokers, "finalize-ignores-brokers", Simulator, "upgrade"},
		{LevelUnsaved, "level-unsaved", Simulator, "upgrade"},
		{PoolShareIgnored, "pool-share-ignored", Simulator, "growth"},
		{PoolOwnerForgotten, "pool-owner-forgotten", Simulator, "growth"},
		{GrowthSkipsTransactions, "growth-skips-transactions", Simulator, "growth"},
		{ProducersUncopied, "producers-uncopied", Simulator, "replicas"},
		{ActiveProducerExpires, "active-producer-expires", Simulator, "replicas"},
		{SnapshotUntruncated, "snapshot-untruncated", Simulator, "replicas"},
		{SnapshotNotReplayed, "snapshot-not-replayed", Simulator, "replicas"},
		{AckAtHandover, "ack-at-handover", Simulator, "replicas"},
		{TrimUnfollowed, "trim-unfollowed", Simulator, "replicas"},
		{FollowerUncommitted, "follower-uncommitted", Simulator, "replicas"},
		{EpochsSurviveTruncation, "epochs-outlive-cut", Simulator, "replicas"},
		{TxnUnverified, "txn-unverified", Simulator, "transactions"},
		{TxnVerifiedOnce, "txn-verified-once", Simulator, "transactions-clusters"},
		{TxnMarkerUnfenced, "txn-marker-unfenced", Simulator, "transactions-clusters"},
		{TxnStableBeforeCommit, "txn-stable-before-commit", Simulator, "transactions"},
		{TxnReadsUnstable, "txn-reads-unstable", Simulator, "transactions"},
		{TxnDelayedReadUnfiltered, "txn-delayed-read-unfiltered", Simulator, "transactions"},
		{TxnNoLookahead, "txn-no-lookahead", Simulator, "transactions"},
		{TxnAbortedUnsaved, "txn-aborted-unsaved", Simulator, "transactions"},
		{TxnOpenUnsaved, "txn-open-unsaved", Simulator, "transactions"},
		{TxnCompactsUnstable, "txn-compacts-unstable", Simulator, "transactions"},
		{TxnAbortedDisplaces, "txn-aborted-displaces", Simulator, "transactions"},
		{TxnMarkerCompactedEarly, "txn-marker-compacted-early", Simulator, "transactions"},
		{TxnRepeatedMarkerRejected, "txn-repeated-marker-rejected", Simulator, "transactions"},
		{TxnMarkersNotResent, "txn-markers-not-resent", Simulator, "transactions"},
		{TxnEndUnfenced, "txn-end-unfenced", Simulator, "transactions"},
		{TxnEpochOverflows, "txn-epoch-overflows", Simulator, "transactions"},
		{TxnMarkersEarly, "txn-markers-early", Simulator, "transactions-clusters"},
		{TxnOffsetsAppliedEarly, "txn-offsets-applied-early", Simulator, "transactions"},
		{TxnStableUnconfirmed, "txn-stable-unconfirmed", Simulator, "transactions-clusters"},
		{TxnMarkerDropped, "txn-marker-dropped", Simulator, "transactions-clusters"},
		{CredentialNotReplaced, "credential-not-replaced", Simulator, ""},
		{CredentialNotRemoved, "credential-not-removed", Simulator, ""},
		{CredentialNotInSnapshot, "credential-not-in-snapshot", Simulator, ""},
		{ACLNotRemoved, "acl-not-removed", Simulator, ""},
		{ACLRevivedBySnapshot, "acl-revived-by-snapshot", Simulator, ""},
		{ACLNotInSnapshot, "acl-not-in-snapshot", Simulator, ""},
		{ACLCacheStale, "acl-cache-stale", Simulator, ""},
		{ACLDenyIgnored, "acl-deny-ignored", Simulator, ""},
		{QuotaNotInSnapshot, "quota-not-in-snapshot", Simulator, ""},
		{CompactSkipsDirty, "compact-skips-dirty", Simulator, "compaction"},
		{CompactDropsLast, "compact-drops-last", Simulator, "compaction"},
		{CompactRemovesEarly, "compact-removes-early", Simulator, "compaction"},
		{CompactMissesTombstones, "compact-misses-tombstones", Simulator, "compaction-clusters"},
		{ChunkFreedBeforeCheckpoint, "chunk-freed-before-checkpoint", Simulator, "retained"},
		{LiveChunkRecycled, "live-chunk-recycled", Simulator, "retained"},
		{RecycledChunkUnlisted, "recycled-chunk-unlisted", Simulator, "retained"},
		{MoveUnverified, "move-unverified", StoreTests, ""},
		{RereadDiscarded, "reread-discarded", Simulator, ""},
		{UnreadableAsZeros, "unreadable-as-zeros", Simulator, ""},
		{ReuseNeededFrame, "reuse-needed-frame", Simulator, ""},
		{BoundTimerForgotten, "bound-timer-forgotten", Simulator, ""},
		{SilentFollowerStays, "silent-follower-stays", Simulator, "clusters"},
		{TruncatedVotersKept, "truncated-voters-kept", Simulator, "clusters"},
		{LastBatchUninherited, "last-batch-uninherited", Simulator, "clusters"},
		{CodecIgnored, "codec-ignored", Simulator, "policies"},
		{OversizedUnprepared, "oversized-unprepared", Simulator, "policies"},
		{LeaderUnthrottled, "leader-unthrottled", Simulator, "policies-clusters"},
		{FollowerUnthrottled, "follower-unthrottled", Simulator, "policies-clusters"},
		{UncleanUnrequested, "unclean-unrequested", Simulator, "policies-clusters"},
		{GroupSharesAssignment, "group-shares-assignment", Simulator, "groups"},
		{GroupCommitUnfenced, "group-commit-unfenced", Simulator, "groups"},
		{GroupCommitUnwritten, "group-commit-unwritten", Simulator, "groups"},
		{GroupSkipsRevocation, "group-skips-revocation", Simulator, "groups"},
		{GroupIgnoresRelease, "group-ignores-release", Simulator, "groups"},
		{GroupStaticIDUnwritten, "group-static-id-unwritten", Simulator, "groups"},
		{GroupExpiresEarly, "group-expires-early", Simulator, "groups"},
		{StreamsSkipsRevocation, "streams-skips-revocation", Simulator, "streams"},
		{StreamsSharesProcess, "streams-shares-process", Simulator, "streams"},
		{StreamsCommitAnyTask, "streams-commit-any-task", Simulator, "streams"},
		{StreamsStandbyUnloaded, "streams-standby-unloaded", Simulator, "streams"},
		{ShareRespondsEarly, "share-responds-early", Simulator, "share"},
		{ShareSaveUnwritten, "share-save-unwritten", Simulator, "share"},
		{ShareSpansForgotten, "share-spans-forgotten", Simulator, "share"},
		{ShareLockShort, "share-lock-short", Simulator, "share"},
		{ShareLimitIgnored, "share-limit-ignored", Simulator, "share"},
		{ShareLetterDropped, "share-letter-dropped", Simulator, "share"},
		{ShareBackoffUnsaved, "share-backoff-unsaved", Simulator, "share"},
		{ShareBackoffFixed, "share-backoff-fixed", Simulator, "share"},
		{ShareBackoffHoldsWindow, "share-backoff-holds-window", Simulator, "share"},
		{TierTrimsUncommitted, "tier-trims-uncommitted", Simulator, "tier"},
		{TierUploadUnverified, "tier-upload-unverified", Simulator, "tier"},
		{TierUploadsUnstable, "tier-uploads-unstable", Simulator, "tier"},
		{TierAbortedOmitted, "tier-aborted-omitted", Simulator, "tier"},
		{TierReadUnverified, "tier-read-unverified", Simulator, "tier"},
		{TierSweepsUndecided, "tier-sweeps-undecided", Simulator, "tier-clusters"},
		{TierSweepsLaterEpochs, "tier-sweeps-later-epochs", Simulator, "tier-clusters"},
		{TierKeepsOrphans, "tier-keeps-orphans", Simulator, "tier-clusters"},
		{TierCommitUnfenced, "tier-commit-unfenced", Simulator, "tier-clusters"},
		{TierCountsTwice, "tier-counts-twice", Simulator, "tier"},
		{TierDivergenceIgnored, "tier-divergence-ignored", Simulator, "tier-clusters"},
		{TruncateBeforeProven, "cut-before-proven", StoreTests, ""},
		{IndexSurvivesTruncation, "index-outlives-cut", StoreTests, ""},
		{IndexOfUnflushed, "index-of-unflushed", StoreTests, ""},
		{OldGeneration, "old-generation", StoreTests, ""},
		{CheckpointCapturedLate, "image-of-later", StoreTests, ""},
		{PatchUnproven, "patch-unproven", StoreTests, ""},
		{ResetReportedEarly, "copy-unmade", ShardTests, ""},
		{ReadIgnoresMemory, "read-ignores-memory", ShardTests, ""},
		{RaftVoteEarly, "raft-vote-early", RaftTests, "quorum"},
		{RaftEpochInMemory, "raft-epoch-in-memory", RaftTests, "quorum"},
		{RaftLongerLogWins, "raft-longer-log-wins", RaftTests, "quorum"},
		{RaftOlderEpoch, "raft-older-epoch", RaftTests, "quorum"},
		{RaftUnflushed, "raft-unflushed", RaftTests, "quorum"},
		{RaftLostStateAsZero, "raft-amnesia-as-zero", RaftTests, "quorum"},
		{RaftPreVoteWaits, "raft-pre-vote-waits", RaftTests, "quorum"},
		{RaftStaleVote, "raft-stale-vote", RaftTests, "quorum"},
		{RaftLostStateCounts, "raft-amnesiac-counts", RaftTests, "quorum"},
		{RaftFetchUnflushed, "raft-fetch-unflushed", RaftTests, "quorum"},
		{RaftVotersOnCommit, "raft-voters-on-commit", RaftTests, "quorum"},
		{RaftTwoChanges, "raft-two-changes", RaftTests, "quorum"},
		{RaftVotersBeforeEpoch, "raft-voters-before-epoch", RaftTests, "quorum"},
		{RaftRemovedCounts, "raft-removed-counts", RaftTests, "quorum"},
		{RaftWipedVotes, "raft-wiped-votes", RaftTests, "quorum"},
		{RaftSnapshotOffByOne, "raft-snapshot-off-by-one", RaftTests, "quorum"},
		{ReplicaUnflushed, "replica-unflushed", ReplicaTests, "replicas"},
		{ReplicaLeaderUnflushed, "replica-leader-unflushed", ReplicaTests, "replicas"},
		{ReplicaJoiningUncounted, "replica-joining-uncounted", ReplicaTests, "replicas"},
		{ReplicaLeavingUncounted, "replica-leaving-uncounted", ReplicaTests, "replicas"},
		{ReplicaNoMinimum, "replica-no-minimum", ReplicaTests, "replicas"},
		{ReplicaOldReports, "replica-old-reports", ReplicaTests, "replicas"},
		{ReplicaOldIncarnation, "replica-old-life", ReplicaTests, "replicas"},
		{ReplicaDivergingCounts, "replica-diverging-counts", ReplicaTests, "replicas"},
		{ReplicaDivergingWatermark, "replica-diverging-tells", ReplicaTests, "replicas"},
		{ReplicaTruncateToWatermark, "replica-cut-to-watermark", ReplicaTests, "replicas"},
		{ReplicaTruncateTooFar, "replica-cut-too-far", ReplicaTests, "replicas"},
		{ReplicaTruncateByOffset, "replica-cut-by-offset", ReplicaTests, "replicas"},
		{ReplicaLateResponse, "replica-late-answer", ReplicaTests, "replicas"},
		{ReplicaAppendsGap, "replica-appends-gap", ReplicaTests, "replicas"},
		{ReplicaJoinsEarly, "replica-joins-early", ReplicaTests, "replicas"},
		{ReplicaOldGrant, "replica-old-grant", ReplicaTests, "replicas"},
		{ReplicaLatestEarly, "replica-latest-early", ReplicaTests, "replicas"},
		{ReplicaRefusalSettles, "replica-refusal-settles", ReplicaTests, "replicas"},
		{ReplicaResponseSettles, "replica-answer-settles", ReplicaTests, "replicas"},
		{ControllerELRKept, "standing-kept", ReplicaTests, "replicas"},
		{ControllerELRKeptByConfig, "standing-kept-by-config", ReplicaTests, "replicas"},
		{ControllerWipedEligible, "standing-wiped", ReplicaTests, "replicas"},
		{ControllerElectsAny, "standing-outsider", ReplicaTests, "replicas"},
		{ControllerFencedLeads, "standing-fenced-leads", ReplicaTests, "replicas"},
		{ControllerEpochKept, "standing-epoch-kept", ReplicaTests, "replicas"},
		{ControllerStaleMember, "standing-old-member", ReplicaTests, "replicas"},
		{ControllerStaleProposal, "standing-stale-proposal", ReplicaTests, "replicas"},
		{MirrorWritable, "mirror-writable", Simulator, "mirror"},
		{MirrorKeepsProducers, "mirror-keeps-producers", Simulator, "mirror"},
		{MirrorForgetsEpoch, "mirror-forgets-epoch", Simulator, "mirror"},
		{MirrorIgnoresDivergence, "mirror-ignores-divergence", Simulator, "mirror"},
		{MirrorSkipsDeleted, "mirror-skips-deleted", Simulator, "mirror"},
		{MirrorMissesTombstones, "mirror-misses-tombstones", Simulator, "mirror"},
		{MirrorOffsetsUnclamped, "mirror-offsets-unclamped", Simulator, "mirror"},
		{MirrorRewindsLocal, "mirror-rewinds-local", Simulator, "mirror"},
		{MirrorPromotesEarly, "mirror-promotes-early", Simulator, "mirror"},
		{MirrorLeavesOpen, "mirror-leaves-open", Simulator, "mirror"},
		{MirrorIgnoresCommits, "mirror-ignores-commits", Simulator, "mirror"},
		{MirrorSkipsMarkers, "mirror-skips-markers", Simulator, "mirror"},
		{FailbackKeepsTail, "failback-keeps-tail", Simulator, "mirror"},
		{FailbackTrustsOffsets, "failback-trusts-offsets", Simulator, "mirror"},
		{FailbackLeavesOpen, "failback-leaves-open", Simulator, "mirror"},
		{FailbackKeepsOffsets, "failback-keeps-offsets", Simulator, "mirror"},
		{BackupMarkersUnstamped, "backup-markers-unstamped", Simulator, "backup"},
		{BackupSkipsMarkerWait, "backup-skips-marker-wait", BackupTests, "backup"},
		{BackupKeepsLateCommits, "backup-keeps-late-commits", Simulator, "backup"},
		{BackupIgnoresInput, "backup-ignores-input", Simulator, "backup"},
		{BackupIgnoresCompaction, "backup-ignores-compaction", BackupTests, "backup"},
		{BackupMissesTombstones, "backup-misses-tombstones", Simulator, "backup"},
		{ACLOffsetDeleteReads, "acl-offset-delete-reads", Simulator, "erratic"},
		{GroupCommitPredatesOwner, "group-commit-predates-owner", Simulator, "erratic"},
		{GroupLateTxnOverwrites, "group-late-txn-overwrites", Simulator, "erratic"},
		{ShareExpiryUnsaved, "share-expiry-unsaved", Simulator, "share"},
		{GroupListIgnoresStates, "group-list-ignores-states", Simulator, "erratic"},
		{TxnInitIgnoresEpoch, "txn-init-ignores-epoch", Simulator, "erratic"},
		{TxnIDExpiresEarly, "txn-id-expires-early", Simulator, "erratic"},
		{ShareAcksAnyLock, "share-acks-any-lock", Simulator, "erratic"},
		{CompactPurgesEarly, "compact-purges-early", Simulator, "compaction"},
		{TrashGetsNoMarkers, "trash-gets-no-markers", Simulator, "trash"},
		{TrashLosesOffsets, "trash-loses-offsets", Simulator, "trash"},
		{TrashKeepsRetention, "trash-keeps-retention", Simulator, "trash"},
		{ProtectionIgnored, "protection-ignored", Simulator, "trash"},
		{HealIgnoresTimeout, "heal-ignores-timeout", Simulator, "healing"},
		{HealIgnoresRacks, "heal-ignores-racks", Simulator, "healing"},
		{HealIgnoresSpace, "heal-ignores-space", Simulator, "healing"},
		{HealIgnoresMassLoss, "heal-ignores-mass-loss", Simulator, "healing"},
		{HealIgnoresMaintenance, "heal-ignores-maintenance", Simulator, "healing"},
		{HealDropsSourceEarly, "heal-drops-source-early", Simulator, "healing"},
		{HealKeepsLostTarget, "heal-keeps-lost-target", Simulator, "healing"},
		{HealKeepsLostVoter, "heal-keeps-lost-voter", Simulator, "healing"},
		{SlowLeaderReturns, "slow-leader-returns", Simulator, "healing"},
		{SlowFollowerNeverCounts, "slow-follower-never-counts", Simulator, "healing"},
		{AnnouncementIsContact, "announcement-is-contact", Simulator, "mixed"},
		{BrokenLinksIgnored, "broken-links-ignored", ProgressTests, "replicas"},
		{RebalanceIgnoresLinks, "rebalance-ignores-links", ProgressTests, "replicas"},
		{CutOffLeaderWaits, "cut-off-leader-waits", ProgressTests, "replicas"},
		{StaleBrokerKeepsClients, "stale-broker-keeps-clients", Simulator, "mixed"},
		{HungDiskKeepsIdle, "hung-disk-keeps-idle", Simulator, "mixed"},
		{SlowUploadKept, "slow-upload-kept", Simulator, "mixed"},
		{SlowReaderKept, "slow-reader-kept", Simulator, "mixed"},
		{LongPollKept, "long-poll-kept", Simulator, "mixed"},
		{VariantInline, "inline-only", NoDetector, ""},
		{VariantSmallGroups, "small-groups", NoDetector, ""},
		{VariantCheckpointOften, "checkpoint-often", NoDetector, ""},
		{VariantSealAtOnce, "seal-at-once", NoDetector, ""},
		{VariantLastLeads, "last-leads", NoDetector, "replicas"},
		{VariantSmallResponses, "small-answers", NoDetector, "replicas"},
		{VariantJoinsLate, "joins-late", NoDetector, "replicas"},
		{VariantRestartUnseen, "restart-unseen", NoDetector, "replicas"},
	}
}
