package probe

// Optional maps each probe that a long cluster sweep may miss to the reason.
var Optional = map[string]string{
	"check/halt-cleared-by-power-loss":       "rare; the witness of a plan in sim/regress",
	"world/final-read-awaits-damaged-leader": "rare; the witness of a plan in sim/regress",
	"world/final-read-awaits-comparison":     "rare; the witness of a plan in sim/regress",
	"world/only-durable-slot-spared":         "rare; the witness of a plan in sim/regress",
	"world/slot-of-hidden-store-spared":      "rare; the witness of a plan in sim/regress",
	"world/pause-outlasts-catch-up":          "rare; the witness of a plan in sim/regress",
	"world/bad-disk-replaced-late":           "rare; the witness of a plan in sim/regress",
	"world/bad-disk-replaced-early":          "rare; the witness of a plan in sim/regress",
	"check/offset-in-doubt-moved":            "rare; the witness of a plan in sim/regress",
	"check/group-log-truncated":              "needs damage that erases every later write of the journal",
	"world/only-voting-broker-lost":          "rare; the witness of a plan in sim/regress",
	"mirroring/failback-rounds-are-slow":     "rare; the witness of a plan in sim/regress",
	"check/stall-briefly-interrupted":        "rare; the witness of a plan in sim/regress",
	"mirroring/transaction-dropped":          "rare; the witness of a plan in sim/regress",
	"check/old-coordinator-writes":           "rare; the witness of a plan in sim/regress",
	"world/drift-moved-a-timer":              "the witness of a plan in sim/regress",
	"check/future-replica-has-files":         "rare; see TestReadLogFiles_OmitsAFutureReplica",
	"check/reset-may-be-undone":              "rare; the witness of a plan in sim/regress",
	"store/write-check-postponed":            "rare; the witness of a plan in sim/regress",
	"store/copied-segment-kept":              "rare; the witness of a plan in sim/regress",
	"store/segment-not-extended":             "rare; see TestOpen_SurvivesATornWriteAfterTheLossOfAPrefix",
	"controller/running-leader-awaited":      "rare; the witness of a plan in sim/regress",
	"check/partition-never-used":             "rare; the witness of a plan in sim/regress",
	"operator/election-overtaken":            "rare; see TestChecker_ExcusesOnlyAnElectionThatACommitCanHide",
	"shard/compaction-yields":                "rare; see TestCleaner_FullDiskTakesTurnsWithWrites",
	"flow/saving-ended":                      "rare; the witness of a plan in sim/regress",
	"check/assigned-before-topic":            "needs a consumer group; the witness of a plan in sim/regress",
	"check/displaced-batch-forgotten":        "rare; see TestStoreTrial_TruncatedBatchesDisplaceDeletedOnes",
	"check/divergence-awaits-manifest":       "rare; the witness of a plan in sim/regress",
	"check/fetch-starved":                    "needs clients that hold all response memory of a shard for a second",
	"check/producer-page-awaited":            "rare; the witness of a plan in sim/regress",
	"world/leader-lacks-producer-page":       "rare; the witness of a plan in sim/regress",
	"world/retained-corruption-awaited":      "rare; the witness of a plan in sim/regress",
	"world/volatile-proof-ignored":           "rare; the witness of a plan in sim/regress",
	"shard/follower-read-overtaken":          "rare; the witness of a plan in sim/regress",
	"shard/produce-timed-out-for-space":      "rare; the witness of a plan in sim/regress",
	"check/leader-starts-inside-a-batch":     "rare; the witness of a plan in sim/regress",
	"check/damage-ended-by-kill":             "rare; only if a recheck finds a damaged segment whole",
	"metalog/fetch-deposes-leader":           "rare; see TestRaft_RemovedNodeInAHigherEpochCatchesUp",
	"operator/backup-id-reused":              "rare; the witness of a plan in sim/regress",
	"check/fetch-under-fast-clock":           "rare; the witness of a plan in sim/regress",
	"world/only-copy-damaged":                "needs a bad disk under an internal topic whose followers lag",
	"broker/hung-controller-resigns":         "rare; see TestCluster_AControllerWithAHungDiskResigns",
	"tier/upload-awaits-repair":              "rare; see TestUpload_WaitsForTheRepairOfItsSegment",
	"world/damaged-shard-retried":            "rare; the witness of a plan in sim/regress",
	"world/slow-catch-up":                    "rare; the witness of a plan in sim/regress",

	"journal/full": "needs control entries alone to fill the reserve while the ring cannot grow and " +
		"no checkpoint completes; see TestJournal_FullRing",
	"store/spares-released":    "needs a full disk soon after a trim; see TestReuse_FullDiskFreesSpares",
	"metalog/snapshot-invalid": "the sender verifies checksums first; FuzzRecords covers invalid snapshots",
	"metalog/records-invalid": "a response that does not continue the log is stale and is dropped before its " +
		"records are examined; see TestLog_AppendsOnlyValidContiguousBatches",
	"router/session-pipelined": "simulated clients send one fetch at a time; see TestSession_PipelinedFetches",
	"shard/replica-stopped":    "must never happen: a follower stops only if its leader lacks committed records",
	"shard/range-mismatch":     "must never happen: two replicas differ at committed offsets",
	"shard/producers-rebuilding": "needs a follower to become leader and receive a batch before it has rebuilt its " +
		"producer state after a truncation",
	"shard/unclean-truncation": "needs the last in-sync replica to lose its disk while a follower with records is " +
		"down; see TestUncleanElection_FollowerDiscardsCommittedRecords",
	"store/index-misled": "needs an index entry without a running checksum, which only older builds wrote; " +
		"see TestIndex_WrongLegacyEntriesFallBackToScan",
	"store/staged-copy-corrupt": "no damage is injected during resharding; see TestReshard_OneStagedCopyIsEnough",

	"shard/join-wait-expired": "needs seconds of steady writes to a partition with a distant follower outside the " +
		"ISR; see TestJoinWait_EndsWhileTheControllerIsSilent",
	"shard/mirror-awaits-bulk-limit": "needs a mirror that copies more than a set bandwidth allows; " +
		"see TestProduceQueue_DropsTheRequestsOfAClosedConnection",
	"router/stalled-lookup-abandoned": "simulated consumers give up within 3 s; see " +
		"TestStalledReads_EndWhenTheLeadershipMoves",

	"fencing/share-leader-epoch": "needs a replaced leader to load a share partition after its successor has",

	"shard/marker-lookahead":        needsTransactions,
	"shard/producer-page-inherited": needsTransactions,
	"shard/txn-verified-again":      needsTransactions,
	"shard/txn-still-pending":       needsTransactions,
	"shard/txn-in-doubt":            "needs the profile transactions-unclean",
	"shard/orphan-ended":            "needs the profile transactions-unclean",

	"check/future-timestamp-deleted": needsTiering,

	"shard/log-restarted-at-tier":    needsTiering,
	"shard/mirror-probe-remote":      needsTiering,
	"shard/read-overtaken":           needsTiering,
	"shard/remote-lookup":            needsTiering,
	"shard/remote-lookup-restarted":  needsTiering,
	"router/fetch-watches-again":     needsTiering,
	"shard/remote-read":              needsTiering,
	"shard/remote-read-waits":        needsTiering,
	"tier/cache-full":                needsTiering,
	"tier/disabled":                  needsTiering,
	"tier/empty-manifest-unreadable": needsTiering,
	"tier/evicted":                   needsTiering,
	"tier/manifest-loaded":           needsTiering,
	"tier/manifest-unloaded":         needsTiering,
	"tier/object-corrupt":            needsTiering,
	"tier/objects-deleted":           needsTiering,
	"tier/prefix-claimed":            needsTiering,
	"tier/producers-loaded":          needsTiering,
	"tier/request-retried":           needsTiering,
	"tier/topic-purged":              needsTiering,
	"tier/upload-abandoned":          needsTiering,
	"tier/upload-awaits-owner":       needsTiering,
	"tier/upload-incomplete":         needsTiering,
	"tier/uploaded":                  needsTiering,
	"world/object-corrupted":         needsTiering,
	"world/object-delayed":           needsTiering,
	"world/object-late":              needsTiering,
	"world/object-lost":              needsTiering,

	"check/large-broker-failed-over":     needsLarge,
	"check/large-broker-restarted":       needsLarge,
	"check/large-controller-failed-over": needsLarge,
	"check/large-failover-balanced":      needsLarge,
	"check/large-idle-measured":          needsLarge,
	"check/large-rack-failed-over":       needsLarge,

	"mirroring/failed-back":        needsMirror,
	"mirroring/failback-changed":   needsMirror,
	"mirroring/failback-fenced":    needsMirror,
	"mirroring/failback-refused":   needsMirror,
	"shard/failback-reset":         needsMirror,
	"shard/failback-truncated":     needsMirror,
	"mirroring/forced":             needsMirror,
	"mirroring/late-commits":       needsMirror,
	"mirroring/overtaken":          needsMirror,
	"mirroring/promoted":           needsMirror,
	"mirroring/records-compared":   needsMirror,
	"mirroring/recreated":          needsMirror,
	"mirroring/tombstones-expired": needsMirror,
	"mirroring/truncated":          needsMirror,

	"shard/compacted":              needsCompaction,
	"shard/compaction-failed":      needsCompaction,
	"shard/compaction-interrupted": needsCompaction,
	"shard/compaction-rolled":      needsCompaction,
	"shard/filler-shortened":       needsCompaction,
	"shard/tombstones-missed":      needsCompaction,
	"store/compaction-inherited":   needsCompaction,
	"store/read-restarted":         needsCompaction,
	"store/segments-replaced":      needsCompaction,

	"lifetime/retention":               needsDays,
	"lifetime/segment":                 needsDays,
	"lifetime/tombstone":               needsDays,
	"lifetime/scrub-period":            needsDays,
	"lifetime/trash":                   needsDays,
	"lifetime/retained-chunks":         needsDays,
	"lifetime/erasure":                 needsDays,
	"lifetime/broker-returned-in-time": needsDays,
	"lifetime/broker-replaced":         needsDays,
	"check/offset-beyond-32-bits":      needsDays,
	"check/growth-ended":               needsDays,
	"check/growth-undone":              needsDays,
}

const needsTransactions = "needs the clients and limits of the profile transactions-clusters"

const needsTiering = "needs a tiered topic; the profile tier-clusters reaches it"

const needsCompaction = "needs a compacted topic; the profile compaction-clusters reaches it"

const needsMirror = "needs a second cluster; the profile mirror reaches it"

const needsLarge = "needs the profile large"

const needsDays = "needs the profile aged"
