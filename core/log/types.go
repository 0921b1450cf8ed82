package log

// EpochEntry is an entry in the leader epoch cache: the first record of Epoch is, or will be, at offset Start.
type EpochEntry struct {
	Epoch int32
	Start int64
}

// Segment describes one segment file, which holds offsets [Base, End). A log has at least one segment. All but the
// last are sealed and take no appends.
type Segment struct {
	Base         int64
	End          int64
	Size         int64    // bytes of batches
	MaxTimestamp int64    // largest record timestamp, or -1
	First        int64    // largest timestamp in the first batch, or -1
	Sum          uint64   // running checksum of all batches; 0 if unknown
	idle         idleTime // the age of a segment whose timestamps are missing or in the future
	Index        Index
	// Revision is part of the file name. It is 0 unless compaction wrote the segment.
	Revision uint32
}

// Settings controls segment rolling and index density. With the zero value, a log has one segment and indexes every
// batch. No field may be negative.
//
// Stable API: only SegmentBytes, SegmentMs and IndexInterval. The rest may change in any release.
type Settings struct {
	SegmentBytes  int64 // roll before a segment would exceed this size; 0 means unlimited
	SegmentMs     int64 // roll before its timestamps would span more milliseconds; 0 means unlimited
	IndexInterval int64 // minimum bytes between index entries
	EarlyRolls    int64 // small segments that timestamps may roll ahead of the broker's clock; 0 means unlimited
}
