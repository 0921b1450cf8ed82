// Package log tracks the in-memory state of one partition's log: which offsets exist, their segments and byte
// positions, and their leader epochs. It holds no record data and does no I/O; the caller does both.
//
//	          start                    flushed        end
//	            v                         v            v
//	segments  [ 0 ......... 71 ][ 72 ........ 130 ][ 131 ... )   the last is active, the others are sealed
//	epochs      (0, 0)    (3, 40)      (4, 90)        (7, 131)   (leader epoch, start offset)
//	index       . . . . . . . . . . . . . . . . . . .            every few KiB: offset, byte position and
//	                                                             largest timestamp so far
//
// To append, call Roll if NeedsRoll says so, then Append, and later Flush once the batch is durable. Readers use
// Locate. Truncate removes a suffix, and AdvanceStart a prefix. In the broker, core/store also limits rolls with
// ClaimRoll, and asks RetentionStart how much retention may delete.
//
// Invariants:
//
//	L-1  start <= flushed <= end, and the log start offset never decreases.
//	L-2  An appended batch is not empty and starts at the log end offset.
//	L-3  Epochs and their start offsets strictly increase in the epoch cache, and no batch is appended with an
//	     epoch below the latest.
//	L-4  The flushed end decreases only by truncation.
//	L-5  A log is never truncated below its start offset.
//	L-6  Segments are in offset order. Only the last may be empty, and an empty segment is never rolled.
//	L-7  Compaction replaces only whole sealed segments, with one that covers the same offsets.
//	L-8  Timestamps roll a bounded number of small segments ahead of the broker's clock.
//	L-9  A new log has no negative setting or offset.
//	L-10  A sync counts only for the log that began it, and only if no truncation has followed.
//
// Callers validate data from disk before applying it, and Decode returns an error for bad input, so corruption never
// violates an invariant.
//
// To use the package in another program, see docs/using/core.md.
//
// Start with log.go, then epochs.go (KIP-101, KIP-279) and index.go. Deletion is in log_start.go and retention.go.
package log
