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
