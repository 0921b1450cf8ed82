package probe

// Explained are probes that may be cold in a long sweep of clusters, each with the reason. It is looked up only.
var Explained = map[string]string{
	"journal/full": "control entries alone would have to fill the reserve while the ring cannot grow and no checkpoint ends: " +
		"TestJournal_FullRing",
	"metalog/snapshot-unfit":     "a snapshot is read by its sums before it is sent: FuzzRecords sends others",
	"metalog/unfit-records":      "an answer that is no continuation is too late, and dropped before anybody looks at its records: TestLog_TakesOnlyWhatContinuesIt",
	"shard/replica-stopped":      "a follower stops where its leader lacks what is committed: no run may reach it",
	"shard/range-unlike":         "it says that two replicas differ where both are committed: no run may reach it",
	"shard/producers-rebuilding": "a follower would have to be elected, and get a batch, before it has read its producers from the log that it has just cut",
	"shard/records-given-up":     "the last one in sync has to lose its disk while a follower with records is away: TestSurrender_AFollowerGivesUpWhatItHad",
	"store/index-misled": "a mark misleads where its running sum is not known, and only segments of earlier builds have such marks: " +
		"TestIndex_MarksWithoutSumsMayMislead",
	"store/staged-copy-rotten": "nothing is damaged while the number of shards changes: TestMove_OneStagedCopyIsEnough",
}
