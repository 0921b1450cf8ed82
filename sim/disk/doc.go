// Package disk simulates the disk of one node. It tracks what the broker wrote, what is guaranteed to survive a power
// loss, and every state in between.
//
//	effect ---Submit---> pending ---Complete---> volatile image  -- visible to reads, survives a kill
//	                        |                        |
//	                        |                     sync / durable write
//	                        |                        v
//	                        +-----LosePower----> durable image   -- survives any power loss
//	                          (torn writes)      + any version of each unsynced sector
//
// The caller controls timing: it submits effects and completes them in any order. Crashes are deterministic. The
// outcome for each sector is a hash of the crash's seed, the file and the offset, so removing one fault from a plan
// does not affect the others.
//
// Durability of each operation:
//
//	write                    visible on completion; each sector may revert to any version since the last sync
//	durable write            on completion, its range and a file size that includes it; not the directory entry
//	SyncFile                 contents and size, as of the sync's submission
//	SyncDir                  entries of the directory and its parents, as of submission
//	SyncFs                   all of the above for every file, as of submission
//	create, rename, remove   any prefix of a directory's unsynced changes may survive; a recursive removal
//	                         deletes files in unspecified order
//	truncate, extend         any size since the last sync may survive, or a block boundary within an
//	                         extension; contents are decided independently
//
// A power loss may also fill in-flight or unsynced sectors with garbage (shorn writes). Other blocks are never
// affected.
//
// A kill ends only the process: the volatile image is kept and stays volatile. In-flight operations may or may not
// take effect; writes and directory removals may do so partly.
//
// The disk checks that its caller maintains these invariants:
//
//	V-1  every operation has a unique ID
//	V-2  no two operations in flight overlap or depend on each other's order
//	V-4  the buffer of a write is not modified before the write completes
//	IO-5 offsets, lengths and allocations are block-aligned
//
// sim/conform validates this model against ext4 and XFS on a device that loses power.
//
// Only partition directories may be renamed to another parent. Such a rename is atomic, and is ordered after all
// earlier changes to any directory.
//
// Injected damage (damage.go) changes all versions of a block, so it survives crashes until the block is overwritten.
// A sync may fail and drop dirty data (FailSync). Subtrees can be copied and restored (snapshot.go). Disks that
// ignore syncs are not modelled.
//
// The disks of consecutive runs can keep their contents in the same memory (arena.go).
//
// Start reading at disk.go, then crash.go.
//
// Only [Keep], with its constants and methods, is stable API; see docs/using/go-packages.md.
package disk
