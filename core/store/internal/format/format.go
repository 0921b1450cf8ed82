package format

import "github.com/highwater-log/highwater/core/event"

// Format versions of envelopes.
const (
	// Version is the one that is written. The hard state of a metadata store adds one for each feature level above
	// event.BaseLevel.
	Version = 11
	// Oldest is the oldest that Unwrap accepts. The payloads of Oldest to Version have the same layout.
	Oldest = 8
	// Newest is the newest that Unwrap accepts, apart from that of event.TestLevel.
	Newest = Version + uint32(event.MaxLevel-event.BaseLevel)

	testVersion = Version + uint32(event.TestLevel-event.BaseLevel)
)

// FloorBlock rounds a byte position down to a block boundary.
func FloorBlock(n int64) int64 { return n &^ (event.BlockSize - 1) }

// CeilBlock rounds a byte position up to a block boundary.
func CeilBlock(n int64) int64 { return FloorBlock(n + event.BlockSize - 1) }
