package format

import "github.com/highwater-log/highwater/core/event"

// Version is the current on-disk format version. Each version added:
//
//	2   direct journal entries
//	3   direct entries with several batches
//	4   running checksums in checkpoints and indexes
//	5   mirrored checkpoint files, and bootstrap voters in the hard state
//	6   journal entries with inherited derived state
//	7   compacted segments
//	8   transactions in producer state, which replicas inherit in pages
const Version = 8

// Newest is the newest version that Unwrap accepts. Each one above Version stands for a feature level above 1.
const Newest = Version + uint32(event.MaxLevel-event.Level1)

// FloorBlock rounds a byte position down to a block boundary.
func FloorBlock(n int64) int64 { return n &^ (event.BlockSize - 1) }

// CeilBlock rounds a byte position up to a block boundary.
func CeilBlock(n int64) int64 { return FloorBlock(n + event.BlockSize - 1) }
