// Package retained tracks the parts of segments that are stored in retained journal chunks instead of their segment
// files (docs/internals/design/storage.md#retained-chunks). It holds the bookkeeping and the codecs, and does no I/O.
//
//	segment file   [ blocks | hole .................. | blocks ]
//	Range                   [From ................. To)            in memory and in the checkpoint
//	table                 [ piece | piece | piece | piece ]        in the set's index file; one piece per batch
//	                          |        \        \       \
//	Set            chunk 17 [ x . . . . x . ]  chunk 4 [ x . . . x . ]
//
// A checkpoint creates a Set from the chunks that filled up since the previous one, with at most one Range per segment.
// Ranges then only shrink: their bytes are copied to the segment file, truncated or deleted. A set without ranges is
// recycled or removed. Old sets are merged, which takes their ranges out of memory (merge.go).
//
// Invariants:
//
//	RC-1  A segment's ranges are sorted, disjoint and block-aligned, and Set.Live is the total size of a set's ranges.
//	RC-2  No range refers to a set that a merge or a split has replaced.
//
// The store decides what to retain and when to copy it. Start with sets.go and ranges.go.
package retained
