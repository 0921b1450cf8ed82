// Package chunkcache lets the readers of neighbouring batches in retained journal chunks share large reads
// (docs/internals/design/storage.md#retained-chunks). It decides what to read and how long to keep it, and its owner
// does the reads.
//
//	chunk    [ a b c a d b | c a d b c a | d b c a ... ]     batches of the partitions a to d
//	windows  |   loaded    |   loading   |
//	readers      ^ c, d          ^ a, b
//
// A window is an aligned part of a chunk. It is read as a whole if the readers that will soon reach it want a large
// enough share of it, and is dropped when they have all passed it. Otherwise, or if the cache is full, each reader
// reads its own batches. That slows the readers that are ahead, and so keeps them together.
//
// The cache verifies nothing. A reader that finds a bad batch must read it again without the cache.
//
// Invariants:
//
//	CC-1  Each part of a requested piece is filled, completed or returned, exactly once. (by construction)
//	CC-2  A window completes only while it is being read.
//	CC-3  A window is identified by its set, whose chunks never change, so it cannot be stale. (by construction)
package chunkcache
