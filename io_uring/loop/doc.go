// Package loop is the io_uring disk loop. It executes the core's reads, writes and file syncs through a ring and
// passes all other effects to a portable loop. It has the same contract as server/diskloop/posix, including IO-1 to
// IO-5.
//
//	                    file open, memory aligned
//	Effect --Submit--> operation --> slot --> [ring] --Flush--> submitter -----> kernel
//	   |                  ^ |                                                      |
//	   | otherwise        | +-- queued while all slots are in use               eventfd
//	   v                  |                                                        v
//	portable loop         +---- resubmit: short, interrupted or needs a sync --- reaper --> Done(Event)
//
// For a durable write, Submit looks up the cached descriptor, takes a slot, pins the data and pushes a submission
// queue entry (SQE) with RWF_DSYNC. At the end of the turn, Flush wakes the submitter thread. The completion is
// collected by a later Flush or by the reaper goroutine, which waits in the netpoller. A short write resumes after
// its last whole block. The final completion releases the slot and the descriptor and calls Done. Without RWF_DSYNC
// support, an fdatasync follows the write in the same slot.
//
// The ring never opens files, copies data or blocks. Reads of an uncached file wait for a goroutine to open it. Other
// operations on it, unaligned memory and empty ranges go to the portable loop, which leaves the file cached. That loop
// also repeats every read that has failed, and writes small journal frames that follow each other closely.
//
// Invariants, in addition to those of server/diskloop/posix:
//
//	UL-1  A slot holds one operation with at most one SQE in flight, so neither ring can overflow. Some slots
//	      are reserved for durable writes, so that a flush does not wait for reads or write-behind.
//	UL-2  Every completion belongs to an operation in flight.
//	UL-3  An operation's memory and descriptor stay valid until its last completion, even during Close.
//	      (by construction)
//	UL-4  If the kernel stops accepting SQEs, the portable loop runs the affected operations from the start.
//	UL-5  While nothing completes, SQEs are marked IOSQE_ASYNC. Otherwise the submitter would start a write
//	      inline and block on the file system's journal to update mtime, which would also hold up reads.
//	UL-6  Only the submitter thread submits. So a hung disk does not block callers, and a caller that goes on to
//	      sleep in the kernel delays no completion.
//
// The package makes no decisions and retries only EINTR, EAGAIN and ECANCELED (not started).
//
// Start reading at loop.go, then operation.go and reap.go. The reasons are in
// docs/internals/design/io.md#the-disk-loop.
package loop
