// Package posix is the portable disk loop. It executes the core's disk effects with blocking system calls on pools of
// goroutines, and reports each completion as an event.
//
//	                   +--> flush queue: durable writes, except to segments   --+
//	Effect --Submit--> +--> work queue: reads, other writes, SyncFile,        --+--> done(Event)
//	                   |      directory operations, AllocateFile               |
//	                   +--> slow queue: the reserve file, RemoveFile          --+
//	                   +--> sync queue: SyncFs, batched                       --+
//
// A removal completes once the name is unlinked. The blocks of large files are then freed gradually (free.go).
//
// For a write, Submit copies the effect into a queue. A goroutine acquires the descriptor, writes all the data
// despite short writes and interruptions, syncs it if requested, and calls done with an IODone event that carries the
// effect's IOID. done is called concurrently.
//
// Invariants:
//
//	IO-1  Every submitted effect completes exactly once, even if the loop is closed.
//	IO-2  Effects may run in any order. A completion is reported only after its operation. (by construction)
//	IO-3  A durable write that completed with StatusOK survives power loss, as does everything covered by
//	      SyncFile, SyncDir or SyncFs. Errors are reported and never retried, because the state after a failed
//	      flush is unknown (DISK6). (by construction)
//	IO-4  A flush never queues behind zero-filling, a file system sync or a removal. (by construction)
//	IO-5  Offsets, lengths and sizes are block-aligned where the contract requires it. Anything else is a bug
//	      in the core.
//	IO-6  A file system sync completes only the SyncFs effects submitted before it started.
//	IO-7  Once a file system sync fails, all later ones fail too, because the kernel reports the error only once.
//
// The package makes no decisions, caches no data, and retries only EINTR and EAGAIN.
//
// Start reading at loop.go, then execute.go.
package posix
