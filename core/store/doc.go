// Package store implements the storage engine of one shard, or of the metadata log: a write-ahead journal shared by
// all partitions, their segment files, two alternating checkpoints, and the hard state. It emits file operations as
// effects and performs none itself, so the simulator can crash the real code at any of them.
//
//	Append, EpochStart, Truncate, ...        Read, FindTimestamp
//	        |                                     ^
//	        v            durable                  |
//	  journal frame ---- prefix ----> flushed     +--- tail (memory): unwritten and recently written batches
//	        |                            |        |
//	        |  the tail shares           |        +--- segments: verified batch by batch
//	        |  the frame's memory        v
//	        |                      write-behind: whole blocks, one operation per file at a time
//	        |                            |
//	        |     checkpoint: partial blocks -> SyncFs -> image -> identity -> hard state
//	        +<--------- release frames ---------------------------------------+
//
// The hard state is the small record that names the current checkpoint (HardState). Rules such as WAL4 are in
// docs/internals/rules.md.
//
// # Components
//
// Store is the API and runs the components in a fixed order (Store.advance). Each component owns its state and
// has its dependencies as fields; wiring.go connects them.
//
//	logWriter        append, flush, trim, truncate   stages journal entries and applies them to the log state
//	directWriter     direct*, oversized              writes large batches straight to their segments
//	segmentWriter    segment_writer, delete          write-behind; creates, truncates and removes files
//	indexer          index_*                         loads, rebuilds, saves and evicts segment indexes
//	checkpointer     checkpoint*                     saves the log state and releases journal space
//	retainer         retain*                         keeps full journal chunks instead of copying them, and reads them
//	consolidator     consolidate                     copies batches out of retained chunks, and frees those
//	eraser           erase                           destroys the leftover copies of removed records
//	logReader        read*, segment_verify           reads by offset or timestamp, and verifies batches
//	derivedState     derived                         snapshots derived state and rebuilds it after a truncation
//	scrubber         scrub*                          reads everything periodically to find corruption
//	patcher          segment_repair                  repairs segments from another replica
//	rechecker        segment_recheck                 ends damage whose bytes can be read again
//	Rewriter         rewrite                         writes compacted segments and swaps them in
//	recovery         recovery*                       opens the directory; discarded once the store is Ready
//	hardStateWriter  hardstate*                      saves the hard state and the identity file
//	tailCache        tail_cache                      evicts written batches from memory
//	readCache        read_cache*, read_scan          shares written and verified ranges, and reads ahead
//	diskIO           disk*                           emits file operations; retries them on a full disk
//	partitionSet     partition*                      the partitions that all of the above work on
//
// Package internal/placement owns the state that says where the bytes of each segment are, and internal/chunkcache
// the reads of retained chunks that partitions share.
//
// Reshard (reshard*.go) changes the shard count of a stopped broker. Inspect and Examine check a directory offline.
//
// # Writing
//
// Append copies a batch into the open journal frame, and EndTurn submits the frame (group commit). Its completion
// advances the flushed offset. Write-behind later copies the batch to its segment, and a checkpoint then lets the
// journal reuse the frame. Large batches take a shortcut, described in direct.go. While the disk is busy, small
// ones stay in the journal's files and are not copied (retain.go).
//
// Segments are written in 4 KiB blocks. A partial last block is written, padded, when a checkpoint needs it. The next
// append will rewrite that block, and a torn write could destroy all of it, so the append first journals the block's
// existing bytes (EntryPrefix).
//
// Trims, truncations and deletions are journaled first. Files change only once the entry is proven, meaning that any
// future recovery will know that it was durable (hardstate_proof.go).
//
// # Reading
//
// A reader that keeps up is served from the tail. A read of history takes these steps (read.go):
//
//  1. The segment's index gives a position at or before the offset, and a cursor starts there (read_cursor.go).
//  2. If the read cache lacks that position, the cursor starts a load of about Config.MaxReadBytes, or waits for one
//     that is in flight (read_cache_load.go). It gathers any bytes that are in retained chunks (retain_read.go).
//  3. The load verifies each batch's CRC and offsets, and the running checksum that proves the batches belong there
//     (segment_verify.go). The cache keeps that buffer as a span, which is a range of whole batches.
//  4. The result points into the spans and holds their buffers, so nothing is verified again. Only a result that
//     uses little of those buffers is copied.
//  5. The store remembers where the read has ended. It loads ahead of a reader that continues there, and releases the
//     spans that all readers of the segment have passed (read_scan.go). Those that it keeps for a slower reader have a
//     size limit, and expire after 5 s.
//
// The read cache also keeps the buffers of recent segment writes. Scrubbing, repairs, rebuilds and all reads of a
// damaged partition use a cursor without spans, because they must see what is on the disk.
//
// # Recovery
//
// The input of recovery is a checkpoint, the journal frames after it, and the segment blocks and retained chunks that
// those two refer to. A crash can interrupt recovery at any point, so it leaves that input as it is until a new
// checkpoint has replaced it (S-31). recoverySteps lists the steps, which run one after the other, in three parts.
//
// First, recovery makes a plan. Unless it has to format an empty directory, it only reads, so a store that it refuses
// is unchanged.
//
//  1. It chooses the checkpoint that the hard state names, and loads it (recovery_control.go, recovery_validate.go).
//     Each checkpoint file holds its image twice. If both are corrupt, the older checkpoint will do, provided that the
//     journal still has every frame after it, and it lists no retained chunks.
//  2. It lists the journal entries that the checkpoint does not cover (recovery_journal.go), and reads the blocks of
//     direct writes (recovery_direct.go). An invalid entry that may have been in flight is torn, and is
//     discarded. Any other is lost, and its batches become Damage.
//  3. It replays the entries in memory (recovery_replay.go). A batch starts a new segment if it follows lost batches,
//     or if adding it to the old one would change the input, such as a block of which the journal has no copy.
//  4. It compares the logs with their files, reads what it needs to extend or truncate those, and lists the blocks to
//     write and the files to remove (recovery_plan.go). No block that holds the only copy of a batch is in that list.
//
// Second, it executes the plan (recovery_execute.go). It syncs what it has read, since after a process crash that may
// be only in the page cache. It makes sure that the next recovery will choose the same checkpoint and the same frames.
// It removes the files that no recovery can need (isGarbage), because a full disk must get their space back. It then
// writes the blocks, syncs again, and publishes a checkpoint. The save of the hard state that does so also starts a new
// incarnation of the journal, in which the old frames are invalid. After a crash before that save, the next recovery
// arrives at the same logs.
//
// Third, it removes the other files that are in no log, such as those whose batches it has copied, and starts the
// journal. Only the Ready store truncates segments.
//
// # Damage
//
// Durable records that are missing or fail three reads are reported as Damage: an offset range and a reason. The
// partition serves reads below it and rejects appends, until it is repaired, verifies again or leaves the log. Batches
// that the journal has lost are a gap between two segments, so every segment holds whole, consecutive batches.
// A file that is only inaccessible is not damaged. The read fails, and if the store itself needs the bytes, it fails as
// after a write error (DISK13).
//
// # Invariants
//
// These are checked with invariant.Violated. Bad data on disk never triggers them; it results in an error code, a
// Damage or a Refusal.
//
//	S-1   Log bytes that are neither in their segment nor in a retained chunk are in memory.
//	S-2   A segment file has one operation in flight at a time, apart from direct writes, which share no block
//	      with any other. Truncation and removal wait for all operations, and reads avoid blocks that are being
//	      written.
//	S-3   A partially written block is rewritten only while the journal holds its prefix (WAL4).
//	S-4   written <= durable <= size, for each segment, and the copy of its partial last block ends at written.
//	S-5   Only a durable checkpoint releases journal frames (WAL6).
//	S-6   Flushed offsets advance only over a contiguous prefix of the journal. (checked by durable-before-ack)
//	S-7   Entries are staged only while the store is Ready.
//	S-8   A damaged partition accepts no appends.
//	S-9   Every completion belongs to an operation of this store.
//	S-10  A log is never truncated below its start offset, nor so that a compacted segment gets appends: a direct
//	      entry does not name its segment's revision.
//	S-11  The count of unwritten bytes, which drives backpressure, is exact (expensive).
//	S-12  A frame that a checkpoint waits for fits in the journal; other control entries leave space for it.
//	S-13  The log start offset never passes the flushed offset.
//	S-14  A direct write starts after every byte already submitted to its file.
//	S-15  An appended batch has a valid checksum, from which its entry's checksum is derived (expensive).
//	S-16  A reshard starts only from cleanly stopped stores whose partitions are on the right shards.
//	S-17  A reshard changes no old store before its commit record is durable, and removes none before the
//	      renames out of it are durable.
//	S-18  An index file covers only durable bytes.
//	S-19  While a partition has an open run of coalesced batches, nothing else is staged for it and no
//	      checkpoint captures it.
//	S-20  A checkpoint image is valid, and holds each partition as it was when the checkpoint began (expensive).
//	S-21  Scrubbing only records damage and rewrites a partial last block that differs from memory.
//	S-22  After any crash, the newest published checkpoint file holds its image twice. (checked by unexpected-halt)
//	S-23  Damage lies below the log end offset, so losing acknowledged records never shortens a log (expensive).
//	S-24  The flags of a segment file agree: only an existing file has a durable name, a stale index file is not
//	      usable, a repair is an operation, and reads wait only for work that is in progress.
//	S-25  Every segment but the last is sealed, and a sealed segment gets no appends.
//	S-26  Write-behind adds only bytes that are durable in the journal, and none while a truncation is unresolved
//	      or its stale index file remains.
//	S-27  The file of a segment in the log is never removed. It is truncated only beyond its batches, and only
//	      once the entry that allows this is proven.
//	S-28  One checkpoint is in progress at a time.
//	S-29  A checkpoint syncs the file system only after the segment writes that it waits for (expensive).
//	S-30  The reserve file is truncated only to a size that is allocated, so it never has a hole.
//	S-31  Until its checkpoint is published, recovery overwrites, truncates or removes nothing that it has read,
//	      unless a durable copy exists elsewhere or a proven entry has discarded it.
//	S-32  A checkpoint that covers every submitted frame empties the journal.
//
// The store knows nothing of leadership or of the records inside a batch, and decides neither the high watermark nor
// retention. Its owner halts the broker when State is Refused or Failed.
package store
