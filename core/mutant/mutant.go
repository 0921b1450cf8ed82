// Package mutant names the bugs that mutation tests can enable.
package mutant

// ID names a bug that a build with the tag canary can be told to have, one at a time: the measure of whether the
// simulator would have found it. Without the tag Enabled is the constant false and the compiler drops the branch.
type ID uint8

// The bugs. Each is enabled where the law that it breaks is kept.
const (
	None               ID = iota
	AckBeforeFlush        // produce is acknowledged when its frame is submitted, not when it is durable
	AckOutOfOrder         // frame N+1 counts as durable although frame N is still in flight
	ReuseEarly            // journal space is reused before the checkpoint that frees it is durable
	TornTailAccepted      // recovery takes a frame at or above D whose payload does not match its checksum
	CutBelowDurable       // a bad frame below D is cut like a torn tail
	TornFrameReturns      // recovery goes on in the old incarnation, so frames behind a cut can chain again
	CountVolatile         // recovered bytes count as durable before recovery made them so (WAL10)
	RewriteUnjournaled    // a partial segment block is rewritten although the journal lost its prefix (WAL4)
	DedupWindow           // the idempotence window remembers four batches, not five
	ReplayTwice           // recovery applies a frame again that its checkpoint already covers (WAL9)
	DuplicateEarly        // a repeated batch is acknowledged before its original is durable
	ReadUncommitted       // a fetch shows what is appended, not what is committed
	ReadReleased          // memory is released while a reply shows its bytes
	MetadataEarly         // topics, partitions and configurations are acknowledged before they are committed
	StaleLimits           // a leader keeps the limits of a topic until its epoch changes
	TrimEarly             // a log start counts, and files below it go, before its record is durable (WAL8)
	ReplyByArrival        // a front answers a fetch in the order in which the shards did, not in the request's
	BudgetPerShard        // each shard may fill a fetch's whole byte budget, not all of them together
	ImageBeforeShards     // fronts are shown an image, and clients answered, before the shards were told
	AckBeforeDirect       // a frame counts although a direct write that it refers to is in flight
	DirectRewrites        // a direct write begins in a block that is partially in the file, and journals nothing of it
	ShardsUndrained       // another number of shards is made of old checkpoints, without what the old journals hold
	NoSeal                // an idle journal writes no seal, so its last frames stay above every D (WAL2)
	LengthBelieved        // recovery takes for written what a segment is long enough for (WAL5)
	OneSlot               // the hard state is saved to one slot, always the same (WAL7)
	CheckpointUnsynced    // a checkpoint is made before what it speaks of is synced (WAL6)
	ImageUnsynced         // a checkpoint's own file is written and not synced
	DirUnsynced           // a segment's file is synced, and its entry in the folder is not
	ErrorIgnored          // an operation of the store that the disk failed counts as done
	FrameErrorIgnored     // a frame counts as durable although the disk failed its write
	CompletionByOrder     // a completion counts for the oldest frame in flight, not for its own
	StateBeforeAppend     // the idempotence table has a batch that still waits for room
	ProducersForgotten    // the idempotence table is not told of the batches that recovery replays
	ConfigReset           // a change of one configuration takes back the others of its topic
	CopyIgnored           // what a rotten frame held is not looked up in the copy of its directory (WAL3)
	LostAtRoll            // what a full file system refused of a segment is given up once its log has rolled
	WaitByWall            // requests wait by the wall clock, which may jump
	FilesFirst            // segments that a log start gives up lose their files before its record is durable (WAL8)
	ChunkUncounted        // a chunk of the journal takes frames before the hard state knows of it
	HalfUnwritten         // a checkpoint's file has its image once, and nothing in its second half

	// Bugs of clusters: the profile "quorum" hunts them.
	StaleController // who leads again takes for committed what it wrote in its last epoch, though others wrote there meanwhile
	ForwardTwice    // a request whose answer was lost is handed to the active controller again
	WipedLeads      // a broker that lost its directory leads again what it had
	SnapshotSkips   // an image that was read from a snapshot goes on one record too late
	ServeBehind     // a broker serves before it knows what was committed while it was away

	// Bugs of replicas: the profile "replicas" hunts them. Most others are found by the walks of core/replica, below.
	ProducersUncopied   // a follower keeps no idempotence state, and leads without
	AckAtHandover       // who waits for a record to be committed is told that it is when the partition gets another leader
	TrimUnfollowed      // a log start is acknowledged before the followers have it
	FollowerUncommitted // a follower shows consumers near it what it has, not what it knows to be committed
	EpochsOutliveCut    // a truncation leaves the leader epochs of what it cuts off

	Count

	// CutBeforeProven: bytes that direct entries refer to are destroyed before a frame proves that these were durable. It is
	// for the crash tests of core/store: without truncations, a simulated broker destroys bytes too seldom for a hunt.
	CutBeforeProven
	// IndexOutlivesCut: a truncation leaves the index file of a segment that goes on with other batches. For these tests too.
	IndexOutlivesCut
	// IndexOfUnflushed: an index file speaks of batches that a power cut may take, and others come in their place. Likewise.
	IndexOfUnflushed
	// OldGeneration: a read that was under way when its log was truncated shows what it read. Likewise.
	OldGeneration
	// ImageOfLater: a checkpoint's image has partitions as they are when their turn comes, not as they were when it was begun.
	// Likewise.
	ImageOfLater
	// PatchUnproven: a segment is mended with batches that are not those that it had. Likewise: replicas have the same.
	PatchUnproven

	// CopyUnmade: a follower reports a log that it has begun anew before it is durable that it has. It is for a test of core/shard: a power cut has
	// to come just then, and somebody to lead who was in sync by that report.
	CopyUnmade

	// Bugs of core/raft, for its own walks. Clusters of the simulator die of some of them too: profile quorum.
	RaftVoteEarly      // an answer leaves before the vote that it tells of is durable
	RaftEpochInMemory  // a candidate saves neither its epoch nor the vote for itself
	RaftLongerLogWins  // votes compare the length of logs, not the epoch of their last records first
	RaftOlderEpoch     // records of older epochs are committed by counting their copies (Raft, figure 8)
	RaftUnflushed      // the leader counts what it has written, not what it has flushed
	RaftAmnesiaAsZero  // a hard state that cannot be read is taken for that of a new voter
	RaftPreVoteWaits   // who is asked for a pre-vote waits longer before it stands itself
	RaftStaleVote      // a vote of an older epoch counts in this one
	RaftAmnesiacCounts // a voter that lost its hard state counts for the high watermark
	RaftFetchUnflushed // a follower asks for more before what it has is flushed, and is counted for it

	RaftVotersOnCommit    // new voters are in effect when their record is committed, not when it is in the log
	RaftTwoChanges        // the voters change again before the last change is committed
	RaftVotersBeforeEpoch // a new leader changes the voters before it has committed a record of its epoch
	RaftRemovedCounts     // a leader that removed itself counts itself
	RaftWipedVotes        // a voter with a new disk votes when the old one is asked
	RaftSnapshotOffByOne  // who lacks one record below the leader's log gets what follows it, not the snapshot

	// Bugs of core/replica, for its walks with the real controller.
	ReplicaUnflushed        // a leader counts what a follower has appended, not what it has flushed
	ReplicaLeaderUnflushed  // a leader counts what it has appended itself
	ReplicaJoiningUncounted // who is proposed to join the in-sync set does not count before that is committed
	ReplicaLeavingUncounted // who is proposed to leave it does not count any more
	ReplicaNoMinimum        // records are committed although fewer than min.insync.replicas are in sync
	ReplicaOldReports       // what followers reported in one leader epoch counts in the next one
	ReplicaOldIncarnation   // what a follower reported before it restarted counts for who it is now
	ReplicaDivergingCounts  // a report counts although the follower's log is another one
	ReplicaDivergingTells   // a follower believes the high watermark that comes with the order to cut its log
	ReplicaCutToWatermark   // a follower cuts its log at the high watermark that it knows (KIP-101)
	ReplicaCutTooFar        // a follower cuts off one record more than it has to
	ReplicaCutByOffset      // a follower cuts where the leader's epoch ends, also if it does not have that epoch (KIP-279)
	ReplicaLateResponse     // an answer to another log counts, if that was as long as this one
	ReplicaAppendsGap       // a follower appends what does not follow the end of its log
	ReplicaJoinsEarly       // who joins the in-sync set need not have everything from before the epoch
	ReplicaOldGrant         // a broker that restarted leads on in an epoch of before
	ReplicaLatestEarly      // a new leader tells the latest offset before it knows what is committed (KIP-207)
	ReplicaRefusalSettles   // a refused in-sync set is not committed as a refusal, and its leader gives it up at once
	ReplicaResponseSettles  // a leader goes by the in-sync set that it proposed when it is answered, not when it hears of the commit

	// Bugs of core/controller that the same walks find.
	StandingKept          // the eligible leaders stay so when enough replicas are in sync again
	StandingKeptByConfig  // they stay so when a change of min.insync.replicas makes those in sync enough
	StandingWiped         // who lost its disk stays an eligible leader
	StandingOutsider      // whoever is up is elected
	StandingFencedLeads   // a broker that is taken for lost goes on leading
	StandingEpochKept     // a leader that restarts gets no epoch of its own
	StandingOldMember     // who restarted joins the in-sync set as the one that its leader saw (KIP-903)
	StandingStaleProposal // an in-sync set is accepted although another one was committed since it was proposed
)

// Variants are no bugs: the broker does something in another way that is as right. A judge that objects gives a false alarm.
const (
	VariantInline          ID = iota + 200 // no batch goes straight to its segment
	VariantSmallGroups                     // a flush group has a few entries only, and more frames go round
	VariantCheckpointOften                 // a checkpoint begins whenever there is something for it
	VariantSealAtOnce                      // a frame is sealed without a wait for others
	VariantLastLeads                       // of those who may lead a partition, the last one is elected
	VariantSmallResponses                  // a leader answers a follower with one batch of each partition
	VariantJoinsLate                       // a follower is proposed to join the in-sync set when it has everything, not when it nearly has
	VariantRestartUnseen                   // followers do not look whether their leader has restarted in its epoch: it does not lead on in it
	VariantEnd
)

// Right reports whether c is a variant.
func (c ID) Right() bool { return c >= VariantInline && c < VariantEnd }

// String is the name by which a canary is chosen on the command line.
func (c ID) String() string {
	names := [...]string{
		None:               "none",
		AckBeforeFlush:     "ack-before-flush",
		AckOutOfOrder:      "ack-out-of-order",
		ReuseEarly:         "reuse-before-checkpoint",
		TornTailAccepted:   "torn-tail-accepted",
		CutBelowDurable:    "cut-below-durable",
		TornFrameReturns:   "torn-frame-returns",
		CountVolatile:      "count-volatile",
		RewriteUnjournaled: "rewrite-unjournaled",
		DedupWindow:        "dedup-window",
		ReplayTwice:        "replay-twice",
		DuplicateEarly:     "duplicate-acked-early",
		ReadUncommitted:    "read-uncommitted",
		ReadReleased:       "read-after-release",
		MetadataEarly:      "metadata-acked-early",
		StaleLimits:        "stale-limits",
		TrimEarly:          "trim-before-durable",
		ReplyByArrival:     "reply-by-arrival",
		BudgetPerShard:     "budget-per-shard",
		ImageBeforeShards:  "image-before-shards",
		AckBeforeDirect:    "ack-before-direct",
		DirectRewrites:     "direct-rewrites-block",
		ShardsUndrained:    "shards-undrained",
		NoSeal:             "no-seal",
		LengthBelieved:     "length-believed",
		OneSlot:            "one-slot",
		CheckpointUnsynced: "checkpoint-unsynced",
		ImageUnsynced:      "image-unsynced",
		DirUnsynced:        "folder-unsynced",
		ErrorIgnored:       "disk-error-ignored",
		FrameErrorIgnored:  "frame-error-ignored",
		CompletionByOrder:  "completion-by-order",
		StateBeforeAppend:  "state-before-append",
		ProducersForgotten: "producers-forgotten",
		ConfigReset:        "config-reset",
		CopyIgnored:        "copy-ignored",
		LostAtRoll:         "lost-at-roll",
		WaitByWall:         "wait-by-wall-clock",
		FilesFirst:         "files-before-record",
		ChunkUncounted:     "chunk-uncounted",
		StaleController:    "stale-controller", ForwardTwice: "forward-twice", WipedLeads: "wiped-leads",
		SnapshotSkips: "snapshot-skips", ServeBehind: "serve-behind",
		ProducersUncopied: "producers-uncopied", AckAtHandover: "ack-at-handover", TrimUnfollowed: "trim-unfollowed",
		FollowerUncommitted: "follower-uncommitted",
		CopyUnmade:          "copy-unmade", EpochsOutliveCut: "epochs-outlive-cut",
		HalfUnwritten:      "half-unwritten",
		PatchUnproven:      "patch-unproven",
		CutBeforeProven:    "cut-before-proven",
		IndexOutlivesCut:   "index-outlives-cut",
		IndexOfUnflushed:   "index-of-unflushed",
		OldGeneration:      "old-generation",
		ImageOfLater:       "image-of-later",
		RaftVoteEarly:      "raft-vote-early",
		RaftEpochInMemory:  "raft-epoch-in-memory",
		RaftLongerLogWins:  "raft-longer-log-wins",
		RaftOlderEpoch:     "raft-older-epoch",
		RaftUnflushed:      "raft-unflushed",
		RaftAmnesiaAsZero:  "raft-amnesia-as-zero",
		RaftPreVoteWaits:   "raft-pre-vote-waits",
		RaftStaleVote:      "raft-stale-vote",
		RaftAmnesiacCounts: "raft-amnesiac-counts",

		RaftVotersOnCommit:    "raft-voters-on-commit",
		RaftTwoChanges:        "raft-two-changes",
		RaftVotersBeforeEpoch: "raft-voters-before-epoch",
		RaftRemovedCounts:     "raft-removed-counts",
		RaftWipedVotes:        "raft-wiped-votes",
		RaftFetchUnflushed:    "raft-fetch-unflushed",
		RaftSnapshotOffByOne:  "raft-snapshot-off-by-one",

		ReplicaUnflushed: "replica-unflushed", ReplicaLeaderUnflushed: "replica-leader-unflushed",
		ReplicaJoiningUncounted: "replica-joining-uncounted", ReplicaLeavingUncounted: "replica-leaving-uncounted",
		ReplicaNoMinimum: "replica-no-minimum", ReplicaOldReports: "replica-old-reports", ReplicaOldIncarnation: "replica-old-life",
		ReplicaDivergingCounts: "replica-diverging-counts", ReplicaDivergingTells: "replica-diverging-tells",
		ReplicaCutToWatermark: "replica-cut-to-watermark", ReplicaCutTooFar: "replica-cut-too-far",
		ReplicaCutByOffset: "replica-cut-by-offset", ReplicaLateResponse: "replica-late-answer",
		ReplicaAppendsGap: "replica-appends-gap", ReplicaJoinsEarly: "replica-joins-early",
		ReplicaOldGrant: "replica-old-grant", ReplicaLatestEarly: "replica-latest-early",
		ReplicaRefusalSettles: "replica-refusal-settles", ReplicaResponseSettles: "replica-answer-settles",

		StandingKept: "standing-kept", StandingKeptByConfig: "standing-kept-by-config", StandingWiped: "standing-wiped",
		StandingOutsider: "standing-outsider", StandingFencedLeads: "standing-fenced-leads",
		StandingEpochKept: "standing-epoch-kept", StandingOldMember: "standing-old-member",
		StandingStaleProposal: "standing-stale-proposal",

		VariantInline:          "inline-only",
		VariantSmallGroups:     "small-groups",
		VariantCheckpointOften: "checkpoint-often",
		VariantSealAtOnce:      "seal-at-once",
		VariantLastLeads:       "last-leads", VariantSmallResponses: "small-answers", VariantJoinsLate: "joins-late",
		VariantRestartUnseen: "restart-unseen",
	}
	if int(c) < len(names) && names[c] != "" {
		return names[c]
	}
	return "none"
}
