package event

// Compaction describes what compaction has done to one replica's log. Each field is an exclusive upper bound on
// offsets, and all are 0 for a log that was never compacted. On a follower that is still copying a compacted log, they
// can exceed the log end offset.
type Compaction struct {
	Purged    int64 // tombstones below this offset may have been removed
	Clean     int64 // records below this offset have displaced all earlier records with the same key
	Rewritten int64 // batches below this offset may differ from those that were appended
}

// CompactionPolicy holds the topic configs that control compaction.
type CompactionPolicy struct {
	MinLagMs          int64 // min.compaction.lag.ms
	MaxLagMs          int64 // max.compaction.lag.ms
	DeleteRetentionMs int64 // delete.retention.ms
	MinDirtyPermille  int64 // min.cleanable.dirty.ratio, in thousandths
}

// The topics in which the coordinators keep their state.
const (
	OffsetsTopic      = "__consumer_offsets"
	TransactionsTopic = "__transaction_state"
)

// ErasureKey is the key of a tombstone in a coordinator's topic. It says that a user has deleted some of the earlier
// records, so the compaction that reaches it must give their copies a deadline. It has the record type 20003 and an
// empty ID. Kafka does not define that type, so the coordinators and the tools that read their topics skip it.
const ErasureKey = "\x4e\x23\x00\x00"
